package beam

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
)

// ownerMark is the start of an environment variable that marks everything that a test program starts. The program's process
// ID follows. An ID has a meaning only in its namespace, so the mark names that too.
var ownerMark = sync.OnceValue(func() string {
	namespace, _ := os.Readlink("/proc/self/ns/pid") // only Linux has it
	return "GONODE_TEST_OWNER=" + namespace
})

func ownedBy(pid int) string { return ownerMark() + strconv.Itoa(pid) }

// RemoveLeftovers kills the processes of test programs that were interrupted, and marks the processes that this program starts
// from now on, so that a later run can do the same. It finds processes only on Linux.
func RemoveLeftovers() {
	name, value, _ := strings.Cut(ownedBy(os.Getpid()), "=")
	os.Setenv(name, value)
	files, _ := filepath.Glob("/proc/[0-9]*/environ") // can't fail, because the pattern is valid
	for _, file := range files {
		owner, isMarked := ownerOf(file)
		if !isMarked || IsRunning(owner) {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Kill()
		}
	}
}

// ownerOf returns the test program that a file with the environment of a process names.
func ownerOf(file string) (pid int, ok bool) {
	environment, _ := os.ReadFile(file) // the process may have exited, or belong to another user
	for pair := range strings.SplitSeq(string(environment), "\x00") {
		if value, found := strings.CutPrefix(pair, ownerMark()); found {
			pid, err := strconv.Atoi(value)
			return pid, err == nil
		}
	}
	return 0, false
}

// IsRunning reports whether a process exists. It needs Linux.
func IsRunning(pid int) bool {
	_, err := os.Stat("/proc/" + strconv.Itoa(pid))
	return err == nil
}
