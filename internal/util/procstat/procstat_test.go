package procstat

import (
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseSkipsAnyProgramName(t *testing.T) {
	want := Stat{State: "S", Parent: 1, Group: 2, Session: 3, CPU: 3 * time.Second}
	for _, name := range []string{"beam.smp", "stock (1) copy", ") Z 7 8 9"} {
		require.Equal(t, want, Parse("12 ("+name+") S 1 2 3 4 5 6 7 8 9 10 250 50 0 0 20 0 5\n"), name)
	}
}

func TestParseReturnsZeroForIncompleteText(t *testing.T) {
	for _, text := range []string{"", "12 (beam", "12 (beam) S 1 2 3 4 5 6 7 8 9 10 250"} {
		require.Zero(t, Parse(text), text)
	}
}

func TestRead(t *testing.T) {
	require.Zero(t, Read(0))
	if runtime.GOOS == "linux" {
		require.Equal(t, os.Getppid(), Read(os.Getpid()).Parent)
	}
}
