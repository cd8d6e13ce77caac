package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/discovery"
	"gonode/epmd"
	"gonode/strategy"
)

func TestCheckOfAliasGetsConfirmedIP(t *testing.T) {
	s := newScript()
	c, now := s.core, s.epoch
	s.publish("list", strategy.Set{Nodes: nodesOf([]string{"shop@web"})}, now)
	c.tick(now)
	c.cameUp("shop@job", discovery.ViaDiscovery, false, now)
	c.dialed("shop@web", &OwnNameError{Name: "shop@job", IP: "192.0.2.2", Err: errDown}, now)

	require.Equal(t, []string{"shop@web"}, c.tick(now.Add(time.Second)).dial)
	d := c.factsOf(c.targets["shop@web"])
	require.Equal(t, "shop@job", d.OwnName)
	require.Equal(t, "192.0.2.2", d.ConfirmedIP)
}

func TestDialRecordsTheAddressThatItHasSampled(t *testing.T) {
	s := newScript()
	listAt := func(address string) {
		s.publish("srv", strategy.Set{Nodes: []strategy.Node{{Name: "a@one", Address: address, Basename: "*"}}}, s.epoch)
	}
	facts := func() *Dial { return s.core.factsOf(s.core.targets["a@one"]) }
	listAt("one:9100")
	facts().recordSample()

	d := facts()
	require.True(t, d.MaySample, "the first dial has taken no sample")
	d.HasSampled = true
	listAt("one:9200")
	d.recordSample()

	d = facts()
	require.True(t, d.MaySample, "the address has changed during the last dial")
	d.HasSampled = true
	d.recordSample()
	require.False(t, facts().MaySample)
}

// Otherwise, Diagnose would wait for an address that the node has left, or probe a host that isn't the only one.
func TestDiagnosisGetsCurrentFacts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := func(name, address string) strategy.Node {
			return strategy.Node{Name: name, Address: address, Basename: "*"}
		}
		source, diagnoses := make(manualStrategy), make(chan *Dial, 1)
		e := New(Config{
			Self:    "self@h",
			Sources: strategy.Sources(source),
			Connect: func(ctx context.Context, d *Dial) error {
				if d.Address != "one:9100" {
					<-ctx.Done()
					return errDown
				}
				source <- strategy.Set{Nodes: []strategy.Node{at("a@one", "one:9200"), at("a@two", "two:9100")}}
				time.Sleep(time.Second)
				return errDown
			},
			Diagnose: func(ctx context.Context, d *Dial, failure error) error {
				select {
				case diagnoses <- d:
				case <-ctx.Done():
				}
				return failure
			},
		})
		go e.Run(t.Context()) // exits when the test ends
		source <- strategy.Set{Nodes: []strategy.Node{at("a@one", "one:9100")}}
		d := <-diagnoses
		require.Equal(t, "one:9200", d.Address)
		require.False(t, d.MaySample)
	})
}

// A handshake under an alias would interfere with the connection that has come up during the look.
func TestDialAfterLookGetsCurrentFacts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const listed = "shop@web.test"
		source := strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
			return strategy.Send(ctx, out, strategy.Set{Nodes: []strategy.Node{{Name: listed, Address: "web.test:9100", Basename: "*"}}})
		})
		dials := make(chan *Dial)
		var e *Engine
		e = New(Config{
			Self:    "self@h",
			Sources: []strategy.Source{{Name: "srv", Strategy: source, Form: true}},
			Connect: func(ctx context.Context, d *Dial) error {
				select {
				case dials <- d:
				case <-ctx.Done():
				}
				return &epmd.Error{Reason: epmd.ReasonNotFound}
			},
			Look: func(context.Context, string, string, epmd.Reason) string {
				e.Up("shop@job.test", discovery.ViaPeer, false)
				return ""
			},
		})
		go e.Run(t.Context()) // exits when the test ends
		require.False(t, (<-dials).MayBeAlias)
		require.True(t, (<-dials).MayBeAlias)
	})
}
