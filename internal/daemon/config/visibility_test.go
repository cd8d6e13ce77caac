package config

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLaterOfVisibleAndHiddenWins(t *testing.T) {
	file := func(name, key string) *Layer { return layer(t, name, key+": true") }
	given := func(name, key string) *Layer {
		return must(Given(Value{Key: key, Text: "true", Origin: Origin{Name: name}}))
	}
	for _, test := range []struct {
		earlier, later *Layer
		want           string // empty for an error
	}{
		{given("GONODE_VISIBLE", "visible"), given("--hidden", "hidden"), "hidden"},
		{given("GONODE_HIDDEN", "hidden"), given("--visible", "visible"), "visible"},
		{file("a.yaml", "hidden"), given("GONODE_VISIBLE", "visible"), "visible"},
		{file("a.yaml", "visible"), given("--hidden", "hidden"), "hidden"},
		{file("a.yaml", "hidden"), file("b.yaml", "visible"), "visible"},
		{given("--visible", "visible"), given("--hidden", "hidden"), ""},
		{given("GONODE_VISIBLE", "visible"), given("GONODE_HIDDEN", "hidden"), ""},
		{&Layer{}, layer(t, "a.yaml", "{visible: true, hidden: true}"), ""},
	} {
		c, err := Merge(nil, test.earlier, test.later)
		if test.want == "" {
			require.ErrorContains(t, err, "can't be combined with hidden")
			continue
		}
		require.NoError(t, err)
		for key, isSet := range map[string]bool{"visible": c.Node.Visible, "hidden": c.Node.Hidden} {
			require.Equal(t, key == test.want, isSet, key)
			require.Equal(t, fmt.Sprint(isSet), c.setting(key).Value, key)
		}
	}
}
