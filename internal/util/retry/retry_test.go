package retry

import (
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOutermostVerdictDecides(t *testing.T) {
	unsent, ran := Safe(io.EOF), Unsafe(io.EOF)
	for name, tc := range map[string]struct {
		err  error
		want bool
	}{
		"nil":                    {nil, false},
		"marked nil":             {Safe(nil), false},
		"nil pointer":            {(*net.DNSError)(nil), false},
		"no verdict":             {io.EOF, false},
		"safe":                   {unsent, true},
		"wrapped":                {fmt.Errorf("charge: %w", unsent), true},
		"flattened":              {fmt.Errorf("charge: %v", unsent), false},
		"overruled":              {Unsafe(unsent), false},
		"revoked":                {Revoke(unsent), false},
		"caused by another call": {Safe(ran), true},
		"all are safe":           {errors.Join(unsent, unsent), true},
		"first is safe":          {errors.Join(unsent, ran), false},
		"last is safe":           {errors.Join(ran, unsent), false},
		"one has no verdict":     {errors.Join(unsent, io.EOF), false},
	} {
		require.Equal(t, tc.want, IsSafe(tc.err), name)
	}
}

func TestVerdictsKeepTheError(t *testing.T) {
	for _, err := range []error{Safe(io.EOF), Unsafe(io.EOF)} {
		require.ErrorIs(t, err, io.EOF)
		require.EqualError(t, err, "EOF")
	}
	require.Same(t, io.EOF, Revoke(io.EOF))
}
