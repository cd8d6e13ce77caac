package memory

import (
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
)

// readFunc returns the content of a file.
type readFunc func(name string) ([]byte, error)

// mount is a mount of a cgroup hierarchy.
type mount struct {
	dir  string // the mount point
	root string // the cgroup mounted at dir; a container often can't see that group's ancestors
}

// groupLimit returns the lowest memory limit of the control groups that /proc/self/cgroup lists, and of their
// ancestors. See cgroups(7) for the format.
func groupLimit(groups string, read readFunc) int64 {
	limit := int64(math.MaxInt64)
	mountInfo, _ := read("/proc/self/mountinfo")
	for line := range strings.Lines(groups) {
		_, line, _ = strings.Cut(strings.TrimSuffix(line, "\n"), ":")
		controllers, group, _ := strings.Cut(line, ":")
		isV2 := controllers == ""
		if !isV2 && !hasMemory(controllers) {
			continue
		}
		for _, m := range mounts(string(mountInfo), isV2) {
			limit = min(limit, m.lowestLimit(group, isV2, read))
		}
	}
	return limit
}

// lowestLimit returns the lowest limit of a group and of those of its ancestors that are visible in the mount.
func (m mount) lowestLimit(group string, isV2 bool, read readFunc) int64 {
	limit := int64(math.MaxInt64)
	for dir := m.relative(group); ; dir = path.Dir(dir) {
		limit = min(limit, limitIn(path.Join(m.dir, dir), isV2, read))
		if dir == "/" {
			return limit
		}
	}
}

// hasMemory reports whether a comma-separated list contains the memory controller.
func hasMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

// mounts returns the mounts of the cgroup v2 hierarchy, or of the v1 memory hierarchy, from the contents of
// /proc/self/mountinfo. If that lists none, it returns the usual mount point.
func mounts(mountInfo string, isV2 bool) []mount {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace
	var found []mount
	for line := range strings.Lines(mountInfo) {
		before, after, _ := strings.Cut(line, " - ")
		place := strings.Fields(before)
		system := strings.Fields(after) // the file system type, source and options
		if len(place) < 5 || len(system) < 2 {
			continue
		}
		if controlsMemory(system[0], system[len(system)-1], isV2) {
			found = append(found, mount{dir: unescape(place[4]), root: unescape(place[3])})
		}
	}
	switch {
	case found != nil:
		return found
	case isV2:
		return []mount{{"/sys/fs/cgroup", "/"}}
	}
	return []mount{{"/sys/fs/cgroup/memory", "/"}}
}

// relative returns the path of a group below the mount point, with a leading slash.
func (m mount) relative(group string) string {
	return path.Clean("/" + strings.TrimPrefix(group+"/", strings.TrimSuffix(m.root, "/")+"/"))
}

// limitIn returns the limit of the group with the given directory, or math.MaxInt64.
func limitIn(dir string, isV2 bool, read readFunc) int64 {
	if isV2 {
		text, _ := read(path.Join(dir, "memory.max"))
		return parseLimit(string(text))
	}
	own, _ := read(path.Join(dir, "memory.limit_in_bytes"))
	stat, _ := read(path.Join(dir, "memory.stat")) // also reports limits inherited from ancestors that we can't see
	_, inherited, _ := strings.Cut(string(stat), "hierarchical_memory_limit ")
	return min(parseLimit(string(own)), parseLimit(inherited))
}

// parseLimit returns the number in the first line of text. It returns math.MaxInt64 for a group without a limit, which
// cgroup v2 writes as "max" and v1 as the largest multiple of the page size.
func parseLimit(text string) int64 {
	line, _, _ := strings.Cut(text, "\n")
	n, err := strconv.ParseInt(line, 10, 64)
	if err != nil || n >= 1<<62 {
		return math.MaxInt64
	}
	return n
}

// controlsMemory reports whether a mounted file system is the cgroup hierarchy with the memory controller.
func controlsMemory(fileSystem, options string, isV2 bool) bool {
	if isV2 {
		return fileSystem == "cgroup2"
	}
	return fileSystem == "cgroup" && hasMemory(options)
}
