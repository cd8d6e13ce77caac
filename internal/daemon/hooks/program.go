package hooks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"gonode/events"
	"gonode/internal/format/eventjson"
	"gonode/internal/util/program"
)

// runProgram runs the program for ev, waits for it to exit, and returns the last part of its output.
func (h *activeHook) runProgram(ctx context.Context, ev eventjson.Event) (string, error) {
	members := slices.DeleteFunc(h.runner.cfg.Hub.Members(), func(up events.NodeUp) bool { return up.Visitor })
	env := append(program.Environ(), h.environment(ev, len(members))...)
	stdin := bytes.NewReader(append(ev.JSON(), '\n'))
	return program.Program{Command: h.Command, Env: env, Stdin: stdin, Timeout: h.Timeout}.Tail(ctx)
}

// warnIfNotInstalled logs a warning if the hook's program can't be found, which would otherwise first show when an event is
// lost. It isn't an error, because the program may be installed later.
func (h *activeHook) warnIfNotInstalled(ctx context.Context) {
	if h.URL != "" {
		return
	}
	if err := h.findProgram(ctx); err != nil {
		h.log().Warn("hook can't run", "hook", h.Name, "error", err)
	}
}

// firstCommand matches the first word of a command line, unless the shell would expand it.
var firstCommand = regexp.MustCompile(`^([\w./][\w./-]*)(?:\s|$)`)

// findProgram returns an error if the hook's program, or the first one that its shell would run, isn't installed.
func (h *activeHook) findProgram(ctx context.Context) error {
	_, err := exec.LookPath(h.Command[0])
	isShell := len(h.Command) == 3 && h.Command[0] == unixShell && h.Command[1] == "-c"
	if !isShell {
		return err
	}
	if err != nil {
		return fmt.Errorf("there is no shell at %s: use a webhook, or an image that has a shell", unixShell)
	}
	match := firstCommand.FindStringSubmatch(h.Command[2])
	if match == nil {
		return nil
	}
	name := match[1]
	if strings.Contains(name, "/") {
		_, err := exec.LookPath(name)
		return err
	}
	// Only the shell knows its keywords and built-in commands.
	err = program.Program{Command: shell("command -v " + name), Timeout: h.Timeout}.Run(ctx)
	if _, isUnknown := errors.AsType[*exec.ExitError](err); isUnknown {
		return fmt.Errorf("the shell can't find %s: install it, or give its full path", name)
	}
	return nil
}

// environment returns the GONODE_EVENT variables that are listed in docs/hooks.md.
func (h *activeHook) environment(ev eventjson.Event, members int) []string {
	env := []string{"GONODE_EVENT=" + ev.Name}
	variables := map[string]string{
		"SELF":          ev.Self,
		"HOOK":          h.Name,
		"NODE":          ev.Node,
		"SEQ":           text(ev.Seq),
		"MEMBERS":       strconv.Itoa(members),
		"TIME":          ev.Time.Format(time.RFC3339Nano),
		"HIDDEN":        text(ev.Hidden),
		"INITIAL":       text(ev.Initial),
		"REASON":        text(ev.Reason),
		"ERROR":         ev.Error,
		"CREATION":      text(ev.Creation),
		"CONNECTION_ID": text(ev.ConnectionID),
		"KIND":          ev.Kind,
		"SOURCE":        ev.Source,
		"TEXT":          ev.Text,
		"ID":            ev.ID,
		"PROBLEM":       ev.Problem,
		"LEVEL":         ev.Level,
		"CAUSE":         ev.Cause,
		"REMEDY":        ev.Remedy,
	}
	for name, value := range variables {
		// The value may come from another node. Make it a valid environment variable: remove NUL bytes and limit its length.
		value = strings.ReplaceAll(value, "\x00", "")
		env = append(env, "GONODE_EVENT_"+name+"="+value[:min(len(value), eventjson.MaxReason)])
	}
	slices.Sort(env)
	return env
}

// text formats an optional event field. It returns "" for nil.
func text[T any](value *T) string {
	if value == nil {
		return ""
	}
	return fmt.Sprint(*value)
}
