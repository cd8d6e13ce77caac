package global

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// fakeCluster imitates global on Go nodes, along with this package's Erlang programs. The integration tests use real Erlang
// nodes.
type fakeCluster struct {
	mu      sync.Mutex
	members []*fakeMember
	onLock  func() // may be nil
	locks   int    // how often the cluster's lock has been taken
}

type fakeMember struct {
	cluster *fakeCluster
	node    *node.Node
	names   map[etf.Key]gen.PID
}

// connect adds a member that is connected to n.
func (c *fakeCluster) connect(t *testing.T, n *node.Node) (*fakeMember, *nodetest.Peer) {
	t.Helper()
	peer := nodetest.NewPeer(t, n)
	synctest.Wait()
	return c.add(t, peer.Node), peer
}

func (c *fakeCluster) add(t *testing.T, n *node.Node) *fakeMember {
	t.Helper()
	m := &fakeMember{cluster: c, node: n, names: make(map[etf.Key]gen.PID)}
	require.NoError(t, n.Export("global", "whereis_name", m.whereis))
	require.NoError(t, n.Export("erl_eval", "expr", m.evaluate))
	_, err := n.Mailbox("global_name_server")
	require.NoError(t, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = append(c.members, m)
	return m
}

func (c *fakeCluster) lockCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.locks
}

// register gives a name to a process on all members. Each member drops the name when its own monitor fires.
func (c *fakeCluster) register(name any, pid gen.PID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := etf.KeyOf(name)
	for _, m := range c.members {
		m.names[key] = pid
		box, err := m.node.Mailbox("")
		if err != nil {
			continue
		}
		go func() { // exits when the monitor fires or the member stops
			defer box.Close()
			if _, err := box.Monitor(context.Background(), pid); err == nil {
				_, _ = box.Receive(context.Background())
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if m.names[key] == pid {
				delete(m.names, key)
			}
		}()
	}
}

// set changes a name on all members without monitoring the process. The zero pid unregisters the name.
func (c *fakeCluster) set(name any, pid gen.PID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		m.names[etf.KeyOf(name)] = pid
		if pid == (gen.PID{}) {
			delete(m.names, etf.KeyOf(name))
		}
	}
}

func (m *fakeMember) nameCount() int {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	return len(m.names)
}

func (m *fakeMember) whereis(name any) any {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if pid, ok := m.names[etf.KeyOf(name)]; ok {
		return pid
	}
	return gen.Atom("undefined")
}

// evaluate imitates erl_eval:expr/5. It recognizes the programs by their inputs.
func (m *fakeMember) evaluate(_ any, bindings []etf.Tuple, _, _, _ any) (map[gen.Atom]any, error) {
	var inputs map[string][]any
	if err := etf.Convert(bindings[0][1].(etf.List)[0].(etf.Tuple)[1], &inputs); err != nil {
		return nil, err
	}
	var results, nodes etf.List
	m.cluster.mu.Lock()
	for _, other := range m.cluster.members {
		nodes = append(nodes, gen.Atom(other.node.Name()))
	}
	if inputs["Claims"] != nil {
		m.cluster.locks++
		if m.cluster.onLock != nil {
			m.cluster.onLock()
		}
	}
	m.cluster.mu.Unlock()

	for _, name := range inputs["Names"] {
		results = append(results, m.whereis(name))
	}
	if results != nil {
		return map[gen.Atom]any{"owners": results, "nodes": nodes}, nil
	}
	for _, claim := range inputs["Claims"] {
		name, pid := claim.(etf.Tuple)[0], claim.(etf.Tuple)[1].(gen.PID)
		owner, taken := m.whereis(name).(gen.PID)
		granted := !taken || owner == pid || owner == claim.(etf.Tuple)[2]
		if granted {
			m.cluster.register(name, pid)
		}
		results = append(results, granted)
	}
	return map[gen.Atom]any{"granted": results, "nodes": nodes}, nil
}
