package doctor

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"gonode/internal/inspect/health"
	"gonode/internal/inspect/survey"
	"gonode/node"
)

// surveyCluster queries the targets and all their peers. Separate clusters are queried concurrently. via maps each node
// to the survey that queried it.
func (d *Doctor) surveyCluster(ctx context.Context, from *node.Node, targets []string) (all health.Cluster, via map[string]*survey.Survey) {
	via = map[string]*survey.Survey{}
	var surveys []*survey.Survey
	var running sync.WaitGroup
	for _, target := range targets {
		if slices.ContainsFunc(surveys, func(s *survey.Survey) bool { return slices.Contains(s.Members(ctx), target) }) {
			continue
		}
		cfg := d.Survey
		cfg.Node, cfg.Seed = from, target
		s := survey.New(cfg)
		surveys = append(surveys, s)
		running.Go(func() { s.Examine(ctx) }) // returns when all nodes are checked, or when ctx is done
	}
	running.Wait()
	for _, s := range surveys {
		found, _, _ := s.Cluster()
		all.Conflicts = append(all.Conflicts, found.Conflicts...)
		all.Unequal = append(all.Unequal, found.Unequal...)
		for _, n := range found.Nodes {
			if _, known := via[n.Name]; !known {
				via[n.Name] = s
				all.Nodes = append(all.Nodes, n)
			}
		}
	}
	slices.SortFunc(all.Nodes, func(a, b health.Node) int { return strings.Compare(a.Name, b.Name) })
	all.Gaps = health.GapsAmong(all.Nodes, targets...)
	return all, via
}

// healthFindings converts the problems of the cluster to findings, with the same wording as on the dashboard.
func healthFindings(c health.Cluster) (found []Finding) {
	for _, p := range health.Find(c) {
		if p.Kind == health.KindGap {
			continue // Doctor.mesh reports gaps in more detail
		}
		found = append(found, Finding{
			Level:   p.Level,
			Check:   "health",
			Subject: strings.Join(p.Nodes, " "),
			Cause:   p.Kind,
			Text:    p.Text,
			Why:     p.Why,
			Fix:     strings.Join(append([]string{p.Fix}, p.Run...), "\n"),
		})
	}
	if late := nodesWhere(c, isLate); late != "" {
		found = append(found, Finding{Level: LevelWarn, Check: "health", Subject: late, Cause: health.KindUnchecked,
			Text: "not checked, because there was no response within the time limit",
			Fix:  fixTimeLimit})
	}
	queried := c // the other nodes have a finding above, whose reason would be repeated for each area
	queried.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(n health.Node) bool { return hasFailed(&n) })
	extent := health.ExtentOf(queried)
	if len(found) == 0 {
		found = append(found, summary(extent))
	} else if foreign := nodesWhere(c, hasNoStatistics); foreign != "" { // the summary would have mentioned them
		found = append(found, note("health", foreign, health.KindUnchecked,
			"not checked, because only Erlang nodes, and Go nodes built with package daemon, report their health"))
	}
	if extent.NotChecked != "" {
		found = append(found, note("health", "", health.KindUnchecked, extent.NotChecked))
	}
	return found
}

// summary returns the finding for a cluster without problems. It is only ok if something was checked.
func summary(extent health.Extent) Finding {
	text := extent.Checked + " Finished at " + time.Now().UTC().Format(time.TimeOnly) + " UTC."
	if len(extent.Areas) == 0 {
		return note("health", "", health.KindUnchecked, text)
	}
	return ok("health", "", text)
}

// nodesWhere returns the names of the visible nodes that match, as the Subject of a finding.
func nodesWhere(c health.Cluster, matches func(*health.Node) bool) string {
	var names []string
	for _, n := range c.Nodes {
		if !n.Hidden && matches(&n) {
			names = append(names, n.Name)
		}
	}
	return strings.Join(names, " ")
}

// isLate reports whether a node has never responded, but the survey ended before that could count as a problem.
func isLate(n *health.Node) bool {
	if _, responded := n.Latest(); responded || n.Foreign {
		return false
	}
	isReported := n.IsSilent() || n.Missing != "" || hasFailed(n)
	return !isReported
}

// hasFailed reports whether a node couldn't be queried at all.
func hasFailed(n *health.Node) bool { return n.Outcomes[health.QueryPulse].State == health.Failed }

// hasNoStatistics reports whether a node provides none of the data that the health rules need.
func hasNoStatistics(n *health.Node) bool { return n.Foreign && len(n.Pulses) == 0 }
