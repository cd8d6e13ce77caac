package compose

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/manual"
)

// mixDockerfile is the build stage of the Dockerfile that Phoenix generates, for examples/mix. The go command runs its
// tools through a script, which adds a unique line to /compiled for each package that is compiled.
const mixDockerfile = `FROM gonode-user
COPY --from=gonode-golang /etc/ssl/certs /etc/ssl/certs
COPY tool /tool
COPY gonode /gonode
ENV MIX_ENV=prod LANG=C.UTF-8 GOFLAGS=-toolexec=/tool
WORKDIR /app
COPY mix.exs ./
RUN mix deps.compile
LINES
COPY priv priv
COPY lib lib
RUN mix compile
RUN mix release
`

const goTool = `#!/bin/sh
case "$1 $2" in */compile\ -o) cat /proc/sys/kernel/random/uuid >> /compiled ;; esac
exec "$@"
`

func TestChangeToElixirCompilesNoGoInDocker(t *testing.T) {
	s := newStack(t, "gonode-user", "gonode-golang")
	dir := t.TempDir()
	write := func(file, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o700))
	}
	page, err := os.ReadFile("../../docs/mix.md")
	require.NoError(t, err)
	lines := strings.Replace(manual.Blocks(string(page), "dockerfile")[0], "golang:1.27", "gonode-golang", 1)
	write("Dockerfile", strings.Replace(mixDockerfile, "LINES", lines, 1))
	write("tool", goTool)
	_, err = s.run("sh", "-ec", `mkdir "$0/gonode" "$0/priv"
		git -C ../.. -c safe.directory='*' ls-files -z | tar -C ../.. --null --ignore-failed-read -T - -c | tar -C "$0/gonode" -x
		cd "$0"; cp -r gonode/examples/mix/* .; sed -i 's|"../.."|"/gonode"|' mix.exs
		printf 'module stock\ngo 1.27\n' > native/stock/go.mod`, dir)
	require.NoError(t, err)

	// build returns the log of compiled packages in an image whose Elixir code has the given version.
	build := func(version string) string {
		write("lib/version.ex", "defmodule Shop.Version, do: def(get, do: "+version+")")
		s.docker(t, "build", "-t", s.project, dir)
		reply := s.docker(t, "run", "--rm", s.project, "_build/prod/rel/shop/bin/shop", "eval",
			`Application.ensure_all_started(:shop); IO.inspect(Shop.Stock.add("tea", Shop.Version.get()))`)
		require.Contains(t, reply, "{:ok, "+version+"}")
		return s.docker(t, "run", "--rm", s.project, "cat", "/compiled")
	}
	require.Equal(t, build("1"), build("2"))
}
