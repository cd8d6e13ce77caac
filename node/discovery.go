package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/events"
	"gonode/internal/util/advice"
	"gonode/node/internal/peers"
	"gonode/strategy"
	"gonode/strategy/engine"
	"gonode/strategy/form"
)

// startEngine starts the discovery engine, which connects to the nodes that the topologies list.
func (n *Node) startEngine() {
	cfg := engine.Config{
		Self:       n.cfg.Name,
		Sources:    n.cfg.Topologies,
		Connect:    n.connectListed,
		Disconnect: n.prune,
		Ask:        n.ask,
		Prune:      n.cfg.Prune,
		MinMembers: n.cfg.MinMembers,
		Observer:   n.publishDecision,
		Logger:     n.log,
		Repeats:    n.peers.Repeats,
	}
	if n.cfg.MeshInterval > 0 {
		cfg.Mesh = n.mesh
	}
	n.engine = engine.New(cfg)
	var ctx context.Context
	ctx, n.stopEngine = context.WithCancel(strategy.WithLocal(n.ctx, strategy.Local{
		Name:   n.cfg.Name,
		Hidden: n.cfg.Flags&dist.FlagPublished == 0,
		Cookie: func() (string, error) { return n.cfg.Cookie, nil },
	}))
	n.tasks.Go(func() { n.engine.Run(ctx) }) // exits when stopEngine is called
}

// connectListed connects to a node that a strategy has found. If the node turns out to have a different name,
// connectListed connects to it under that name, as any other node would, and returns an *engine.OwnNameError.
func (n *Node) connectListed(ctx context.Context, name string) error {
	if own := n.engine.OwnName(name); own != name {
		return n.checkAlias(ctx, name, own)
	}
	err := n.connectUnlessAlias(ctx, name)
	if err == nil {
		return nil
	}
	if explained := n.checkReplaced(ctx, name, err); explained != nil {
		return explained
	}
	if errors.Is(err, errSelf) && n.mayBeListedAs(name) {
		return &engine.OwnNameError{Name: n.cfg.Name, Err: err}
	}
	if nameErr := n.checkLoopbackName(name, err); nameErr != nil {
		return nameErr
	}
	if errors.Is(err, epmd.ErrNotFound) {
		return &engine.AbsentError{Err: err}
	}
	e, ok := errors.AsType[*handshake.Error](err)
	if !ok || e.Other == "" { // the node hasn't revealed another name
		return err
	}
	n.checkVirtualAddress(ctx, name, e.Other)
	if n.engine.Accepts(name, e.Other) { // the engine will retry with that name, at the same address
		return &engine.OwnNameError{Name: e.Other, Err: err}
	}
	if !e.Same {
		return err
	}
	_, failed := n.peers.Connect(ctx, gen.Atom(e.Other), false)
	if failed != nil {
		return n.explainOwnName(ctx, name, e.Other, err, failed)
	}
	return &engine.OwnNameError{Name: e.Other, Err: err}
}

// checkAlias checks whether a listed name still leads to the connected node own; see engine.Engine.OwnName.
func (n *Node) checkAlias(ctx context.Context, listed, own string) error {
	unchanged := &engine.OwnNameError{Name: own, Err: wrongName(listed, own)}
	if n.connectedAt(ctx, listed) == own {
		return unchanged
	}
	other, err := n.identify(ctx, listed)
	switch {
	case other == own:
		return unchanged
	case other != "":
		return &engine.ReplacedError{Name: other}
	case errors.Is(err, handshake.ErrAlive): // the node is connected to us, and reveals no more than that
		return unchanged
	}
	return err
}

// connectedAt returns the name of the node that is connected at the address of the listed name, or "". An inbound connection
// comes from another port, so its host and the basename of its node must match instead.
func (n *Node) connectedAt(ctx context.Context, listed string) string {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.SetupTime)
	defer cancel()
	address, _, err := n.resolve(ctx, listed, "")
	if err != nil {
		return ""
	}
	host, port, _ := net.SplitHostPort(address)
	ips, _, _ := n.cfg.hosts.Lookup(ctx, host) // without addresses, no connection matches
	alive, _, _ := strings.Cut(listed, "@")
	for _, c := range n.peers.Conns() {
		peerIP, peerPort, _ := net.SplitHostPort(c.RemoteAddr().String())
		isSameNode := peerPort == port
		if c.Inbound {
			isSameNode = strings.HasPrefix(string(c.Name), alive+"@")
		}
		if isSameNode && slices.Contains(ips, peerIP) {
			return string(c.Name)
		}
	}
	return ""
}

// mayBeListedAs reports whether a listed name that leads to this node is a harmless alias, and not a wrong address.
func (n *Node) mayBeListedAs(name string) bool {
	alive, _, _ := strings.Cut(name, "@")
	return strings.HasPrefix(n.cfg.Name, alive+"@") || n.engine.IsGuess(name)
}

// checkReplaced is called with the error from dialing a node. If sources list the node under other names, it checks who
// responds under those, because a new container often gets the old one's address, but another host name. It returns an
// *engine.ReplacedError, a more useful error than failed, or nil.
func (n *Node) checkReplaced(ctx context.Context, name string, failed error) error {
	var explained error
	for _, listed := range n.engine.ListedAs(name) {
		own, err := n.identify(ctx, listed)
		if own == name {
			return nil
		}
		if own != "" {
			return &engine.ReplacedError{Name: own}
		}
		if e, ok := errors.AsType[*net.DNSError](failed); ok && e.IsNotFound { // don't advise adding a dead name to DNS
			explained = fmt.Errorf("its host name no longer resolves, and no node responds at its listed address: %w", err)
		}
	}
	return explained
}

// checkLoopbackName returns an error if a node on another host announces itself with a loopback address in its name. It
// applies only to nodes that have never been connected. err is the result of dialing the node.
func (n *Node) checkLoopbackName(name string, err error) error {
	e, ok := errors.AsType[*epmd.Error](err)
	if !ok || n.peers.LastIP(gen.Atom(name)) != "" {
		return nil
	}
	if e.Reason != epmd.ReasonNotFound && e.Reason != epmd.ReasonNoServer {
		return nil
	}
	alive, host, _ := strings.Cut(name, "@")
	isLoopback := host == "localhost" || net.ParseIP(host).IsLoopback()
	if !isLoopback || !slices.ContainsFunc(n.engine.Explain(name).Wants, engine.Want.IsAnnounced) {
		return nil
	}
	return advice.Add(
		dist.NameError(name+" has announced itself, but is not registered on this host, and other hosts can't use a name with a loopback address"),
		"rename that node to "+alive+"@HOST, where HOST is its address in the network; in a Mix release, set RELEASE_NODE",
	)
}

// explainOwnName returns the error for a node that discovery listed under the wrong name, and that can't be reached
// under its real name either. misnamed is the error from dialing the listed name, and failed is the error from dialing
// the real one, own.
func (n *Node) explainOwnName(ctx context.Context, listed, own string, misnamed, failed error) error {
	e, ok := errors.AsType[*ConnectError](failed)
	if !ok || e.Stage == StageHandshake { // the real name was reachable, so that error is more useful
		return failed
	}
	_, host, _ := strings.Cut(own, "@")
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	if _, _, err := n.cfg.hosts.Lookup(ctx, host); err != nil {
		return advice.Add(
			fmt.Errorf("%w: %s identifies itself as %s, and the host name %s does not resolve here", handshake.ErrName, listed, own, host),
			"change that node's full name to "+listed+" (RELEASE_NODE in a Mix release), or give its container a host name that resolves",
		)
	}
	if e.Stage == StageName {
		return failed
	}
	return fmt.Errorf("%w; it can't be reached by that name: %w", misnamed, failed)
}

// connectUnlessAlias connects to a listed node. If the listed name turns out to be an alias, the error is a
// *handshake.Error that holds the node's real name.
//
// An Erlang node accepts only one connection from each node, and rejects a second one before revealing its own name. A
// connected node that is listed under another name therefore has to be probed for its name. If an alias is likely, the probe
// comes first, since two simultaneous handshakes interfere with each other. Otherwise, the node is probed only after a
// handshake has failed in a way that suggests a rejected second connection.
func (n *Node) connectUnlessAlias(ctx context.Context, name string) error {
	if n.engine.MayBeAlias(name) {
		if err := n.probeName(ctx, name); err != nil {
			return err
		}
	}
	_, err := n.peers.Connect(ctx, gen.Atom(name), false)
	if mayBeSecondConnection(err) {
		if probed := n.probeName(ctx, name); errors.Is(probed, handshake.ErrName) {
			return probed
		}
	}
	return err
}

// mayBeSecondConnection reports whether a handshake failed as it does if the peer is already connected under another name.
func mayBeSecondConnection(err error) bool {
	e, ok := errors.AsType[*handshake.Error](err)
	if !ok || e.Other != "" {
		return false
	}
	return e.Step == handshake.StepReceiveChallenge || e.Kind == handshake.ErrNok || e.Kind == handshake.ErrAlive
}

// probeName returns an error if a listed node is unreachable or has a different name. Other problems are left for the real
// handshake to report.
func (n *Node) probeName(ctx context.Context, listed string) error {
	own, err := n.askName(ctx, listed)
	e, ok := errors.AsType[*handshake.Error](err)
	if !ok {
		return err
	}
	if e.Kind == handshake.ErrNotAllowed { // the node accepts no probes
		if other := n.connectedAt(ctx, listed); other != "" && other != listed {
			return wrongName(listed, other)
		}
	}
	if e.Kind == handshake.ErrTimeout { // the real handshake would only time out again
		e.Peer = listed
		return err
	}
	if own == "" || own == listed {
		return nil
	}
	e.Peer, e.Hint = listed, "" // both fields were based on the hostless name that askName uses
	return err
}

// wrongName returns the error that a handshake with a listed node would return if the node's real name is own.
func wrongName(listed, own string) *handshake.Error {
	alive, _, _ := strings.Cut(listed, "@")
	return &handshake.Error{
		Peer: listed, Step: handshake.StepReceiveChallenge, Kind: handshake.ErrName,
		Err: errors.New("the node identifies itself as " + own), Other: own, Same: strings.HasPrefix(own, alive+"@"),
	}
}

// askName starts a handshake with a listed node, and aborts it as soon as the node has sent its name. It returns that name,
// or "", and the error that ended the attempt. It introduces itself under a different name, so that the peer doesn't treat
// the probe as a second connection.
func (n *Node) askName(ctx context.Context, listed string) (own string, err error) {
	// Use the same name in every attempt, because each new name would leak an atom on the peer.
	self := fmt.Sprintf("probe-%08x-%s", crc32.ChecksumIEEE([]byte(listed)), n.cfg.Name)
	return n.askNameAs(ctx, listed, gen.Atom(self))
}

// identify is like askName, but falls back to this node's real name if the peer accepts only certain names.
func (n *Node) identify(ctx context.Context, listed string) (own string, err error) {
	own, err = n.askName(ctx, listed)
	if errors.Is(err, handshake.ErrNotAllowed) {
		return n.askNameAs(ctx, listed, n.name)
	}
	return own, err
}

// probeNameKey is the context key for the name under which a probe introduces itself.
type probeNameKey struct{}

// nameFor returns the name under which this node introduces itself in a dial with the given context.
func (n *Node) nameFor(ctx context.Context) gen.Atom {
	name, _ := ctx.Value(probeNameKey{}).(gen.Atom)
	return cmp.Or(name, n.name)
}

// askNameAs implements askName, with self as the name of this node.
func (n *Node) askNameAs(ctx context.Context, listed string, self gen.Atom) (own string, err error) {
	ctx = context.WithValue(ctx, probeNameKey{}, self) // for checkNameKind, which may replace the handshake below
	// Leave the host out of the expected name, so that the handshake fails as soon as the peer sends its real name.
	alive, _, _ := strings.Cut(listed, "@")
	i := handshake.Initiator{
		Self: dist.Hello{Name: n.nameFor(ctx), Flags: n.cfg.Flags, Creation: n.creation},
		Peer: gen.Atom(alive), Cookie: n.cfg.Cookie, StepTimeout: n.cfg.SetupTime,
	}
	err = n.dial(ctx, gen.Atom(listed), func(nc net.Conn) error {
		_, err := i.Handshake(ctx, nc)
		return err
	})
	if e, ok := errors.AsType[*handshake.Error](err); ok {
		return e.Other, err
	}
	return "", err
}

// ask sends a cluster formation request to an Erlang node. It also adopts that node's tick time, because the node would
// close the connection if our ticks arrived less often than it expects.
func (n *Node) ask(ctx context.Context, q form.Request) (form.Answer, error) {
	answer, err := form.Asker{RPC: n.formRPC, Self: n.cfg.Name}.Ask(ctx, q)
	if conn := n.peers.Conn(gen.Atom(q.From)); conn != nil && answer.View.TickTime > 0 {
		conn.SetTickTime(answer.View.TickTime)
		n.tickTime.Store(int64(answer.View.TickTime))
	}
	return answer, err
}

// formRPC implements form.Asker.RPC.
func (n *Node) formRPC(ctx context.Context, node, module, function string, result any, args ...any) error {
	err := n.RPC(NoConnect(ctx), node, module, function, result, args...)
	if errors.Is(err, ErrUndef) || errors.Is(err, dist.ErrUnsupported) {
		return fmt.Errorf("%w: %w", form.ErrNotErlang, err)
	}
	return err
}

// prune closes a connection that discovery made. The connection may have changed since the engine decided to prune it,
// so prune returns false, and leaves the connection open, if it is now inbound or used by the application, or if the peer
// is calling the application.
func (n *Node) prune(ctx context.Context, name string) bool {
	c := n.peers.Conn(gen.Atom(name))
	switch {
	case c == nil:
		return true
	case c.Inbound, c.Claimed():
		return false
	case n.processes.Serves(c):
		n.engine.Serving(name)
		return false
	}
	c.Close(dist.ErrDisconnect)
	select {
	case <-c.Gone():
	case <-ctx.Done():
	}
	return true
}

// publishDecision publishes a discovery decision as an event. It skips connects and disconnects, which are already
// published as nodeup and nodedown.
func (n *Node) publishDecision(d events.Decision) {
	switch d.Kind {
	case engine.KindConnected, engine.KindLost:
	case engine.KindTroubled:
		n.hub.Publish(events.StrategyFailed{Source: d.Source, Reason: d.Reason, Time: d.Time})
	case engine.KindRecovered:
		n.hub.Publish(events.StrategyRecovered{Source: d.Source, Time: d.Time})
	default:
		n.hub.Publish(d)
	}
}

// waitForCluster waits for the cluster to form, as configured by Config.Wait. It fails only if ctx is done.
// If Config.Wait elapses, the node starts anyway and keeps looking for its peers.
func (n *Node) waitForCluster(ctx context.Context) error {
	if n.cfg.Wait == 0 {
		return nil
	}
	waiting := ctx
	if n.cfg.Wait > 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, n.cfg.Wait)
		defer cancel()
	}
	err := n.engine.WaitMembers(waiting, n.cfg.MinMembers)
	if err != nil && ctx.Err() == nil && waiting.Err() != nil {
		level := slog.LevelWarn
		if n.cfg.MinMembers > 0 { // the engine warns if there are too few members for longer than a restart takes
			level = slog.LevelInfo
		}
		n.log.Log(ctx, level, "cluster is still incomplete; starting anyway", "error", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", n.cfg.Name, err)
	}
	return nil
}

// Discovery reports on, and reconfigures, how a node finds and connects to other nodes. A source is either a
// topology or "mesh", which stands for the nodes that other cluster members are connected to.
type Discovery interface {
	// Explain reports why the named node is or is not connected.
	Explain(name string) engine.Explanation

	// WaitMembers waits until count other visible nodes are connected. If count is zero, it waits for the
	// initial discovery to complete: every topology has returned a result or failed, and every discovered
	// node has been tried once. If ctx is done first, the error lists the missing nodes and topologies.
	WaitMembers(ctx context.Context, count int) error

	// Ready is a non-blocking form of WaitMembers with Config.MinMembers as the count. It returns nil if the
	// condition is met, and otherwise an error that lists what is missing.
	Ready() error

	// Status returns the status of every node that a source lists, sorted by name.
	Status() []engine.Status

	// Sources returns the status of every source, sorted by name.
	Sources() []engine.SourceStatus

	// Reconfigure replaces Config.Topologies, Config.Prune and Config.MinMembers. A topology with the same name and the
	// same strategy value as before keeps running without interruption, provided that the value is comparable. A
	// [strategy.Func] is not comparable, so it is restarted.
	Reconfigure(topologies []strategy.Source, prune engine.Prune, minMembers int) error
}

// Discovery returns the node's discovery interface, which reports which nodes were found and why they are or
// are not connected.
func (n *Node) Discovery() Discovery { return n.engine }

// mesh is a strategy.Strategy that finds the other members of the cluster through connected peers. On BEAM nodes, the
// global module builds the full mesh, but it ignores nodes like this one that don't take part in its protocol. This
// strategy therefore calls nodes() on each newly connected peer, and after that on one peer per interval. It also uses the
// node list that a peer's global_name_server sends on connecting.
type mesh struct {
	node    *Node
	updates chan struct{} // signals that the result of mesh.nodes may have changed
}

func newMesh(n *Node) *mesh { return &mesh{node: n, updates: make(chan struct{}, 1)} }

// learn records a peer's node list.
func (m *mesh) learn(peer *peers.Conn, members []gen.Atom) {
	peer.Members.Store(&members)
	m.changed()
}

func (m *mesh) changed() {
	select {
	case m.updates <- struct{}{}:
	default:
	}
}

func (m *mesh) Run(ctx context.Context, out chan<- strategy.Set) error {
	var tasks sync.WaitGroup // all exit when ctx is done
	defer tasks.Wait()
	ask := func(peer string) { tasks.Go(func() { m.ask(ctx, peer) }) }
	tasks.Go(func() {
		for ev := range m.node.hub.Subscribe(ctx).All() {
			switch ev := ev.(type) {
			case events.NodeUp:
				if !ev.Hidden {
					ask(ev.Node)
				}
			case events.NodeDown:
				m.changed()
			}
		}
	})
	ticker := time.NewTicker(m.node.cfg.MeshInterval)
	defer ticker.Stop()
	turn := 0
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
			visible := slices.DeleteFunc(m.node.Nodes(), func(p Peer) bool { return p.Hidden })
			if len(visible) > 0 {
				ask(visible[turn%len(visible)].Name)
				turn++
			}
		case <-m.updates:
			if err := strategy.Send(ctx, out, strategy.Set{Nodes: m.nodes()}); err != nil {
				return err
			}
		}
	}
}

// ask calls nodes() on a peer and records the result.
func (m *mesh) ask(ctx context.Context, peer string) {
	ctx, cancel := context.WithTimeout(ctx, m.node.cfg.SetupTime)
	defer cancel()
	var members []gen.Atom
	if err := m.node.RPC(NoConnect(ctx), peer, "erlang", "nodes", &members); err != nil {
		m.node.log.Debug("nodes() call failed", "peer", peer, "error", err)
		return
	}
	if c := m.node.peers.Conn(gen.Atom(peer)); c != nil {
		m.learn(c, members)
	}
}

// nodes returns the connected peers and the nodes in their node lists, except this node.
func (m *mesh) nodes() []strategy.Node {
	origins := map[gen.Atom]string{}
	conns := m.node.peers.Conns()
	slices.SortFunc(conns, func(a, b *peers.Conn) int { return cmp.Compare(a.Name, b.Name) })
	conns = slices.DeleteFunc(conns, func(c *peers.Conn) bool {
		// Skip peers that haven't reported a node list yet, and connections that are closing.
		return c.Members.Load() == nil || m.node.peers.Conn(c.Name) != c
	})
	for _, c := range conns {
		for _, name := range *c.Members.Load() {
			origins[name] = "nodes() of " + string(c.Name)
		}
	}
	for _, c := range conns {
		origins[c.Name] = "connected"
	}
	delete(origins, m.node.name)
	var nodes []strategy.Node
	for name, origin := range origins {
		nodes = append(nodes, strategy.Node{Name: string(name), Origin: origin})
	}
	return nodes
}
