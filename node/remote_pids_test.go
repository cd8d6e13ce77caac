package node

import (
	"encoding/binary"
	"fmt"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

// erlangPID returns what term_to_binary returns for a pid of n with the given ID.
func erlangPID(n *Node, id uint64) []byte {
	data := append([]byte{131, 88, 119, byte(len(n.Name()))}, n.Name()...)
	data = binary.BigEndian.AppendUint32(data, uint32(id%(1<<15)))
	data = binary.BigEndian.AppendUint32(data, uint32(id>>15))
	return binary.BigEndian.AppendUint32(data, n.Creation())
}

func TestPIDIsTheSameOnEveryRoute(t *testing.T) {
	n := start(t, "a@127.0.0.1", freeport.Get())
	local := &etf.Identity{Node: n.name, Creation: n.Creation(), Runtime: n.ergo.Creation()}
	// Spawned functions have IDs from 1<<46, or from 1<<27 for OTP 23.
	for _, id := range []uint64{1000, 1<<15 - 1, 1 << 15, 33000, 1<<27 | 5, 1<<32 | 5, 1<<46 | 5, 1<<47 - 1} {
		t.Run(fmt.Sprint(id), func(t *testing.T) {
			pid := n.ergo.PID()
			pid.ID = id
			stored := erlangPID(n, id)

			sent, err := (&etf.Encoder{Local: local}).AppendTerm([]byte{131}, pid)
			require.NoError(t, err)
			require.Equal(t, stored, sent, "sent on a connection")
			var received gen.PID
			require.NoError(t, (&etf.Decoder{Local: local}).Raw(stored[1:]).Unmarshal(&received))
			require.Equal(t, pid, received, "received on a connection")

			marshaled, err := etf.Marshal(pid)
			require.NoError(t, err)
			require.Equal(t, stored, marshaled, "Marshal")
			var loaded gen.PID
			require.NoError(t, etf.Unmarshal(stored, &loaded))
			require.Equal(t, pid, loaded, "Unmarshal")
		})
	}
}

// Another Go program that gets a pid as a Go value, such as with encoding/gob, sends the two halves of its ID.
func TestPIDThatAnotherProgramHasStoredKeepsItsID(t *testing.T) {
	n := start(t, "a@127.0.0.1", freeport.Get())
	local := &etf.Identity{Node: n.name, Creation: n.Creation(), Runtime: n.ergo.Creation()}
	for _, id := range []uint64{1000, 1 << 15, 33000, 1<<27 | 5, 1<<46 | 33000} {
		sent := erlangPID(n, 0)
		binary.BigEndian.PutUint32(sent[len(sent)-12:], uint32(id))
		binary.BigEndian.PutUint32(sent[len(sent)-8:], uint32(id>>32))
		var received gen.PID
		require.NoError(t, (&etf.Decoder{Local: local}).Raw(sent[1:]).Unmarshal(&received))
		require.Equal(t, id, received.ID)
	}
}

func TestLargePIDOfEarlierRunStaysDead(t *testing.T) {
	port := freeport.Get()
	first := start(t, "a@127.0.0.1", port)
	stored := erlangPID(first, 33000)
	require.NoError(t, shutdown(first))
	n := start(t, "a@127.0.0.1", port)
	local := &etf.Identity{Node: n.name, Creation: n.Creation(), Runtime: n.ergo.Creation()}

	var loaded gen.PID
	require.NoError(t, etf.Unmarshal(stored, &loaded))
	var received gen.PID
	require.NoError(t, (&etf.Decoder{Local: local}).Raw(stored[1:]).Unmarshal(&received))
	for _, pid := range []gen.PID{loaded, received} {
		require.NotEqual(t, n.Creation(), uint32(pid.Creation))
		marshaled, err := etf.Marshal(pid)
		require.NoError(t, err)
		require.Equal(t, stored, marshaled)
		sent, err := (&etf.Encoder{Local: local}).AppendTerm([]byte{131}, pid)
		require.NoError(t, err)
		require.Equal(t, stored, sent)
	}
}

// Ergo numbers the processes of each run in the same way, and these runs start within a second of each other.
func TestStoredIdentifiersBelongToOneRun(t *testing.T) {
	type identifiers struct {
		PID gen.PID
		Ref gen.Ref
	}
	for _, mode := range []epmd.Mode{epmd.Embedded, epmd.None} {
		t.Run(mode.String(), func(t *testing.T) {
			port := freeport.Get()
			var earlier []identifiers
			for range 3 {
				n := start(t, "a@127.0.0.1", port, func(cfg *Config) { cfg.EPMD = mode })
				box, err := n.Mailbox("")
				require.NoError(t, err)
				data, err := etf.Marshal(identifiers{PID: box.PID(), Ref: n.Runtime().MakeRef()})
				require.NoError(t, err)
				var stored identifiers
				require.NoError(t, etf.Unmarshal(data, &stored))

				for _, old := range earlier {
					require.NotEqual(t, old.Ref, stored.Ref)
					_ = box.Send(t.Context(), old.PID, gen.Atom("stale")) // it only matters that nothing arrives
				}
				require.NoError(t, box.Send(t.Context(), stored.PID, gen.Atom("current")))
				require.Equal(t, gen.Atom("current"), nextMessage(t, box).Body)

				earlier = append(earlier, stored)
				require.NoError(t, shutdown(n))
			}
		})
	}
}
