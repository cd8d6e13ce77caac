package needs

import (
	"net"
	"os/exec"
)

// Loopbacks is for tests that use other loopback addresses than 127.0.0.1, which macOS doesn't have.
func Loopbacks(t TB) { t.Helper(); probed(t, "loopbacks", listen("127.0.0.2:0")) }

// Script is for tests that give a command a terminal with script(1) from util-linux. The one in macOS has other flags.
func Script(t TB) {
	t.Helper()
	probed(t, "script", exec.Command("script", "-qefc", "true", "/dev/null").Run())
}

// probed skips a test if the probe for a requirement has failed, unless GONODE_TEST lists that requirement.
func probed(t TB, name string, err error) {
	t.Helper()
	if err != nil && !Asked(name) {
		t.Skipf("needs %s: %v", name, err)
	}
}

func listen(address string) error {
	ln, err := net.Listen("tcp", address)
	if err == nil {
		ln.Close()
	}
	return err
}
