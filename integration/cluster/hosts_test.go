package cluster

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
)

// hosts is a set of network namespaces that are connected by a bridge. The bridge has its own namespace, so the
// machine's network is unaffected. Hosts are numbered from 1, and host i has the address 10.77.0.i.
type hosts struct {
	t      *testing.T
	prefix string
	ipv6   bool // see useIPv6
}

// newHosts creates n hosts and removes them at the end of the test.
func newHosts(t *testing.T, n int) *hosts {
	t.Helper()
	needs.Hosts(t)
	removeLeftoverHosts()
	h := &hosts{t: t, prefix: fmt.Sprintf("gonode-test-%d-%s", os.Getpid(), strings.ToLower(rand.Text()[:6]))}
	h.add(h.prefix)
	h.ip("-n", h.prefix, "link", "add", "bridge", "type", "bridge", "mcast_snooping", "0")
	h.ip("-n", h.prefix, "link", "set", "bridge", "up")
	for i := 1; i <= n; i++ {
		name := h.name(i)
		h.add(name)
		_ = beam.InNamespace(name, skipAddressDetection)
		h.ip("-n", name, "link", "set", "lo", "up")
		h.ip("-n", h.prefix, "link", "add", h.cable(i), "type", "veth", "peer", "name", "eth0", "netns", name)
		h.ip("-n", h.prefix, "link", "set", h.cable(i), "master", "bridge", "up")
		h.ip("-n", name, "addr", "add", h.address(i)+"/24", "dev", "eth0")
		h.ip("-n", name, "link", "set", "eth0", "up")
		h.ip("-n", name, "route", "add", "default", "dev", "eth0") // for multicast sockets that don't choose an interface
	}
	return h
}

// removeLeftoverHosts removes the namespaces of test programs that were interrupted.
func removeLeftoverHosts() {
	namespaces, _ := os.ReadDir("/var/run/netns") // the directory is created with the first namespace
	for _, namespace := range namespaces {
		var owner int
		if _, err := fmt.Sscanf(namespace.Name(), "gonode-test-%d-", &owner); err != nil || beam.IsRunning(owner) {
			continue
		}
		for _, pid := range processes(namespace.Name()) {
			kill(pid)
		}
		_ = exec.Command("ip", "netns", "delete", namespace.Name()).Run() // another test may have been faster
	}
}

func TestHostsOfInterruptedRunsAreRemoved(t *testing.T) {
	h := newHosts(t, 1)
	exited := exec.Command("true")
	require.NoError(t, exited.Run())
	leftover := fmt.Sprintf("gonode-test-%d-abcdef", exited.Process.Pid)
	h.ip("netns", "add", leftover)

	newHosts(t, 0)
	require.NoFileExists(t, "/var/run/netns/"+leftover)
	require.FileExists(t, "/var/run/netns/"+h.name(1))
}

// skipAddressDetection disables duplicate address detection, so that IPv6 addresses are usable immediately. If the
// setting can't be changed, they become usable after a few seconds.
func skipAddressDetection() error {
	return os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_dad", []byte("0"), 0)
}

func (h *hosts) add(namespace string) {
	h.t.Helper()
	h.ip("netns", "add", namespace)
	h.t.Cleanup(func() {
		for _, pid := range processes(namespace) { // such as an epmd that nodes have left behind
			kill(pid)
		}
		h.ip("netns", "delete", namespace)
	})
}

// processes returns the IDs of the processes on a host.
func (h *hosts) processes(i int) []int { return processes(h.name(i)) }

func kill(pid int) {
	if p, err := os.FindProcess(pid); err == nil {
		_ = p.Kill()
	}
}

func processes(namespace string) []int {
	out, _ := exec.Command("ip", "netns", "pids", namespace).Output()
	var pids []int
	for word := range strings.FieldsSeq(string(out)) {
		pid, err := strconv.Atoi(word)
		if err == nil && pid != os.Getpid() { // skip this process, which may still have a thread there; see beam.InNamespace
			pids = append(pids, pid)
		}
	}
	return pids
}

func (h *hosts) ip(args ...string) {
	h.t.Helper()
	out, err := exec.Command("ip", args...).CombinedOutput()
	require.NoError(h.t, err, "ip %s: %s (this takes root, and the package iproute2)", strings.Join(args, " "), out)
}

func (h *hosts) name(i int) string { return fmt.Sprintf("%s-%d", h.prefix, i) }

func (h *hosts) cable(i int) string { return fmt.Sprintf("cable%d", i) }

func (h *hosts) address(i int) string {
	if h.ipv6 {
		return fmt.Sprintf("fd77::%d", i)
	}
	return fmt.Sprintf("10.77.0.%d", i)
}

// useIPv6 replaces the IPv4 addresses of n hosts with fd77::i.
func (h *hosts) useIPv6(n int) {
	h.t.Helper()
	h.ipv6 = true
	for i := 1; i <= n; i++ {
		h.ip("-n", h.name(i), "addr", "flush", "dev", "eth0")
		h.ip("-n", h.name(i), "addr", "add", h.address(i)+"/64", "dev", "eth0")
	}
}

// erlang returns the erl arguments for the hosts' IP version.
func (h *hosts) erlang() []string {
	if h.ipv6 {
		return []string{"-proto_dist", "inet6_tcp"}
	}
	return nil
}

// unplug takes a host's network link down, and plug brings it back up.
func (h *hosts) unplug(i int) { h.ip("-n", h.prefix, "link", "set", h.cable(i), "down") }

func (h *hosts) plug(i int) { h.ip("-n", h.prefix, "link", "set", h.cable(i), "up") }

// nodeProcess is a copy of the test binary that runs a Go node in another network namespace.
type nodeProcess struct {
	cmd   *exec.Cmd
	stdin io.Closer     // closing it shuts the node down
	done  chan struct{} // closed when the process has exited
}

// startNodeProcess starts the test binary in a network namespace, and passes every line that it prints to the each function.
// variable is the NAME=value setting that makes TestMain run a node. The process is killed at the end of the test.
func startNodeProcess(t *testing.T, namespace, variable string, each func(line string)) *nodeProcess {
	t.Helper()
	program, err := os.Executable()
	require.NoError(t, err)
	p := &nodeProcess{cmd: exec.CommandContext(t.Context(), program), done: make(chan struct{})}
	// Use a separate process group. In a shell's group, the kernel would kill the process if that shell exited while the
	// process was suspended.
	harness.KillWithChildren(p.cmd)
	p.cmd.Env = append(os.Environ(), variable, "GORACE=halt_on_error=1") // exit on a data race
	p.cmd.Stdout, p.cmd.Stderr = &lineWriter{each: each}, t.Output()
	p.stdin, err = p.cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, beam.InNamespace(namespace, p.cmd.Start))
	go func() { // exits when the process does
		defer close(p.done)
		_ = p.cmd.Wait()
	}()
	t.Cleanup(p.kill)
	return p
}

func (p *nodeProcess) kill() { _ = p.cmd.Process.Kill(); <-p.done }

// lineWriter calls a function for each line that is written to it.
type lineWriter struct {
	each func(line string)
	rest []byte
}

func (w *lineWriter) Write(b []byte) (int, error) {
	w.rest = append(w.rest, b...)
	for {
		line, rest, ok := bytes.Cut(w.rest, []byte("\n"))
		if !ok {
			return len(b), nil
		}
		w.rest = rest
		w.each(string(line))
	}
}
