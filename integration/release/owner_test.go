package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/manual"
)

// owner simulates the machine of the person who publishes gonode. The server is the directory owner.files.
type owner struct {
	site
	clone string
}

// publishRepository copies the current tree to a new repository, and follows "Publishing the repository" in ./README.md.
func publishRepository(t *testing.T) *owner {
	t.Helper()
	o := &owner{site: site{dir: t.TempDir(), files: t.TempDir()}}
	o.clone = filepath.Join(o.dir, "clone")
	require.NoError(t, (&release{stderr: t.Output()}).copyTree(t.Context(), "../..", o.clone))
	o.env = gitServer(o.files)
	o.shell(t, o.files, "git init -q --bare -b main gonode.git; git -C gonode.git config receive.shallowUpdate true")
	o.shell(t, o.clone, `git config user.name x; git config user.email x@example.org
		git config commit.gpgSign false; git config tag.gpgSign false
		git checkout -q -B main; git add --all; git commit -q --allow-empty -m x
		git remote set-url origin https://`+address)
	o.follow(t, "Publishing the repository", "MODULE="+strings.TrimSuffix(address, ".git"), "MODULE="+address)
	return o
}

// publishVersion adds an entry to the changelog, and follows "Making a release" in ./README.md.
func (o *owner) publishVersion(t *testing.T, version string) {
	t.Helper()
	o.shell(t, o.clone, `grep -q '^## Unreleased' CHANGELOG.md || sed -i '2a ## Unreleased\n' CHANGELOG.md
		git commit -q --all --allow-empty -m x`)
	o.follow(t, "Making a release", "v0.1.0", version)
}

// follow runs the commands in a section of ./README.md, with a real value instead of the example.
func (o *owner) follow(t *testing.T, section, example, value string) {
	t.Helper()
	script := ""
	for _, code := range manual.Snippets(o.shell(t, o.clone, "cat integration/release/README.md")) {
		if code.Section == section && code.Language == "sh" {
			script += code.Text
		}
	}
	require.Contains(t, script, example)
	o.shell(t, o.clone, strings.ReplaceAll(script, example, value))
}

// page returns a file from the server's main branch.
func (o *owner) page(t *testing.T, name string) string {
	t.Helper()
	return o.shell(t, o.files, "git -C gonode.git show main:"+name)
}

// newUser returns a site that can download what the owner publishes.
func (o *owner) newUser(t *testing.T) *site {
	t.Helper()
	s := &site{dir: t.TempDir(), files: o.files}
	s.becomeUser(t)
	return s
}

// fakeUploader stands in for gh and docker. It records its arguments, and gh copies the files among them to the server.
const fakeUploader = `#!/bin/sh
echo "${0##*/} $*" >> "$CALLS"
[ "${0##*/}" != gh ] || for word; do [ ! -f "$word" ] || cp "$word" "$SERVER"; done
`

// runWorkflow runs the scripts of the release workflow in a new clone of a tag, but builds only for Linux on x86-64. It
// returns the gh and docker commands that the workflow has run.
func (o *owner) runWorkflow(t *testing.T, tag string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"gh", "docker"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(fakeUploader), 0o755))
	}
	runner := site{env: append(gitServer(o.files), "PATH="+dir+":"+os.Getenv("PATH"), "CALLS="+dir+"/calls", "SERVER="+o.files,
		"ONLY_LINUX_AMD64=1", "GITHUB_REF_NAME="+tag, "REGISTRY_USER=x", "REGISTRY_PASSWORD=x")}
	runner.shell(t, dir, "git clone -q --branch "+tag+" https://"+address+" checkout")
	for _, step := range releaseSteps(t, o.page(t, ".github/workflows/release.yml")) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "step"), []byte(step.Run), 0o644))
		runner.shell(t, filepath.Join(dir, "checkout"), "bash -e ../step")
	}
	return runner.shell(t, dir, "cat calls")
}
