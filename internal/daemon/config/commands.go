package config

import (
	"strings"

	"gonode/internal/daemon/hooks"
	"gonode/internal/util/web"
)

// Commands often have passwords and tokens among their arguments, so a Setting shows only the program.

// omitted stands for the part of a command that isn't shown.
const omitted = "..."

// showCommand returns what a Setting shows of a program and its arguments.
func showCommand(words []value) string {
	switch len(words) {
	case 0:
		return "[]"
	case 1:
		return "[" + programOf(words[0].text) + "]"
	}
	return "[" + programOf(words[0].text) + ", " + omitted + "]"
}

// showHooks returns what a Setting shows of a list of hooks.
func showHooks(specs []value) string {
	var shown []string
	for _, spec := range specs {
		shown = append(shown, showHook(spec.text))
	}
	return "[" + strings.Join(shown, ", ") + "]"
}

func showHook(spec string) string {
	h, err := hooks.Parse(spec)
	if err != nil {
		return omitted
	}
	events, action := "", spec
	if len(h.Events) > 0 {
		events, action, _ = strings.Cut(spec, "=")
		events += "="
	}
	if h.URL != "" {
		return events + web.RedactURLs(strings.Fields(h.URL)[0])
	}
	return events + programOf(action)
}

// programOf returns the first word of a command line, unless that is an assignment or a URL, which may contain a secret.
func programOf(line string) string {
	words := strings.Fields(line)
	if len(words) == 0 || strings.Contains(words[0], "=") || strings.Contains(words[0], "://") {
		return omitted
	}
	if len(words) > 1 {
		return words[0] + " " + omitted
	}
	return words[0]
}
