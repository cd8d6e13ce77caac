package engine

import (
	"cmp"
	"errors"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"gonode/events"
	"gonode/strategy"
)

// OwnNameError is returned by Config.Connect when a node's real name differs from the name that its source
// lists. The engine then connects to the node under its real name, unless it is the local node.
type OwnNameError struct {
	Name string // the node's real name
	Err  error  // the error that revealed it
}

// Error implements error.
func (e *OwnNameError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *OwnNameError) Unwrap() error { return e.Err }

// ReplacedError is returned by Config.Connect when a node is unreachable under its real name, and a different node responds
// under the name that its source lists; see [Engine.ListedAs]. The engine then dials the listed name again.
type ReplacedError struct {
	Name string // the real name of the new node
}

// Error implements error.
func (e *ReplacedError) Error() string { return "it has been replaced by " + e.Name }

// AbsentError is returned by Config.Connect when the node's host responds but has no node with that name.
type AbsentError struct{ Err error }

// Error implements error.
func (e *AbsentError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *AbsentError) Unwrap() error { return e.Err }

// isAbsent reports whether t's name is a wrong guess: the host has no node with that name, but we are connected to
// another node on that host.
func (c *core) isAbsent(t *target) bool {
	if _, ok := errors.AsType[*AbsentError](t.lastErr); !ok {
		return false
	}
	isCertain := func(w Want) bool { return w.basename == "" }
	if !t.since.IsZero() || slices.ContainsFunc(t.wants, isCertain) { // the name is known to be right
		return false
	}
	return c.hosts[hostOf(t.name)] > 0
}

// mayBeVirtual reports whether t's host may be the virtual address of a service: t has never been up, and a source that
// finds hosts has found nothing else.
func (c *core) mayBeVirtual(t *target) bool {
	if !t.since.IsZero() {
		return false
	}
	return slices.ContainsFunc(t.wants, func(w Want) bool {
		s := c.sources[w.Source]
		findsHosts := t.byHost || w.basename != ""
		return findsHosts && s != nil && s.Nodes == 1
	})
}

func hostOf(name string) string {
	_, host, _ := strings.Cut(name, "@")
	return host
}

// knownAs implements Engine.KnownAs.
func (c *core) knownAs(listed string) string {
	t := c.targets[listed]
	if t == nil || len(t.wants) == 0 {
		return listed
	}
	isCertain := func(w Want) bool { return !strategy.IsPattern(w.basename) }
	if slices.ContainsFunc(t.wants, isCertain) || c.hasFoundBasenameOf(listed) {
		return listed
	}
	return cmp.Or(c.address(listed), hostOf(listed))
}

// hasFoundBasenameOf reports whether a listed node with the same basename has been connected.
func (c *core) hasFoundBasenameOf(name string) bool {
	prefix := strings.TrimSuffix(name, hostOf(name))
	for _, t := range c.targets {
		if !t.since.IsZero() && t.configured() && strings.HasPrefix(t.name, prefix) {
			return true
		}
	}
	return false
}

// accepts implements Engine.Accepts.
func (c *core) accepts(listed, own string) bool {
	t := c.targets[listed]
	if t == nil {
		return false
	}
	if isLoopback(own) && !isLoopback(listed) { // a loopback name is not unique across hosts
		return false
	}
	alive, _, _ := strings.Cut(own, "@")
	return slices.ContainsFunc(t.wants, func(w Want) bool {
		matches, _ := path.Match(w.basename, alive)
		return matches && w.Address != ""
	})
}

// mayBeAlias reports whether name may be a second name for a node that has both an IPv4 and an IPv6 address. That is the case
// if name has never been up, and a listed node has the same basename and an address of the other IP version.
func (c *core) mayBeAlias(name string) bool {
	alive, host, _ := strings.Cut(name, "@")
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	if t := c.targets[name]; t == nil || !t.since.IsZero() {
		return false
	}
	for _, t := range c.targets {
		otherAlive, otherHost, _ := strings.Cut(t.name, "@")
		if otherAlive != alive || len(t.wants) == 0 {
			continue
		}
		if other, err := netip.ParseAddr(otherHost); err == nil && other.Is4() != ip.Is4() {
			return true
		}
	}
	return false
}

func isLoopback(name string) bool {
	host := hostOf(name)
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback()
	}
	return host == "localhost"
}

// rename handles a node whose real name, e.Name, differs from the listed one. It moves t.wants to the target for e.Name.
func (c *core) rename(t *target, e *OwnNameError, now time.Time) {
	t.own = e.Name
	t.attempts = 0
	t.lastErr = nil
	c.record(t, events.Decision{Time: now, Kind: KindRenamed, Peer: e.Name, Reason: e.Error()})
	wants := t.wants
	t.wants = nil
	if e.Name == c.self {
		return
	}
	for _, w := range wants {
		c.move(w, c.get(e.Name, now), t.name)
	}
}

// replaced handles a ReplacedError.
func (c *core) replaced(t *target, err error, now time.Time) {
	for _, w := range t.wants {
		if w.Listed != "" {
			c.record(t, events.Decision{Time: now, Kind: KindUnwanted, Source: w.Source, Reason: err.Error()})
		}
	}
	c.backOff(t, now) // in case a source also lists the old name itself
	c.restore(t, now)
}

// listedAs implements Engine.ListedAs.
func (c *core) listedAs(name string) []string {
	t := c.targets[name]
	if t == nil {
		return nil
	}
	var names []string
	for _, w := range t.wants {
		if w.Listed != "" && !slices.Contains(names, w.Listed) {
			names = append(names, w.Listed)
		}
	}
	return names
}

// restore undoes rename after t has become unreachable, by moving t.wants back to the names that the sources list. The node
// may have a new name by now, or there may be several nodes at the listed address.
func (c *core) restore(t *target, now time.Time) {
	for _, w := range slices.Clone(t.wants) {
		if w.Listed == "" {
			continue
		}
		t.wants = slices.DeleteFunc(t.wants, func(other Want) bool { return other.Source == w.Source })
		listed := c.get(w.Listed, now)
		listed.own = ""
		listed.next = now
		c.move(w, listed, "")
	}
}

// move adds w to t.wants, unless w's source already lists t. The listed argument is the name under which the source lists
// the node, or "" if the source uses t.name.
func (c *core) move(w Want, t *target, listed string) {
	if t.isListedBy(w.Source) {
		return
	}
	t.wants = append(t.wants, w.under(listed))
	t.sortWants()
	t.unwantedSince = time.Time{}
	t.kept = ""
}

// under returns w with Listed set to the given name, and with the address at which to dial the node.
func (w Want) under(listed string) Want {
	address := cmp.Or(w.listedAddress, w.Address)
	w.Listed = listed
	if listed == "" {
		w.Address, w.listedAddress = address, ""
		return w
	}
	w.listedAddress = address
	if w.basename == "" {
		w.Address = "" // without an address, the next dial looks the node up by its real name, as other nodes do
	}
	return w
}

// ownName returns the real name of the node that a source lists under the given name.
func (c *core) ownName(name string) string {
	if t := c.targets[name]; t != nil && t.own != "" {
		return t.own
	}
	return name
}

// isReplaced reports whether t.name has been replaced by the node's real name, although a source still lists t.name.
func (c *core) isReplaced(t *target) bool {
	own := c.targets[t.own]
	return own != nil && slices.ContainsFunc(own.wants, func(w Want) bool { return w.Listed == t.name })
}
