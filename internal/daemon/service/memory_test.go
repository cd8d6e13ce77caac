package service

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestUnusedMemoryIsReturnedToOS(t *testing.T) {
	const flood = 256 << 20
	var k memoryReleaser
	k.check()
	_, others := readMemory() // memory held by other tests
	for range 256 {
		messages = append(messages, make([]byte, flood/256))
	}
	_, held := readMemory()
	require.Greater(t, held, uint64(flood))
	messages = nil
	require.Eventually(t, func() bool {
		k.check()
		_, held := readMemory()
		return held < others+flood/2
	}, 30*time.Second, time.Millisecond)
}

var messages [][]byte
