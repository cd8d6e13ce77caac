package health

import (
	"fmt"
	"slices"
	"strings"
)

// silent finds a node that has missed two pulses in a row.
func silent(v *view, n *Node) []Problem {
	if !n.IsSilent() {
		return nil
	}
	why := "Its host may be overloaded or out of memory, or the node was suspended."
	if before, once := n.Latest(); once {
		why = fmt.Sprintf("It last responded %s ago. ", duration(n.Pulses[len(n.Pulses)-1].At.Sub(before.At))) + why
	}
	return []Problem{{
		Kind:  KindSilent,
		Level: Bad,
		Text:  v.short[n.Name] + " is connected, but doesn't answer",
		many:  "are connected, but don't answer",
		Note:  "not responding",
		Why:   why,
		Fix:   "Check its host. If the node doesn't recover, restart it.",
	}}
}

// alarms finds a RabbitMQ node that blocks its publishers.
func alarms(v *view, n *Node) []Problem {
	if len(n.Scan.Alarms) == 0 {
		return nil
	}
	lack := strings.ReplaceAll(strings.Join(n.Scan.Alarms, " and "), "disk", "disk space")
	fix := "Let clients consume messages, or raise the limit."
	if slices.Contains(n.Scan.Alarms, "disk") {
		fix = "Free disk space, or lower disk_free_limit."
	}
	return []Problem{{
		Kind:  KindAlarm,
		Level: Bad,
		Text:  "RabbitMQ on " + v.short[n.Name] + " is blocking all publishers: it is low on " + lack,
		many:  "are blocking all publishers: they are low on " + lack,
		Note:  "low on " + lack,
		Why:   "While any node has an alarm, RabbitMQ blocks publishers on all nodes.",
		Fix:   fix,
		Run:   command("rabbitmqctl -n %s status", n.Name),
	}}
}

// stopped finds applications that have exited on their own. One that was stopped on purpose is no longer listed as started.
func stopped(v *view, n *Node) []Problem {
	var found []Problem
	for _, a := range n.Scan.Applications {
		if a.Running {
			continue
		}
		found = append(found, Problem{
			Kind:  KindStopped,
			Level: Bad,
			Text:  "Application " + a.Name + " on " + v.short[n.Name] + " has stopped after an error",
			many:  "are no longer running " + a.Name + ", which has stopped after an error",
			Note:  a.Name + " stopped",
			Why:   "The node is still up, so other nodes may keep sending it work.",
			Fix:   "See the node's log for the reason. Then start the application again, or restart the node.",
			Run:   command(`gonode call %s application start "['%s']"`, n.Name, a.Name),
		})
	}
	return found
}
