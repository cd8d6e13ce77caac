package main

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLinkDelaysAndLimitsData(t *testing.T) {
	sent := bytes.Repeat([]byte("0123456789"), 125_000)
	for _, c := range []struct {
		link link
		want time.Duration
	}{
		{link: links["40ms"], want: 20 * time.Millisecond},
		{link: links["1gbit"], want: 10*time.Millisecond - maxBurst},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			begin := time.Now()
			go c.link.carry(w, bytes.NewReader(sent)) // exits at the end of the data
			received, err := io.ReadAll(r)
			require.NoError(t, err)
			require.Equal(t, sent, received)
			require.Equal(t, c.want, time.Since(begin))
		})
	}
}
