package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseAcceptsOnlyInstructionsOfOurDockerfile(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/Dockerfile")
	require.NoError(t, err)
	c, path, err := parse(string(text))
	require.NoError(t, err)
	require.Equal(t, "/gonode", path)
	require.Equal(t, config{
		User: "65532:65532", ExposedPorts: map[string]struct{}{"9100/tcp": {}, "4369/tcp": {}},
		Env:        []string{"GONODE_LISTEN=9100"},
		Entrypoint: []string{"/gonode"}, Cmd: []string{"run"},
		Labels: map[string]string{
			"org.opencontainers.image.title":       "gonode",
			"org.opencontainers.image.description": "A node for Erlang clusters, with commands to inspect them",
			"org.opencontainers.image.licenses":    "MIT",
		},
	}, c)
	for _, line := range []string{"FROM debian", "RUN ls", "CMD run", "LABEL a=b"} {
		_, _, err := parse(line)
		require.Error(t, err, line)
	}
}

func TestImageArchiveIsReproducible(t *testing.T) {
	t.Chdir("../../..")
	program := filepath.Join(t.TempDir(), "gonode")
	require.NoError(t, os.WriteFile(program, []byte("program"), 0o600))
	var archives [2][]byte
	for i := range archives {
		file := filepath.Join(t.TempDir(), "image.tar.gz")
		b := build{version: "0.1.0", arch: "arm64", created: time.Unix(1, 0).UTC(), licenses: "LICENSE"}
		require.NoError(t, b.write(file, program))
		var err error
		archives[i], err = os.ReadFile(file)
		require.NoError(t, err)
	}
	require.NotEmpty(t, archives[0])
	require.Equal(t, archives[0], archives[1])
}
