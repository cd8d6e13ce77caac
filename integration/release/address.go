package main

import (
	"cmp"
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
	if err := checkImage(r.image); err != nil {
		return err
	}
	if err := r.rewriteCheckout(ctx); err != nil {
		return err
	}
	fmt.Fprintf(r.stderr, "The module is now %s. Review the changes, and commit them.\n", r.module)
	return nil
}

// tagCheckout writes r.version into the checkout in the working directory, commits the result to main, and tags it.
func (r *release) tagCheckout(ctx context.Context) error {
	r.module = currentAddress()
	if r.module == "" {
		return errors.New("the module has no address yet; run: make address MODULE=git.example.org/acme/gonode")
	}
	if r.version == "" {
		return errors.New("missing version; run: make tag VERSION=v0.1.0")
	}
	image, err := currentImage(".")
	if err != nil {
		return err
	}
	r.image = image
	if err := r.check(); err != nil {
		return err
	}
	if err := r.checkRepository(ctx); err != nil {
		return err
	}
	if err := r.rewriteCheckout(ctx); err != nil {
		return err
	}
	message := "Release " + r.version
	if err := r.run(ctx, ".", "git", "commit", "--quiet", "--all", "--allow-empty", "-m", message); err != nil {
		return err
	}
	if err := r.run(ctx, ".", "git", "tag", "-m", message, r.version); err != nil {
		return err
	}
	fmt.Fprintf(r.stderr, "Review the last commit. To publish it, run: git push --atomic origin main %s\n", r.version)
	return nil
}

// checkRepository returns an error unless git can commit and tag r.version on the branch main.
func (r *release) checkRepository(ctx context.Context) error {
	branch, err := r.output(ctx, ".", "git", "branch", "--show-current")
	if err != nil {
		return err
	}
	if branch != "main\n" {
		return errors.New("a version must be tagged on the branch main; run: git switch main")
	}
	tag, err := r.output(ctx, ".", "git", "tag", "--list", r.version)
	if err != nil {
		return err
	}
	if tag != "" {
		return fmt.Errorf("the tag %s exists already", r.version)
	}
	_, err = r.output(ctx, ".", "git", "var", "GIT_COMMITTER_IDENT") // git explains how to set a name and an address
	return err
}

// currentAddress returns the module path of the checkout in the working directory, or "" if that isn't a public address.
func currentAddress() string {
	mod, _ := os.ReadFile("go.mod") // without the file, there is no address
	if path := modfile.ModulePath(mod); module.CheckPath(path) == nil {
		return path
	}
	return ""
}

// rewriteCheckout calls setAddress for the checkout in the working directory, which must have no uncommitted changes.
func (r *release) rewriteCheckout(ctx context.Context) error {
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
	image, err := currentImage(tree)
	if err != nil {
		return err
	}
	w := rewriter{old: modfile.ModulePath(mod), module: r.module, image: cmp.Or(r.image, image), version: r.version}
	if err := w.rewrite(tree, strings.Split(strings.TrimSuffix(files, "\x00"), "\x00")); err != nil {
		return err
	}
	return r.resolve(ctx, tree, proxy)
}
