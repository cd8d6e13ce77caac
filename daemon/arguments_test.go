package daemon

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/daemon/service"
	"gonode/internal/cli"
)

func TestSecretArgumentsAreMasked(t *testing.T) {
	type settings struct {
		Token   string `config:"token"`
		Verbose bool   `config:"verbose"`
	}
	a := &cli.App{Name: "shop", Settings: cli.Settings{New: func() any { return new(settings) }}}
	flags := service.Root(a, service.Program{}).Flags()
	for line, want := range map[string]string{
		"shop run --cookie a --name go@h":          "shop run --cookie xxx --name go@h",
		"shop --cookie=a=b --cookie-file=c":        "shop --cookie=xxx --cookie-file=c",
		"shop -O url=a -Ourl=b -O=url=c -f d":      "shop -O xxx -Oxxx -Oxxx -f d",
		"shop --option a=b --set=c=d --hook e=f":   "shop --option xxx --set=xxx --hook xxx",
		"shop --app-verbose --app-token a --form":  "shop --app-verbose --app-token xxx --form",
		"shop --cookie --set --name go@h --cookie": "shop --cookie xxx --name go@h --cookie",
		"shop - -- -é --unknown":                   "shop - -- -é --unknown",
	} {
		args := strings.Fields(line)
		require.Equal(t, want, strings.Join(maskSecrets(flags, args), " "))
		require.Equal(t, line, strings.Join(args, " "), "the original is still needed")
	}
}
