package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

// copyTree clones the repository at from, and applies its uncommitted changes to the clone. Untracked files are left out.
func (r *release) copyTree(ctx context.Context, from, to string) error {
	if err := r.run(ctx, from, "git", "clone", "--quiet", "--no-tags", ".", to); err != nil {
		return err
	}
	changes, err := r.output(ctx, from, "git", "-c", "diff.noprefix=false", "-c", "diff.mnemonicPrefix=false",
		"diff", "--binary", "--no-color", "--no-ext-diff", "--no-textconv", "HEAD")
	if err != nil || changes == "" {
		return err
	}
	fmt.Fprintln(r.stderr, "release: the release contains changes that are not committed")
	apply := r.command(ctx, to, "git", "apply", "--whitespace=nowarn")
	apply.Stdin = strings.NewReader(changes)
	return describe(apply, apply.Run())
}

// resolve sets the path of the module in tree and removes its replace directives. Each replaced module must then be
// available under its original path. In case the module proxy doesn't have it, resolve copies it to the proxy directory
// and adds that directory to GOPROXY. It also updates the integration module to use the new path.
func (r *release) resolve(ctx context.Context, tree, proxy string) error {
	file := filepath.Join(tree, "go.mod")
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	mod, err := modfile.Parse(file, data, nil)
	if err != nil {
		return err
	}
	old := mod.Module.Mod.Path
	if err := mod.AddModuleStmt(r.module); err != nil {
		return err
	}
	var copied []string
	for _, replace := range slices.Clone(mod.Replace) {
		if err := r.copyModule(ctx, proxy, replace); err != nil {
			return err
		}
		copied = append(copied, replace.Old.Path)
		if err := mod.DropReplace(replace.Old.Path, replace.Old.Version); err != nil {
			return err
		}
	}
	if data, err = mod.Format(); err != nil {
		return err
	}
	if err := os.WriteFile(file, data, 0o644); err != nil {
		return err
	}
	if len(copied) > 0 {
		settings, err := r.output(ctx, tree, "go", "env", "GOPROXY", "GONOSUMDB")
		if err != nil {
			return err
		}
		lines := strings.Split(settings, "\n")
		r.env = append(
			r.env, "GOPROXY=file://"+filepath.ToSlash(proxy)+","+lines[0],
			"GONOSUMDB="+strings.Join(append(copied, lines[1]), ","),
		)
	}
	if err := r.run(ctx, tree, "go", "mod", "tidy"); err != nil {
		return err
	}

	_, major, _ := module.SplitPathVersion(r.module)
	version := cmp.Or(r.version, module.ZeroPseudoVersion(module.PathMajorPrefix(major)))
	tests := filepath.Join(tree, "integration")
	err = r.run(ctx, tests, "go", "mod", "edit", "-module="+r.module+"/integration", "-droprequire="+old,
		"-dropreplace="+old, "-require="+r.module+"@"+version, "-replace="+r.module+"=../")
	if err != nil {
		return err
	}
	return r.run(ctx, tests, "go", "mod", "tidy")
}

// copyModule copies a module's replacement into the proxy directory, under the path of the module that it replaces. The
// directory's layout follows https://go.dev/ref/mod#goproxy-protocol, so that it can be listed in GOPROXY.
func (r *release) copyModule(ctx context.Context, proxy string, replace *modfile.Replace) error {
	if replace.New.Version == "" {
		return fmt.Errorf("go.mod replaces %s by a folder, which others don't have", replace.Old.Path)
	}
	out, err := r.output(ctx, "", "go", "mod", "download", "-json", replace.New.String())
	if err != nil {
		return err
	}
	var from struct{ Dir, GoMod string }
	if err := json.Unmarshal([]byte(out), &from); err != nil {
		return err
	}
	to := module.Version{Path: replace.Old.Path, Version: replace.New.Version}
	escaped, err := module.EscapePath(to.Path)
	if err != nil {
		return err
	}
	dir := filepath.Join(proxy, filepath.FromSlash(escaped), "@v")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var archive bytes.Buffer
	if err := zip.CreateFromDir(&archive, to, from.Dir); err != nil {
		return err
	}
	mod, err := os.ReadFile(from.GoMod)
	if err != nil {
		return err
	}
	for ext, data := range map[string][]byte{
		".zip":  archive.Bytes(),
		".mod":  mod,
		".info": fmt.Appendf(nil, `{"Version":%q}`, to.Version),
	} {
		if err := os.WriteFile(filepath.Join(dir, to.Version+ext), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// commit commits any changes and tags the tree, and copies the tag to a new repository without branches. The commit reuses its
// parent's author and time, so the same tree always gives the same commit.
func (r *release) commit(ctx context.Context, tree, repository string) error {
	out, err := r.output(ctx, tree, "git", "log", "-1", "--format=%an%n%ae%n%cI")
	if err != nil {
		return err
	}
	last := strings.Split(out, "\n")
	who := release{stderr: r.stderr, env: []string{
		"GIT_AUTHOR_NAME=" + last[0], "GIT_AUTHOR_EMAIL=" + last[1], "GIT_AUTHOR_DATE=" + last[2],
		"GIT_COMMITTER_NAME=" + last[0], "GIT_COMMITTER_EMAIL=" + last[1], "GIT_COMMITTER_DATE=" + last[2],
	}}
	changes, err := r.output(ctx, tree, "git", "status", "--porcelain")
	if err != nil {
		return err
	}
	var commit [][]string
	if changes != "" {
		commit = [][]string{
			{"add", "--all"},
			{"-c", "commit.gpgSign=false", "commit", "--quiet", "--no-verify", "-m", "Release " + r.module + " " + r.version},
		}
	}
	for _, args := range slices.Concat(commit, [][]string{
		{"-c", "tag.gpgSign=false", "tag", r.version},
		{
			"-c", "advice.detachedHead=false", "clone", "--quiet", "--bare", "--single-branch", "--branch", r.version, ".",
			repository,
		},
		{"-C", repository, "remote", "remove", "origin"},
	}) {
		if err := who.run(ctx, tree, "git", args...); err != nil {
			return err
		}
	}
	return nil
}
