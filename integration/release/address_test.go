package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/needs"
)

// TestMakeAddressGivesInstallableClone runs `make address` in a clone, publishes its main branch, and installs gonode as its README says.
func TestMakeAddressGivesInstallableClone(t *testing.T) {
	needs.Release(t)
	s := &site{dir: t.TempDir()}
	s.files = s.dir
	clone := filepath.Join(s.dir, "clone")
	require.NoError(t, (&release{stderr: t.Output()}).copyTree(t.Context(), "../..", clone))
	const commit = "git add --all; git -c user.name=x -c user.email=x -c commit.gpgSign=false commit -q --allow-empty -m x; "
	s.shell(t, clone, "git checkout -q -B main; "+commit+"make address MODULE="+address+"; "+commit+"git clone -q --bare . ../gonode.git")
	require.Empty(t, s.shell(t, clone, "git grep -n "+placeholder+" -- . ':!integration/release' || true"))
	require.Contains(t, s.shell(t, clone, "cat deploy/kubernetes/deployment.yaml"), "image: gonode:latest", "without IMAGE")
	t.Run("tests", func(t *testing.T) { s.shell(t, clone, "go build ./... ./integration/...; GONODE_TEST= make test") })

	readme := s.shell(t, clone, "cat README.md")
	s.becomeUser(t)
	t.Run("go", func(t *testing.T) {
		s.shell(t, s.dir, "mkdir geo; cp clone/examples/geo/main.go geo; cd geo; go mod init geo; "+line(t, readme, "go get ")+"; go build")
		require.Contains(t, s.shell(t, s.dir, "go version -m geo/geo"), "dep\t"+address+"\t")
	})
	t.Run("command", func(t *testing.T) {
		require.Contains(t, s.shell(t, s.dir, line(t, readme, "go install ")+"; go/bin/gonode version"), "gonode v")
	})
	t.Run("mix", func(t *testing.T) { s.testMixProject(t, readme) })
}

// testMixProject adds gonode and a service to a new Mix project as the README says, and calls the service.
func (s *site) testMixProject(t *testing.T, readme string) {
	needs.Elixir(t)
	out, err := exec.Command("../otp.sh", "--dir").Output()
	require.NoError(t, err)
	otp := strings.TrimSpace(string(out))
	withMix := "export LANG=C.UTF-8 PATH=" + otp + "/elixir:" + otp + "/otp27:$PATH; "
	s.shell(t, s.dir, withMix+"mix new shop")

	project := filepath.Join(s.dir, "shop")
	dependency, _, _ := strings.Cut(line(t, readme, "{:gonode, "), " #")
	mix := strings.Replace(s.shell(t, project, "cat mix.exs"), "# {:dep_from_hexpm", dependency+"\n# {:dep_from_hexpm", 1)
	require.NoError(t, os.WriteFile(filepath.Join(project, "mix.exs"), []byte(mix), 0o644))
	s.shell(t, project, withMix+line(t, readme, "mix deps.get")+"\n"+line(t, readme, "mix gonode.new "))
	call := `mix run -e '{:ok, _} = Supervisor.start_link([Shop.Stock], strategy: :one_for_one); IO.inspect(Shop.Stock.hello("you"))'`
	require.Contains(t, s.shell(t, project, withMix+call), "Hello, you!")
}
