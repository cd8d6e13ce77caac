package health

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Users paste all the commands of a problem without reading them, and scripts run those that a hook receives. So a line of
// Problem.Run either destroys nothing, and comes from command, or is a comment that comes from option.

// isPlain reports whether a name is safe in a shell without quoting.
var isPlain = regexp.MustCompile(`^\w[\w.@:-]*$`).MatchString

func arePlain(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !isPlain(name) })
}

// command formats a harmless shell command for users to copy. It returns nil if a name contains special characters.
func command(format string, names ...string) []string {
	if line := risky(format, names...); line != "" {
		return []string{string(line)}
	}
	return nil
}

// A step is a command or an instruction that can lose data. It is empty if it can't be printed safely.
type step string

// risky is like command for a step of an option.
func risky(format string, names ...string) step {
	if !arePlain(names) {
		return ""
	}
	arguments := make([]any, len(names))
	for i, name := range names {
		arguments[i] = name
	}
	return step(fmt.Sprintf(format, arguments...))
}

// riskyOnEach formats one step for each node.
func riskyOnEach(format string, nodes []string) (steps []step) {
	for _, node := range nodes {
		steps = append(steps, risky(format, node))
	}
	return steps
}

// option returns a title and its steps as shell comments, which the user has to choose. It returns nil if a step is empty, because
// the others could do harm without it.
func option(title string, steps ...step) []string {
	if len(steps) == 0 || slices.Contains(steps, "") {
		return nil
	}
	lines := []string{"# " + title + ":"}
	for _, s := range steps {
		lines = append(lines, "#   "+string(s))
	}
	return lines
}

// maxOptionBytes limits the options of one problem. Their size grows with the square of the number of nodes, and a hook's
// program can't be started if an environment variable exceeds 128 KiB.
const maxOptionBytes = 16 << 10

// keepOneSide returns an option for each side, without preferring any. discard returns the steps that make the other nodes give up
// their state. If the options are too long, there is only one, with placeholders.
func keepOneSide(sides [][]string, discard func(kept, others []string) []step) (lines []string) {
	if !arePlain(slices.Concat(sides...)) {
		return nil
	}
	bytes := 0
	for i, kept := range sides {
		others := slices.Concat(slices.Concat(sides[:i]...), slices.Concat(sides[i+1:]...))
		more := option("To keep "+list(kept), discard(kept, others)...)
		lines = append(lines, more...)
		bytes += len(strings.Join(more, "\n"))
		if bytes > maxOptionBytes {
			const title = "To keep a side, list its nodes as KEPT, and run each step for every OTHER node before the next step"
			return option(title, discard([]string{"KEPT"}, []string{"OTHER"})...)
		}
	}
	return lines
}

// completeRemedy adds p.restart to the remedy, or else the reason why its nodes must not be restarted.
func (p *Problem) completeRemedy(all []Problem) {
	caution := Caution(all, slices.Concat(p.Nodes, p.restarted))
	if caution == "" || p.protects != nil {
		p.Fix = strings.TrimSpace(strings.TrimSpace(p.Fix) + " " + p.restart)
		return
	}
	p.Fix = strings.TrimSpace(caution + " " + p.Fix)
	if p.restart != "" {
		p.Run = nil
	}
}

// Caution returns the warning with which a remedy for the nodes must begin if one of the problems forbids their restart, or "".
func Caution(problems []Problem, nodes []string) string {
	for _, p := range problems {
		if slices.ContainsFunc(p.protects, func(name string) bool { return slices.Contains(nodes, name) }) {
			return "First repair the database, as the problem " + p.Kind + " describes. Until then, starting or restarting one of " +
				"its nodes can discard data, so if you can't wait, copy each node's data directory first."
		}
	}
	return ""
}
