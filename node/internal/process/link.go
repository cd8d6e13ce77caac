package process

import (
	"context"
	"errors"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/node/internal/peers"
)

// link is a link between a local process and a process on any node (see "Link Protocol" in the distribution protocol
// guide). After Unlink, it is kept in an inactive state until the other node has acknowledged the UNLINK_ID signal.
type link struct {
	owner        *Relations
	conn         *peers.Conn
	dependents   *peers.Dependents // conn.Ours or conn.Theirs, whichever holds the link
	ref          gen.Ref           // the link's key in dependents
	local, other gen.PID
	unlink       uint64 // ID of our UNLINK_ID signal; 0 while the link is active
}

// Link links a local process to another process. If the other process doesn't exist, or the connection closes, the
// local process receives an exit signal. If the send queue is full, Link blocks until there is room or ctx is done. It
// returns gen.ErrProcessUnknown if the local process has exited.
func (rs *Relations) Link(ctx context.Context, c *peers.Conn, local, other gen.PID) error {
	isNew, err := rs.newLink(c, &c.Ours, local, other)
	switch {
	case err != nil:
		rs.table.Exit(Exit{From: other, To: local, Reason: NoConnection, Linked: true})
		return nil
	case !rs.table.Exists(local):
		return gen.ErrProcessUnknown
	case !isNew:
		return nil
	}
	err = c.Send(ctx, &dist.Signal{Kind: dist.KindLink, From: local, To: other})
	if err == nil {
		return nil
	}
	removed := rs.removeLink(local, other, 0)
	if !errors.Is(err, gen.ErrNoConnection) {
		return err
	}
	if removed { // before link.Lost could do that, so we have to send the exit signal
		rs.table.Exit(Exit{From: other, To: local, Reason: NoConnection, Linked: true})
	}
	return nil
}

// Unlink removes a link. Once it returns, the link causes no further exit signal.
func (rs *Relations) Unlink(c *peers.Conn, local, other gen.PID) error {
	id := rs.unlinks.Add(1)
	if !rs.beginUnlink(local, other, id) {
		return nil
	}
	err := c.Post(&dist.Signal{Kind: dist.KindUnlinkID, From: local, To: other, ID: id})
	// Normally, UNLINK_ID_ACK removes the link. Remove it now if no acknowledgment will arrive.
	if err != nil || !c.Flags().Has(dist.FlagUnlinkID) {
		rs.removeLink(local, other, id)
	}
	if errors.Is(err, dist.ErrStale) || errors.Is(err, gen.ErrNoConnection) {
		return nil // the other process is gone, so the link no longer exists
	}
	return err
}

// handleLink handles a LINK signal. If the process does not exist, it responds with an exit signal.
func (rs *Relations) handleLink(c *peers.Conn, sig *dist.Signal) {
	exit := dist.Signal{Kind: dist.KindExit, From: sig.To, To: sig.From, Message: gen.Atom("noproc")}
	if !rs.table.Exists(sig.To) || rs.table.Drainer.isHidden(c, sig.To) {
		rs.table.post(c, &exit)
		return
	}
	if _, err := rs.newLink(c, &c.Theirs, sig.To, sig.From); err != nil {
		rs.table.Counters.Refused.Add(1)
		exit.Message = SystemLimit
		rs.table.post(c, &exit)
	}
}

// newLink creates a link and adds it to dependents, unless the processes are already linked. isNew reports whether the
// link was created or reactivated, in which case Link has to send a LINK signal.
func (rs *Relations) newLink(c *peers.Conn, dependents *peers.Dependents, local, other gen.PID) (isNew bool, err error) {
	ours := dependents == &c.Ours
	rs.addRelation(local, func(r *processRelations) {
		l := r.links[other]
		switch {
		case l == nil:
			l = &link{owner: rs, conn: c, dependents: dependents, ref: rs.table.MakeRef(), local: local, other: other}
			if err = dependents.Add(l.ref, l); err == nil {
				r.addLink(l)
				isNew = true
			}
		case ours && l.unlink != 0: // unlinked, but not yet acknowledged
			l.unlink = 0
			isNew = true
		}
	})
	return isNew, err
}

// beginUnlink makes a link inactive. It reports whether an UNLINK_ID signal with this id must be sent.
func (rs *Relations) beginUnlink(local, other gen.PID, id uint64) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	l := rs.link(local, other)
	if l == nil || l.unlink != 0 {
		return false
	}
	l.unlink = id
	return true
}

// removeLink removes a link and reports whether it did. It does so only if unlink matches the link's state: 0 for an active
// link, or the ID of the UNLINK_ID signal for an inactive one.
func (rs *Relations) removeLink(local, other gen.PID, unlink uint64) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	l := rs.link(local, other)
	if l == nil || l.unlink != unlink {
		return false
	}
	l.dependents.Take(l.ref)
	delete(rs.processes[local].links, other)
	return true
}

// link returns the link between two processes, or nil. The caller must hold rs.mu.
func (rs *Relations) link(local, other gen.PID) *link {
	if r := rs.processes[local]; r != nil {
		return r.links[other]
	}
	return nil
}

// Lost implements peers.Dependent. It removes the link and, if it was active, sends an exit signal to the local
// process.
func (l *link) Lost(error) {
	if l.owner.removeLink(l.local, l.other, 0) {
		l.owner.table.Exit(Exit{From: l.other, To: l.local, Reason: NoConnection, Linked: true})
		return
	}
	l.owner.mu.Lock()
	defer l.owner.mu.Unlock()
	if r := l.owner.processes[l.local]; r != nil && r.links[l.other] == l { // inactive
		delete(r.links, l.other)
	}
}
