package dns

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/dns/dnsmessage"

	"gonode/internal/cluster/polls"
	"gonode/internal/testkit/dnstest"
	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

func TestPeeksUseTheQueriesThatPollsLeaveOver(t *testing.T) {
	for name, c := range map[string]struct {
		polls []string // one letter for each question: it had records, was empty or failed
		want  time.Duration
	}{
		"only IPv4":            {[]string{"re"}, 625 * time.Millisecond},
		"both IP versions":     {[]string{"rr"}, 1250 * time.Millisecond},
		"three search domains": {[]string{"eeeeeere"}, 2500 * time.Millisecond},
		"four search domains":  {[]string{"eeeeeeeere"}, 0},
		"never had records":    {[]string{"ee"}, 0},
		"all nodes have left":  {[]string{"re", "ee"}, 625 * time.Millisecond},
		"the server fails":     {[]string{"re", "ff"}, 0},
	} {
		l := newPeeks()
		for _, poll := range c.polls {
			l.beginPoll()
			for i, result := range poll {
				records := map[rune]int{'r': 1}[result]
				err := map[rune]error{'f': &net.DNSError{IsTimeout: true}}[result]
				l.record(lookupKey{kind: dnsmessage.Type(i)}, false, records, err)
			}
		}
		require.Equal(t, c.want, l.pause(), name)
	}
}

func TestPeekRepeatsOnlyQuestionsWithRecords(t *testing.T) {
	server := dnstest.Start(t, "app.test. 0 IN A 10.0.0.1")
	s := &Strategy{Basename: "shop", Queries: []Query{{Name: "app.test."}}, Server: server.Addr()}
	var tracker polls.Tracker
	r := strategytest.Run(t, strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
		return s.Run(polls.WithTracker(ctx, &tracker), out)
	}))
	require.Equal(t, "shop@10.0.0.1", r.Text())

	var asked sync.Map
	server.Handle(func(question, reply *dns.Msg, _ bool) *dns.Msg {
		asked.Store(question.Question[0].Qtype, true)
		return reply
	})
	server.Set(t, "app.test. 0 IN A 10.0.0.1", "app.test. 0 IN A 10.0.0.2")
	tracker.StartPeeks()
	require.Equal(t, "shop@10.0.0.1 shop@10.0.0.2", r.Text())
	_, isPolled := asked.Load(dns.TypeAAAA)
	require.False(t, isPolled)
}
