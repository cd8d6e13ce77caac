package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

// addressCheckout changes the module path of the checkout in the working directory to r.module. It commits nothing.
func (r *release) addressCheckout(ctx context.Context) error {
	if r.module == "" {
		return errors.New("missing module; run: make address MODULE=git.example.org/acme/gonode")
	}
	if err := module.CheckPath(r.module); err != nil {
		return err
	}
	changes, err := r.output(ctx, ".", "git", "status", "--porcelain", "--untracked-files=no")
	if err != nil {
		return err
	}
	if changes != "" {
		return errors.New("the checkout has changes that are not committed: commit them first, so that you can undo this step")
	}
	proxy, err := os.MkdirTemp("", "gonode-proxy-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(proxy)
	if err := r.setAddress(ctx, ".", proxy); err != nil {
		return fmt.Errorf("%w\nTo undo the changes so far, run: git restore :/", err)
	}
	fmt.Fprintf(r.stderr, "The module is now %s. Review the changes, and commit them.\n", r.module)
	return nil
}

// setAddress changes the module path of the checkout in tree to r.module. proxy is a temporary directory; see r.resolve.
func (r *release) setAddress(ctx context.Context, tree, proxy string) error {
	mod, err := os.ReadFile(filepath.Join(tree, "go.mod"))
	if err != nil {
		return err
	}
	files, err := r.output(ctx, tree, "git", "ls-files", "-z")
	if err != nil {
		return err
	}
	w := rewriter{old: modfile.ModulePath(mod), module: r.module, image: r.image, version: r.version}
	if err := w.rewrite(tree, strings.Split(strings.TrimSuffix(files, "\x00"), "\x00")); err != nil {
		return err
	}
	return r.resolve(ctx, tree, proxy)
}
