package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// localImage is the image in the manifests of a checkout that pushes none.
const localImage = "gonode"

// These follow Docker's grammar for references. Docker reads the first part of a name as a host only if it has a dot or a port.
var (
	registryHost = regexp.MustCompile(`^[\dA-Za-z]([\dA-Za-z.-]*[\dA-Za-z])?(:\d+)?$`)
	pathElement  = regexp.MustCompile(`^[\da-z]+(([._]|__|-+)[\da-z]+)*$`)
)

// checkImage returns an error unless the release workflow can push an image of that name. The name may be empty.
func checkImage(name string) error {
	if name == "" || name == localImage {
		return nil
	}
	host, path, hasPath := strings.Cut(name, "/")
	isHost := registryHost.MatchString(host) && strings.ContainsAny(host, ".:")
	if !hasPath || !isHost {
		return fmt.Errorf("the image %s doesn't start with the host of a registry: want one like registry.example.org/acme/gonode", name)
	}
	if lower := strings.ToLower(path); lower != path {
		return fmt.Errorf("the image %s must be in lowercase: use %s/%s", name, host, lower)
	}
	for element := range strings.SplitSeq(path, "/") {
		if !pathElement.MatchString(element) {
			return fmt.Errorf("the image %s has the invalid part %q: want letters and digits, joined by -, _ or a dot, and no tag", name, element)
		}
	}
	return nil
}

// currentImage returns the image that the manifests in a tree name, without its tag. The release workflow reads the same file.
func currentImage(tree string) (string, error) {
	const manifest = "deploy/kubernetes/deployment.yaml"
	text, err := os.ReadFile(filepath.Join(tree, manifest))
	if err != nil {
		return "", err
	}
	match := manifestImage.FindSubmatch(text)
	if match == nil {
		return "", fmt.Errorf("%s names no image with the tag latest or a version", manifest)
	}
	return string(match[1]), nil
}
