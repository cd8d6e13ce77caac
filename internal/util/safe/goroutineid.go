package safe

import (
	"bytes"
	"runtime"
	"strconv"
)

// GoroutineID returns the number that the current goroutine has in stack traces. It takes several microseconds.
func GoroutineID() uint64 {
	var buf [32]byte
	header := buf[:runtime.Stack(buf[:], false)] // "goroutine 7 [running]:"
	number, _, _ := bytes.Cut(bytes.TrimPrefix(header, []byte("goroutine ")), []byte(" "))
	id, _ := strconv.ParseUint(string(number), 10, 64)
	return id
}
