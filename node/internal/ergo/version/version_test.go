package version

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAdviceNamesTheRequiredVersion(t *testing.T) {
	mod, err := os.ReadFile("../../../../go.mod")
	require.NoError(t, err)
	required := regexp.MustCompile(`ergo\.services/ergo (v\S+)`).FindStringSubmatch(string(mod))
	require.NotNil(t, required)

	source, err := os.ReadFile("doc.go")
	require.NoError(t, err)
	require.Contains(t, string(source), "go get ergo.services/ergo@"+required[1]+`"`)
}
