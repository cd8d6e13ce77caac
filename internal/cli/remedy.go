package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/internal/util/advice"
	"gonode/internal/util/hostname"
	"gonode/internal/util/syserr"
	"gonode/node"
)

// Errors from the library state their cause, and may suggest a remedy that applies to any program. This file adds the
// remedies that depend on the flags of the running command.

// listenAdviser is an error whose remedy is to change the listen address. The argument is the name of that setting.
type listenAdviser interface {
	error
	ListenAdvice(setting string) string
}

// acceptedCookie is a cookie mismatch with one node, while other nodes have accepted the program's cookie.
type acceptedCookie interface {
	error
	CookieIsAccepted()
}

const portAdvice = "stop the program that is using the port (possibly an older instance of this one), or choose another port"

// describe returns an error as a line of text, and its remedy or "".
func (a *App) describe(err error) (line, hint string) {
	line, hint = advice.Split(err)
	if e, ok := errors.AsType[dist.NameError](err); ok && e.SuggestedName != "" && a.hasFlag("name") {
		line = advice.WithCause(line, e, e.Reason)
		hint = "use --name " + e.SuggestedName
	}
	return line, cmp.Or(hintOf(err), a.remedy(err, hint))
}

// remedy returns what the user of the running command can do about err. The argument general is the library's own
// suggestion.
func (a *App) remedy(err error, general string) string {
	if e, ok := errors.AsType[listenAdviser](err); ok && a.hasFlag("listen") {
		general = e.ListenAdvice("--listen")
	}
	switch {
	case syserr.Is(err, syscall.EADDRINUSE):
		return cmp.Or(general, portAdvice)
	case a.IsChild: // the parent configures the child, so flags don't apply
		return general
	case errors.Is(err, handshake.ErrCookie):
		if _, ok := errors.AsType[acceptedCookie](err); ok {
			return general
		}
		return a.CookieRemedy()
	case onlyPeerUsesTLS(err) && a.hasFlag("tls-optfile"):
		return "the other node uses TLS: pass its ssl_dist_optfile with --tls-optfile"
	case peerMayLackTLS(err) && a.hasFlag("tls-optfile"):
		return "the other node is still booting, or doesn't use TLS: in that case, omit --tls-optfile and --tls-cert, " +
			"or start that node with -proto_dist inet_tls"
	}
	failed, ok := errors.AsType[*node.ConnectError](err)
	if !ok {
		return general
	}
	if mayRunWithoutEPMD(err) {
		return general + a.withoutEPMD()
	}
	hasDoctor := a.Name == "" // other programs have no such command
	if hasDoctor && hasUnknownCause(err, failed.Stage) {
		return advice.Join(general, "to find the cause, run gonode doctor "+failed.Node)
	}
	return general
}

// onlyPeerUsesTLS reports whether a handshake has failed because the peer uses TLS and this node doesn't.
func onlyPeerUsesTLS(err error) bool {
	e, ok := errors.AsType[*handshake.Error](err)
	return ok && e.PeerUsesTLS
}

// peerMayLackTLS reports whether err is what a peer without TLS would cause: it sends plain text, hangs up or stays silent.
func peerMayLackTLS(err error) bool {
	e, ok := errors.AsType[*handshake.Error](err)
	if !ok {
		return false
	}
	switch e.Kind {
	case handshake.ErrTLS:
		return !e.PeerUsesTLS
	case handshake.ErrHangup, handshake.ErrTimeout:
		return e.Step == handshake.StepTLS
	}
	return false
}

// mayRunWithoutEPMD reports whether err is what a node that doesn't use epmd would cause.
func mayRunWithoutEPMD(err error) bool {
	e, ok := errors.AsType[*epmd.Error](err)
	if !ok {
		return false
	}
	return e.Reason == epmd.ReasonNoServer || e.Reason == epmd.ReasonNotFound
}

// hasUnknownCause reports whether a connection has failed without any explanation from the other side.
func hasUnknownCause(err error, stage node.Stage) bool {
	if stage == node.StageConnect || isTimeout(err) {
		return true
	}
	return errors.Is(err, handshake.ErrTimeout) || errors.Is(err, handshake.ErrHangup)
}

// withoutEPMD returns a sentence that explains how the running command can connect to a node that doesn't use epmd.
func (a *App) withoutEPMD() string {
	switch {
	case a.hasFlag("port"):
		return ". If the node runs without epmd, pass its port with --port"
	case a.hasFlag("epmd"):
		_, host, _ := dist.ParseName(a.command.Flags().Lookup("name").Value.String())
		if net.ParseIP(host) == nil {
			host = ""
		}
		return ". If the cluster runs without epmd, use --epmd none --listen " + net.JoinHostPort(host, "PORT") + " with the port of its nodes"
	}
	return ""
}

// hasFlag reports whether the running command has the named flag and lists it in its help.
func (a *App) hasFlag(name string) bool { return a.command != nil && showsFlag(a.command, name) }

func showsFlag(cmd *cobra.Command, name string) bool {
	f := cmd.Flags().Lookup(name)
	return f != nil && !f.Hidden
}

// withHint rewrites a log record about a failure the way Report does: the "reason" attribute keeps the cause,
// and the remedy moves to a "hint" attribute.
func (a *App) withHint(r slog.Record) slog.Record {
	edited := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	hint := ""
	r.Attrs(func(attr slog.Attr) bool {
		if attr.Key == "reason" && attr.Value.Kind() == slog.KindAny {
			err, _ := attr.Value.Any().(error)
			if _, ok := errors.AsType[advice.Adviser](err); ok {
				var cause string
				cause, hint = a.describe(err)
				attr.Value = slog.StringValue(cause)
			}
		}
		edited.AddAttrs(attr)
		return true
	})
	if hint == "" {
		return r
	}
	edited.AddAttrs(slog.String("hint", hint))
	return edited
}

// erlangFlags maps the flags of erl and iex to ours.
var erlangFlags = map[string]string{
	"sname": "name", "setcookie": "cookie", "proto_dist": "tls-optfile", "ssl_dist_optfile": "tls-optfile",
	"start_epmd": "epmd", "no_epmd": "epmd", "epmd_port": "epmd-port", "erl_epmd_port": "port",
}

// erlFlagError returns an error with a hint if args contain a flag in erl's style, such as -sname. Otherwise it returns
// nil.
func erlFlagError(cmd *cobra.Command, args []string) error {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	for i, arg := range args {
		typed, value, hasValue := strings.Cut(arg, "=")
		word := strings.TrimLeft(typed, "-")
		ours := cmp.Or(erlangFlags[word], word)
		if typed == word || typed == "--"+ours || !showsFlag(cmd, ours) {
			continue
		}
		if !hasValue && i+1 < len(args) {
			value = args[i+1]
		}
		hint := "--" + ours
		switch {
		case ours == "name":
			hint += " " + completeName(value, word == "sname")
		case ours == "cookie":
			hint += ", or hide the cookie from other users with --cookie-file or GONODE_COOKIE"
		case ours == "epmd" && word != ours:
			hint += " none"
		}
		return WithHint(Usagef("unknown flag: %s", typed), "use %s", hint)
	}
	return nil
}

// NameAdvice returns the remedy for a --name without a host.
func NameAdvice(name string) string {
	return fmt.Sprintf("use --name %s to join nodes with long names (erl -name) on this machine, or --name %s to join "+
		"nodes with short names (erl -sname)", completeName(name, false), completeName(name, true))
}

// completeName adds a host to a node name that has none. If short is true, it uses the short host name, as erl -sname
// does. Otherwise it uses 127.0.0.1.
func completeName(name string, short bool) string {
	if strings.Contains(name, "@") {
		return name
	}
	host := "127.0.0.1"
	if short {
		host = hostname.Short()
	}
	return cmp.Or(name, "NAME") + "@" + host
}
