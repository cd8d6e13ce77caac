package admin

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/inspect/health"
	"gonode/internal/testkit/freeport"
)

func TestNoInspectLeavesOtherNodesUnchecked(t *testing.T) {
	port := freeport.Get()
	a, b := start(t, "a", port), start(t, "b", port)
	require.NoError(t, a.Connect(within(t), b.Name()))
	s, url := serve(t, a, Config{NoInspect: true})

	require.Equal(t, []string{a.Name()}, s.survey.Members(within(t)))
	members := getJSON[Members](t, url+"/members")
	require.Len(t, members.Members, 2)
	require.True(t, members.NoInspect)
	require.Contains(t, members.NotChecked, "other nodes aren't inspected")
	_, page := get(t, url)
	require.Contains(t, page, "Other nodes aren't inspected")
	require.NotContains(t, page, "No problem found")
	code, _ := get(t, url+"/inside/"+b.Name())
	require.Equal(t, http.StatusNotFound, code)
	_, metrics := get(t, url+"/metrics")
	require.Contains(t, metrics, `gonode_problems{kind="service"} 0`)
	require.NotContains(t, metrics, `gonode_problems{kind="errors"}`)
}

func TestCrashLoopKeepsItsLabelWhenTheNameChanges(t *testing.T) {
	labels := nodeProblems(health.Find(health.Cluster{
		Gone:    []health.Gone{{Node: "shop@new", Overdue: true}},
		Crashes: []health.CrashLoop{{Node: "shop@old", Latest: "shop@new", Names: []string{"shop@new"}}},
	}))
	require.Equal(t, []nodeProblem{
		{node: "shop@old", kind: health.KindMissing, level: health.Bad},
		{node: "shop@old", kind: health.KindCrashes, level: health.Bad},
	}, labels)
}
