package config

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestKeyReferenceIsUpToDate checks that the table at the end of docs/configuration.md matches the keys. With -update,
// it writes the table.
func TestKeyReferenceIsUpToDate(t *testing.T) {
	const page = "../../../docs/configuration.md"
	saved, err := os.ReadFile(page)
	require.NoError(t, err)
	introduction, _, found := strings.Cut(string(saved), "\n| Key |")
	require.True(t, found, "the page has a table of keys")
	text := introduction + "\n" + referenceTable()
	if *update {
		require.NoError(t, os.WriteFile(page, []byte(text), 0o644))
		return
	}
	require.Equal(t, text, string(saved), "go test ./internal/daemon/config -update")
}

// referenceTable returns a Markdown table with a row for each key except topologies.
func referenceTable() string {
	var b strings.Builder
	b.WriteString("| Key | Flag and variable | Default | Description |\n|---|---|---|---|\n")
	for _, k := range Keys() {
		if k.Name == "topologies" {
			continue
		}
		flag := ""
		if k.Flag != "" {
			flag = fmt.Sprintf("`--%s`<br>`GONODE_%s`", k.Flag, strings.ToUpper(strings.ReplaceAll(k.Flag, "-", "_")))
		}
		value := "`" + k.Default + "`"
		switch {
		case k.Name == "max_frame": // show the example, because the default depends on the machine's memory
			value = "`" + k.Example + "`"
		case strings.HasPrefix(k.Default, "("):
			value = strings.Trim(k.Default, "()")
		}
		help := strings.ToUpper(k.Help[:1]) + k.Help[1:] + "."
		if strings.Contains(k.Type, "|") {
			help += " One of `" + strings.ReplaceAll(k.Type, "|", "`, `") + "`."
		}
		if isReloadable(k.Name) {
			help += " Reloadable."
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", k.Name, flag, value, help)
	}
	return b.String()
}
