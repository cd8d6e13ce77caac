package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReader(t *testing.T) {
	r := NewReader([]byte{1, 0, 2, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 4, 'a', 'b', 'c'})
	require.Equal(t, 18, r.Len())
	require.Equal(t, uint8(1), r.Uint8())
	require.Equal(t, uint16(2), r.Uint16())
	require.Equal(t, uint32(3), r.Uint32())
	require.Equal(t, uint64(4), r.Uint64())
	require.Equal(t, []byte("ab"), r.Bytes(2))
	require.Equal(t, 17, r.Offset())
	require.Equal(t, []byte("c"), r.Rest())
	r.End()
	require.NoError(t, r.Err())
}

func TestReaderKeepsFirstError(t *testing.T) {
	r := NewReader([]byte{1, 2, 3})
	require.Equal(t, uint8(1), r.Uint8())
	require.Zero(t, r.Uint32())
	require.EqualError(t, r.Err(), "at byte 1: 4 bytes wanted, 2 left")
	require.Zero(t, r.Uint8(), "reads after an error return nothing")
	require.Zero(t, r.Len())
	require.Empty(t, r.Rest())
	r.Fail("later")
	r.End()
	require.EqualError(t, r.Err(), "at byte 1: 4 bytes wanted, 2 left")
	require.Equal(t, 1, r.Offset())
}

func TestReadsPastEndFail(t *testing.T) {
	for name, read := range map[string]func(*Reader){
		"Uint8":    func(r *Reader) { r.Uint8() },
		"Uint16":   func(r *Reader) { r.Uint16() },
		"Uint32":   func(r *Reader) { r.Uint32() },
		"Uint64":   func(r *Reader) { r.Uint64() },
		"Bytes":    func(r *Reader) { r.Bytes(1) },
		"negative": func(r *Reader) { r.Bytes(-1) },
	} {
		var r Reader
		read(&r)
		require.Error(t, r.Err(), name)
	}
}

func TestBytesHasNoSpareCapacity(t *testing.T) {
	b := []byte{1, 2, 3}
	r := NewReader(b)
	_ = append(r.Bytes(1), 9)
	require.Equal(t, []byte{1, 2, 3}, b)
}

func TestEndReportsLeftoverBytes(t *testing.T) {
	r := NewReader([]byte{1})
	r.End()
	require.EqualError(t, r.Err(), "at byte 0: 1 bytes left over")
}

func TestPeek2(t *testing.T) {
	r := NewReader([]byte{1, 2, 3})
	for range 2 {
		first, second, ok := r.Peek2()
		require.Equal(t, []any{uint8(1), uint8(2), true}, []any{first, second, ok})
	}
	r.Skip2()
	require.Equal(t, 2, r.Offset())
	_, _, ok := r.Peek2()
	require.False(t, ok, "only one byte is left")
	require.NoError(t, r.Err())
	r.Skip2()
	require.Equal(t, 3, r.Offset(), "it stops at the end")
	r = NewReader([]byte{1, 2, 3})
	r.Fail("x")
	_, _, ok = r.Peek2()
	require.False(t, ok, "reads after an error return nothing")
}
