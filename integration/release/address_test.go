package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/manual"
	"gonode/integration/needs"
)

// TestPublishingStepsWork follows the steps in ./README.md up to a second version, without building packages. Before
// the first version, it installs gonode from main as the README says.
func TestPublishingStepsWork(t *testing.T) {
	needs.Release(t)
	o := publishRepository(t)
	require.Empty(t, o.shell(t, o.clone, "git grep -n "+placeholder+" -- . ':!integration/release' || true"))

	s := o.newUser(t)
	// The README may name a real version, which this server lacks.
	readme := regexp.MustCompile(`@v\S+`).ReplaceAllString(o.page(t, "README.md"), "@main")
	t.Run("go", func(t *testing.T) {
		s.shell(t, s.dir, "mkdir geo; cp "+o.clone+"/examples/geo/main.go geo; cd geo; go mod init geo; "+line(t, readme, "go get ")+"; go build")
		require.Contains(t, s.shell(t, s.dir, "go version -m geo/geo"), "dep\t"+address+"\t")
	})
	t.Run("command", func(t *testing.T) {
		require.Contains(t, s.shell(t, s.dir, line(t, readme, "go install ")+"; go/bin/gonode version"), "gonode v")
	})

	for _, version := range []string{"v0.1.0", "v0.2.0"} {
		o.publishVersion(t, version)
		server := filepath.Join(o.files, "gonode.git")
		require.Equal(t, "* main\n", o.shell(t, server, "git branch --contains "+version))
		readme = o.page(t, "README.md")
		require.NotContains(t, readme, "published")
		for _, want := range []string{"go get " + address + "@" + version, "/cmd/gonode@" + version, `tag: "` + version + `"`} {
			require.Contains(t, readme, want)
		}
		require.Contains(t, o.page(t, "CHANGELOG.md"), "\n## "+version+"\n")
		require.Contains(t, o.page(t, "mix.exs"), `version "`+version[1:]+`"`)
		for _, manifest := range []string{"deploy/kubernetes/deployment.yaml", "deploy/form/kubernetes.yaml"} {
			require.Contains(t, o.page(t, manifest), "image: "+image+":"+version[1:]+"\n")
		}
		require.Contains(t, o.shell(t, o.clone, "! make tag VERSION="+version+" 2>&1"), "exists already")
	}
	require.Contains(t, o.shell(t, o.clone, "git switch -q -c other; ! make tag VERSION=v0.3.0 2>&1"), "on the branch main")

	changelog := o.page(t, "CHANGELOG.md")
	t.Run("upgrade", func(t *testing.T) {
		s.shell(t, s.dir, "mkdir old; cp "+o.clone+"/examples/subscribe/main.go old; cd old; go mod init old\n"+useOldPath+
			manual.Blocks(changelog, "sh")[0]+"go build")
		require.Contains(t, s.shell(t, s.dir, "go version -m old/old"), "dep\t"+address+"\tv0.2.0\t")
	})
	t.Run("mix", func(t *testing.T) { s.testMixProject(t, readme, changelog) })
	t.Run("tests", func(t *testing.T) { o.shell(t, o.clone, "go build ./... ./integration/...; GONODE_TEST= make test") })
}

// useOldPath is a script that turns the module in the working directory into one that was written before gonode had an address.
const useOldPath = `sed -i 's|"` + address + `/|"gonode/|' *.go
	go mod edit -droprequire=` + address + ` -dropreplace=` + address + ` -require=gonode@v0.0.0 -replace=gonode=../../deps/gonode
`

// testMixProject adds gonode and a service to a new Mix project as the README says, and calls the service. It
// calls it again after the upgrade steps for the new module path.
func (s *site) testMixProject(t *testing.T, readme, changelog string) {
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

	steps := strings.Replace(manual.Blocks(changelog, "sh")[0], line(t, changelog, "go get "),
		regexp.MustCompile("`(go mod edit .*?)`").FindStringSubmatch(changelog)[1], 1)
	s.shell(t, filepath.Join(project, "native/stock"), useOldPath+steps+"go test .")
	require.Contains(t, s.shell(t, project, withMix+call), "Hello, you!")
}
