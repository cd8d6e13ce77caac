package health

import (
	"cmp"
	"slices"
)

var queuesRule = rule{
	area:  "RabbitMQ queues",
	kinds: []string{KindQueue},
	needs: []Query{QueryQueues},
	find:  perNode(queues),
	on:    func(n *Node) bool { return n.runs("rabbit") },
}

// LongQueue is the number of messages at which a RabbitMQ queue counts as long.
const LongQueue = 50000

// Queue is a RabbitMQ queue, as reported by the node that hosts its leader.
type Queue struct {
	Name           string `json:"name"`
	Host           string `json:"host"`  // the virtual host
	Ready          int64  `json:"ready"` // messages waiting for a consumer
	Unacknowledged int64  `json:"unacknowledged"`
	Consumers      int64  `json:"consumers"`
}

// queues finds long RabbitMQ queues that aren't being drained. It ignores a backlog that consumers are working through.
func queues(v *view, n *Node) []Problem {
	var found []Problem
	long := slices.SortedFunc(slices.Values(n.Scan.Queues), func(a, b Queue) int {
		return cmp.Compare(b.Ready+b.Unacknowledged, a.Ready+a.Unacknowledged)
	})
	for _, q := range long {
		name := q.Name
		if q.Host != "/" {
			name += " (virtual host " + q.Host + ")"
		}
		p := Problem{Kind: KindQueue, about: name, Level: Warn, many: "have long queues"}
		switch {
		case q.Ready >= LongQueue && q.Consumers == 0:
			p.Text = "Queue " + name + " on " + v.short[n.Name] + " has " + count(q.Ready) + " messages and no consumer"
			p.Note = count(q.Ready) + " in a queue"
			p.Why = "The messages are filling up the disk. When disk space runs low, RabbitMQ blocks all publishers."
			p.Fix = "Start the program that should consume them. If its messages aren't needed, delete the queue, or limit its length."
		case q.Unacknowledged >= LongQueue:
			p.Text = "Queue " + name + " on " + v.short[n.Name] + " has " + count(q.Unacknowledged) + " unacknowledged messages"
			p.Note = count(q.Unacknowledged) + " unacknowledged"
			p.Why = "Consumers have received the messages but haven't acknowledged them. If a consumer disconnects, its messages are redelivered."
			p.Fix = "Check whether the consumers are stuck or never send acknowledgments. Set a prefetch limit for them."
		default:
			continue
		}
		found = append(found, p)
	}
	return found
}
