package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyHostWithoutDomainIsCompleted(t *testing.T) {
	for _, test := range []struct {
		machine, host string
		want          bool
	}{
		{"web1", "web1.example.org", true},
		{"web1", "web10.example.org", false},
		{"web1", "example.web1.org", false},
		{"web1.example", "web1.example.org", false},
		{"10", "10.0.0.7", false},
	} {
		require.Equal(t, test.want, addsDomain(test.host, test.machine), "%+v", test)
	}
}
