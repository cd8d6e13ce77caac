// Package procstat reads the file /proc/PID/stat, which only Linux has.
package procstat

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// Stat describes a process. It is zero if the process is unknown.
type Stat struct {
	State                  string // a letter, such as Z for a zombie
	Parent, Group, Session int
	CPU                    time.Duration // user and system time
}

// Read returns the Stat of a local process.
func Read(pid int) Stat {
	text, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return Parse(string(text))
}

// Parse returns the Stat in the text of such a file.
func Parse(text string) Stat {
	_, afterName, _ := strings.CutLast(text, ")") // the name of the program may contain any character
	fields := strings.Fields(afterName)
	if len(fields) < 13 {
		return Stat{}
	}
	s := Stat{State: fields[0]}
	s.Parent, _ = strconv.Atoi(fields[1])
	s.Group, _ = strconv.Atoi(fields[2])
	s.Session, _ = strconv.Atoi(fields[3])
	user, _ := strconv.ParseInt(fields[11], 10, 64)
	system, _ := strconv.ParseInt(fields[12], 10, 64)
	s.CPU = time.Duration(user+system) * 10 * time.Millisecond // the unit is a hundredth of a second
	return s
}
