package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/needs"
)

// docker runs a docker command in the directory with the release files. args is in shell syntax.
func (s *site) docker(t *testing.T, args string) string {
	t.Helper()
	return strings.TrimSpace(s.shell(t, s.files, "docker "+args))
}

// name returns a name for a test's image and container, and removes both when the test finishes. The name is the same in
// every run, but differs between clones of the repository.
func (s *site) name(t *testing.T) string {
	t.Helper()
	here, err := os.Getwd()
	require.NoError(t, err)
	name := fmt.Sprintf("gonode-%x", sha256.Sum256([]byte(here+t.Name())))[:15]
	remove := func() {
		_ = exec.Command("docker", "rm", "-f", name).Run() // fails if there is no such container
		_ = exec.Command("docker", "rmi", "-f", name).Run()
		_ = exec.Command("docker", "image", "prune", "-f", "--filter", "label="+name).Run() // images left by docker build
	}
	remove()
	t.Cleanup(remove)
	return name
}

// testArchives runs the binary from a release archive in an otherwise empty container, and then runs the container image.
func (s *site) testArchives(t *testing.T) {
	needs.Docker(t)
	t.Parallel()
	name, dir := s.name(t), t.TempDir() // not s.dir, where other tests create a directory called gonode
	s.shell(t, s.files, "sha256sum --check --strict checksums.txt")
	s.shell(t, s.files, "tar -xzOf gonode_0.1.0_linux_amd64.tar.gz gonode > "+dir+"/gonode; chmod +x "+dir+"/gonode")
	s.shell(t, dir, "tar -c gonode | docker import - "+name)
	require.Contains(t, s.docker(t, "run --rm "+name+" /gonode version"), "gonode v0.1.0 ")

	s.docker(t, "load -i gonode_0.1.0_image_amd64.tar.gz")
	defer func() { s.docker(t, "rm -f "+name+"; docker rmi gonode:0.1.0") }()
	s.docker(t, "run -d --name "+name+" --read-only --tmpfs /tmp --cap-drop ALL --env GONODE_COOKIE=secret gonode:0.1.0")
	eventually(t, "the node has started", func() bool {
		return strings.Contains(s.docker(t, "exec "+name+" /gonode members || true"), "gonode@127.0.0.1")
	})
}

// machine is a container with systemd and dpkg.
type machine struct {
	site *site
	name string
}

// boot starts a machine, and mounts the directory of Erlang releases at the same path as on the host.
func (s *site) boot(t *testing.T, releases string) *machine {
	t.Helper()
	m := &machine{s, s.name(t)}
	s.shell(t, "..", "./images.sh gonode-systemd")
	// systemd needs these options to run in a container. They match those of the privileges function in ../compose.
	s.docker(t, "run -d --name "+m.name+" --cap-add ALL --cap-drop SYS_RESOURCE --security-opt seccomp=unconfined "+
		"--security-opt apparmor=unconfined --security-opt systempaths=unconfined --tmpfs /run --tmpfs /tmp --cgroupns host "+
		"--volume /sys/fs/cgroup:/sys/fs/cgroup --volume "+releases+":"+releases+":ro --env container=docker gonode-systemd")
	eventually(t, "systemd has started", func() bool {
		return strings.Contains("running degraded", m.sh(t, "systemctl is-system-running 2> /dev/null || echo no"))
	})
	return m
}

// sh runs a script on the machine. The script must not contain single quotes.
func (m *machine) sh(t *testing.T, script string) string {
	t.Helper()
	return m.site.docker(t, "exec "+m.name+" sh -ec '"+script+"'")
}

// show returns a property of the gonode service.
func (m *machine) show(t *testing.T, property string) string {
	t.Helper()
	return m.sh(t, "systemctl show gonode --value -p "+property)
}

// files returns the files whose paths contain word.
func (m *machine) files(t *testing.T, word string) string {
	t.Helper()
	return m.sh(t, `find / -xdev -path "*`+word+`*"`)
}

// testDebian installs the Debian package on a machine with no other packages, and starts, upgrades and removes the
// service. Before the removal, it runs testService on the same machine.
func (s *site) testDebian(t *testing.T) {
	needs.Docker(t)
	releases := needs.Erlang(t)
	t.Parallel()
	out, err := exec.Command("../otp.sh", "--dir").Output()
	require.NoError(t, err)
	otp := strings.TrimSpace(string(out))
	m := s.boot(t, otp)
	s.docker(t, "cp gonode_0.1.0_linux_amd64.deb "+m.name+":/package.deb")
	before := m.files(t, "gonode")

	// Without the full path, busybox's shell would run its built-in dpkg.
	const install = "/usr/bin/dpkg -i /package.deb"
	m.sh(t, install)
	require.Equal(t, "disabled", m.sh(t, "systemctl is-enabled gonode || true"), "the service has no cookie yet")
	m.sh(t, "umask 077; echo secret > /etc/gonode/cookie; systemctl enable --now gonode")
	require.Contains(t, m.sh(t, "gonode epmd names"), "name gonode at port")
	require.Equal(t, "gonode", m.sh(t, "stat -c %U /proc/"+m.show(t, "MainPID")))
	for _, file := range []string{
		"/usr/share/man/man1/gonode-call.1.gz", "/usr/share/bash-completion/completions/gonode",
		"/usr/share/doc/gonode/gonode.example.yaml",
	} {
		m.sh(t, "test -s "+file)
	}

	pid := m.show(t, "MainPID")
	m.sh(t, "echo log_level: debug >> /etc/gonode/gonode.yaml; "+install)
	require.NotEqual(t, pid, m.show(t, "MainPID"), "an upgrade restarts the service")
	require.Equal(t, "active", m.show(t, "ActiveState"))
	require.Equal(t, "log_level: debug", m.sh(t, "tail -n 1 /etc/gonode/gonode.yaml"), "an upgrade keeps the configuration")

	pid = m.show(t, "MainPID")
	m.sh(t, `cd /usr/sbin; printf "#!/bin/sh\nexit 101\n" > policy-rc.d; chmod +x policy-rc.d; `+install+"; rm policy-rc.d")
	require.Equal(t, pid, m.show(t, "MainPID"), "policy-rc.d forbids the restart")

	m.testService(t, filepath.Join(otp, "otp"+releases[len(releases)-1]))

	m.sh(t, "/usr/bin/dpkg -r gonode")
	require.Equal(t, "inactive", m.show(t, "ActiveState"))
	require.Equal(t, "inactive", m.sh(t, "systemctl is-active gonode-epmd || true"))
	m.sh(t, "test -s /etc/gonode/gonode.yaml; ! test -e /usr/bin/gonode")
	m.sh(t, "/usr/bin/dpkg -P gonode")
	require.Equal(t, before, m.files(t, "gonode"), "purging leaves no file")
}

// testCopyright checks that the Debian package has the license of every module that its program contains.
func (s *site) testCopyright(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	s.shell(t, s.files, "dpkg-deb -x gonode_0.1.0_linux_amd64.deb '"+root+"'")
	copyright := s.shell(t, root, "cat usr/share/doc/gonode/copyright")
	program, err := buildinfo.ReadFile(filepath.Join(root, "usr/bin/gonode"))
	require.NoError(t, err)
	require.NotEmpty(t, program.Deps)
	for _, module := range program.Deps {
		require.True(t, strings.Contains(copyright, "\n==== "+module.Path+" "), "the license of %s is missing", module.Path)
	}
}

// testLintian checks the package against Debian policy. Three findings are suppressed: Go programs are linked statically,
// GoReleaser adds an Ubuntu-specific field, and only packages uploaded to Debian need to close a bug.
func (s *site) testLintian(t *testing.T) {
	t.Parallel()
	s.shell(t, s.files, "lintian --allow-root --fail-on error,warning "+
		"--suppress-tags statically-linked-binary,unknown-field,initial-upload-closes-no-bugs gonode_0.1.0_linux_amd64.deb")
}

// testDockerfile builds the README's program with the README's commands and the Dockerfile in examples/service. The only
// change is the Go base image, which contains local stand-ins for the Git server and the module proxy.
func (s *site) testDockerfile(t *testing.T) {
	needs.Docker(t)
	t.Parallel()
	name, dir := s.name(t), t.TempDir()
	s.shell(t, "..", "./images.sh gonode-golang")

	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	file, err := os.ReadFile("../../examples/service/Dockerfile")
	require.NoError(t, err)
	server, commands := s.files+"/gonode.git", "go mod init shop && "+line(t, s.readme(t), "go get ")
	if strings.Contains(string(readme), placeholder) { // the README has no public module path yet, so its instructions differ
		commands = "go mod init shop && " + strings.ReplaceAll(line(t, string(readme), "go mod edit "), placeholder, address)
		server = "tree"
	}
	r := release{stderr: t.Output()}
	require.NoError(t, r.copyTree(t.Context(), "../..", filepath.Join(dir, "tree")))
	s.shell(t, dir,
		`cd tree; git checkout -q -B main; git add --all; git -c user.name=x -c user.email=x commit -q --allow-empty -m x
		cd ..; mkdir srv; GIT_CONFIG_COUNT=0 git clone -q --bare `+server+` srv/gonode.git; cp -r `+s.dir+`/proxy srv; rm -rf tree`)
	change := "LABEL " + name + "="
	for _, variable := range standIns("/srv", "/srv/proxy", strings.TrimSpace(s.shell(t, ".", "go env GOPROXY"))) {
		change += "' -c 'ENV " + variable
	}
	s.docker(t, "create --name "+name+" gonode-golang sh")
	s.docker(t, "cp "+dir+"/srv "+name+":/srv")
	s.docker(t, "commit -c '"+change+"' "+name+" "+name)
	s.docker(t, "rm "+name)

	dockerfile := strings.NewReplacer(
		"golang:1.27", name, "RUN CGO", "RUN "+commands+" && CGO",
	).Replace(string(file))
	source, err := os.ReadFile("../../examples/geo/main.go")
	require.NoError(t, err)
	program := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(program, "main.go"), source, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(program, "Dockerfile"), []byte(dockerfile), 0o644))
	// The new image takes over the base image's name, so the cleanup has to find the base image by its label.
	s.docker(t, "build -q --force-rm -t "+name+" "+program)
	s.docker(t, "run -d --name "+name+" "+name+" --name geo@127.0.0.1 --cookie secret")
	eventually(t, "the program runs a node", func() bool {
		return strings.Contains(s.docker(t, "logs "+name+" 2>&1"), "node started")
	})
}

// eventually waits until ok returns true.
func eventually(t *testing.T, sentence string, ok func() bool) {
	t.Helper()
	for begin := time.Now(); !ok(); time.Sleep(50 * time.Millisecond) {
		require.Less(t, time.Since(begin), timeout, "timeout: %s", sentence)
	}
}
