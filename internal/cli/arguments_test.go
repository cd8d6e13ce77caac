package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestSecretArgumentsAreMasked(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, name := range []string{"name", "cookie", "cookie-file", "set", "hook", "app-token"} {
		flags.String(name, "", "")
	}
	flags.StringP("option", "O", "", "")
	flags.StringP("config", "f", "", "")
	flags.Bool("form", false, "")
	flags.Bool("app-verbose", false, "")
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
		require.Equal(t, want, strings.Join(MaskSecrets(flags, args), " "))
		require.Equal(t, line, strings.Join(args, " "), "the original is still needed")
	}
}
