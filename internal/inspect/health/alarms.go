package health

import "strings"

var alarmsRule = rule{
	area:  "alarms",
	kinds: []string{KindAlarm, KindReport},
	needs: []Query{QueryAlarms},
	find:  perNode(alarms, reports),
}

// Report is an alarm that Erlang or an application has set.
type Report struct {
	From  string `json:"from"`            // RabbitMQ, EMQX or Erlang/OTP
	Name  string `json:"name"`            // the alarm ID, in Erlang syntax
	About string `json:"about,omitempty"` // further details
}

// reports turns each alarm that is set on a node into a problem, even if gonode doesn't recognize the alarm.
func reports(v *view, n *Node) []Problem {
	var found []Problem
	short := v.short[n.Name]
	for _, r := range n.Scan.Reports {
		p := Problem{
			Kind:  KindReport,
			about: r.From + " " + r.Name,
			Level: Warn,
			Text:  r.From + " on " + short + " has raised the alarm " + r.Name,
			many:  "have raised the " + r.From + " alarm " + r.Name,
			Note:  r.Name,
			Why:   "The alarm has no description.",
			Fix:   "Look up the alarm in the documentation of " + r.From + ", or of the application that raises it.",
		}
		if r.About != "" {
			p.Why = "Description: " + r.About
		}
		disk, isDisk := strings.CutPrefix(r.Name, "{disk_almost_full,")
		switch {
		case r.Name == "file_descriptor_limit":
			p.Level = Bad
			p.Text = "RabbitMQ on " + short + " isn't accepting new connections: it has too many open files"
			p.Note = "too many open files"
			p.Why = "Every connection and every queue uses file descriptors."
			p.Fix = "Raise the open file limit, or look for clients that open connections and don't close them."
		case isDisk:
			p.Text = "The disk at " + strings.Trim(disk, `"}`) + " on " + short + " is almost full"
			p.Note = "disk almost full"
			p.Why = "By default, os_mon raises this alarm when a disk is more than 80% full."
			p.Fix = "Free disk space."
		case r.Name == "system_memory_high_watermark":
			if memory := n.Scan.HostMemory; memory.Limit > 0 && !memory.near(nearLimit) {
				continue // a false alarm: os_mon counts the file cache as used memory
			}
			p.Text = "The host of " + short + " is low on memory"
			p.Note = "low host memory"
			p.Why = "By default, os_mon raises this alarm when more than 80% of the memory is in use."
			p.Fix = "Find out which programs on the host are using the memory."
		case r.Name == "process_memory_high_watermark":
			p.Text = "A process on " + short + " is using a lot of memory: " + r.About
			p.Note = "large process"
			p.Why = "By default, os_mon raises this alarm when a process uses more than 5% of the host's memory."
			p.Fix = "Find out what the process is doing."
			p.Run = command("gonode top %s --sort memory", n.Name)
		}
		found = append(found, p)
	}
	return found
}

// alarms finds a RabbitMQ node that blocks its publishers.
func alarms(v *view, n *Node) (found []Problem) {
	for _, resource := range n.Scan.Alarms {
		lack := resource
		fix := "Let clients consume messages, or raise the limit."
		if resource == "disk" {
			lack = "disk space"
			fix = "Free disk space, or lower disk_free_limit."
		}
		found = append(found, Problem{
			Kind:  KindAlarm,
			about: resource,
			Level: Bad,
			Text:  "RabbitMQ on " + v.short[n.Name] + " is blocking all publishers: it is low on " + lack,
			many:  "are blocking all publishers: they are low on " + lack,
			Note:  "low on " + lack,
			Why:   "While any node has an alarm, RabbitMQ blocks publishers on all nodes.",
			Fix:   fix,
			Run:   command("rabbitmqctl -n %s status", n.Name),
		})
	}
	return found
}
