package run

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

// systemd accepts the units in deploy/systemd, and gives them an exposure score of at most 2.0 on a scale from 0 (safe)
// to 10 (unsafe).
func TestSystemdUnitsAreValidAndHardened(t *testing.T) {
	needs.Systemd(t)
	t.Parallel()
	require.NoError(t, harness.BuildCommand())
	for _, name := range []string{"gonode.service", "gonode-epmd.service"} {
		t.Run(name, func(t *testing.T) { testUnit(t, name) })
	}
}

// The systemd units for users' own programs must match gonode's units, except for names, paths and inspection.
func TestUnitsForOtherProgramsMatchGonodeUnits(t *testing.T) {
	comments := regexp.MustCompile(`(?m)^(#|Description=).*\n`)
	settings := func(name string) string {
		return comments.ReplaceAllString(harness.ReadFile(t, "deploy/systemd/"+name), "")
	}
	forProgram := strings.NewReplacer(
		"gonode run", "/usr/local/bin/%p", "gonode epmd", "/usr/local/bin/%i epmd",
		"gonode-epmd.service", "gonode-epmd@%p.service", "gonode", "%p",
	)
	program := strings.Replace(settings("program@.service"), "Environment=GONODE_NO_INSPECT=true\n", "", 1)
	require.Equal(t, forProgram.Replace(settings("gonode.service")), program)
	require.Equal(t, forProgram.Replace(settings("gonode-epmd.service")), settings("gonode-epmd@.service"))
}

func testUnit(t *testing.T, name string) {
	text, err := os.ReadFile("../../deploy/systemd/" + name)
	require.NoError(t, err)
	unit := strings.ReplaceAll(string(text), "ExecStart=gonode", "ExecStart="+filepath.Join(harness.CommandDir(), "gonode"))
	analyze := func(unit string, args ...string) (string, error) {
		path := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.WriteFile(path, []byte(unit), 0o600))
		out, err := exec.Command("systemd-analyze", append(args, path)...).CombinedOutput()
		return string(out), err
	}

	require.Contains(t, unit, "\nStartLimitIntervalSec=0\n", "a start that fails for a while must not be the last one")
	require.NotContains(t, unit, "%d", "systemd before 251 doesn't know it")
	if name == "gonode.service" {
		require.Contains(t, unit, "\nWatchdogSec=", "systemd must restart a node that hangs")
		require.Contains(t, unit, "\nRestart=always\n", "a node ends with success when journald stops")
	}

	out, err := analyze(unit, "verify")
	require.NoError(t, err, out)
	require.NotContains(t, out, strings.TrimSuffix(name, ".service"), "on a booted machine, it may only warn about other units")
	out, _ = analyze(unit+"\n[Service]\nTpye=notify\n", "verify")
	require.Regexp(t, strings.TrimSuffix(name, ".service")+".*Tpye", out, "a mistake would be found")

	out, err = analyze(unit, "security", "--offline=true", "--threshold=20")
	require.NoError(t, err, out)
	_, err = analyze("[Service]\nExecStart=/bin/true\n", "security", "--offline=true", "--threshold=20")
	require.Error(t, err, "a unit without protection would be found")
}
