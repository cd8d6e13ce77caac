//go:build unix

package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/daemon"
	"gonode/internal/testkit/freeport"
)

// TestSettingsAreCheckedShownAndReloaded runs a program that has its own settings.
func TestSettingsAreCheckedShownAndReloaded(t *testing.T) {
	const patience = 30 * time.Second
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	dir, err := os.MkdirTemp("", "g") // keep the name short, because Unix socket paths have a length limit
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "f.yaml")
	configure := func(text string) { require.NoError(t, os.WriteFile(file, []byte(text), 0o600)) }
	start := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, os.Args[0], append(args, "-f", file)...)
		cmd.Env = append(os.Environ(), programVariable+"=settings", "GONODE_COOKIE=secret", "GONODE_APP_FORMAT=jpg",
			"XDG_RUNTIME_DIR="+dir)
		return cmd
	}

	configure("app: {qualty: 1}")
	out, err := start("config", "check").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), file+`:1:7: unknown key "qualty" in app: did you mean quality?`)
	configure("app: {quality: 90}")
	out, err = start("config", "show").CombinedOutput()
	require.NoError(t, err)
	require.Regexp(t, `(?m)^app.quality +90 +\S+f.yaml:1:16$`, string(out))
	require.Regexp(t, `(?m)^app.format +jpg +GONODE_APP_FORMAT$`, string(out))

	port := freeport.Get()
	cmd := start("--epmd", "none", "--http", fmt.Sprint(port))
	waitForLog, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	waitForResponse := func(want string) {
		require.Eventually(t, func() bool {
			answer, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", port))
			if err != nil {
				return false
			}
			defer answer.Body.Close()
			body, err := io.ReadAll(answer.Body)
			return err == nil && strings.Contains(string(body), want)
		}, patience, 10*time.Millisecond, want)
	}
	waitForResponse("{Quality:90 Format:jpg}")
	configure("app: {quality: 70}")
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	waitForResponse("{Quality:70 Format:jpg}")
	configure("{app: {quality: 700}}")
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	var log strings.Builder
	for b := make([]byte, 4096); !strings.Contains(log.String(), "not reloaded"); {
		n, err := waitForLog.Read(b)
		require.NoError(t, err, log.String())
		log.Write(b[:n])
	}
	require.Contains(t, log.String(), "want a whole number, 1 to 100")
	require.Contains(t, log.String(), "applied=[app.quality]")
	require.Regexp(t, `msg="node started" .* program=\S+ version=\S+`, log.String())
	waitForResponse("{Quality:70 Format:jpg}")
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	_, err = io.Copy(io.Discard, waitForLog)
	require.NoError(t, errors.Join(err, cmd.Wait()))
}

func TestOwnStrategyIsCreatedWithConfiguredSettings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "f.yaml")
	require.NoError(t, os.WriteFile(file, []byte("{app: {quality: 90}, topologies: {first: {strategy: announcer}}}"), 0o600))
	p := startProcess(t, []string{programVariable + "=settings"}, "--epmd", "none", "-f", file)
	p.waitForLog("announcing")
	require.Contains(t, p.log(), "quality=90")
}

// Users rely on the defaults when they test their services without calling daemon.Main.
func TestSettingsHaveDefaultsIfMainIsNotCalled(t *testing.T) {
	var settings daemon.Settings[imageSettings]
	require.Equal(t, imageSettings{Quality: 80, Format: "png"}, settings.Get())
}

// TestVersionFlagPrintsProgramNameAndVersion checks that a program prints its own name and version, with or without the
// "run" argument.
func TestVersionFlagPrintsProgramNameAndVersion(t *testing.T) {
	for _, args := range [][]string{{"--version"}, {"run", "--version"}} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
		cmd.Env = append(os.Environ(), programVariable+"=settings")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, string(out))
		require.Regexp(t, `^`+filepath.Base(os.Args[0])+` \S+ go1\.\S+ \w+/\w+\n$`, string(out))
	}
}
