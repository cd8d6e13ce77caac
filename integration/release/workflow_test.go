package main

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

type workflowStep struct{ Name, Run string }

// releaseSteps parses the text of the release workflow.
func releaseSteps(t *testing.T, text string) []workflowStep {
	t.Helper()
	var workflow struct {
		Jobs map[string]struct{ Steps []workflowStep }
	}
	require.NoError(t, yaml.Unmarshal([]byte(text), &workflow))
	return workflow.Jobs["release"].Steps
}

func TestWorkflowCompletesExistingRelease(t *testing.T) {
	text, err := os.ReadFile("../../.github/workflows/release.yml")
	require.NoError(t, err)
	steps := releaseSteps(t, string(text))
	i := slices.IndexFunc(steps, func(s workflowStep) bool { return s.Name == "Publish the files" })
	require.NotEqual(t, -1, i)

	const setup = `mkdir -p bin/release; touch bin/release/{gonode_1.deb,checksums.txt}
		gh() { case $2 in create) $CREATE ;; view) $VIEW ;; upload) echo "$*" ;; esac; }
		`
	const upload = "release upload v1 --clobber bin/release/gonode_1.deb bin/release/checksums.txt\n"
	for name, tc := range map[string]struct {
		create, view string // the commands that stand in for those of gh
		want         string
		fails        bool
	}{
		"new":      {create: "true", view: "false"},
		"empty":    {create: "false", view: "true", want: upload},
		"partial":  {create: "false", view: "echo gonode_1.deb", want: upload},
		"complete": {create: "false", view: "ls bin/release"},
		"refused":  {create: "false", view: "false", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "bash", "-ec", setup+steps[i].Run)
			cmd.Dir = t.TempDir()
			cmd.Env = append(os.Environ(), "GITHUB_REF_NAME=v1", "CREATE="+tc.create, "VIEW="+tc.view)
			cmd.Stderr = t.Output()
			out, err := cmd.Output()
			require.Equal(t, tc.fails, err != nil, "error: %v", err)
			require.Equal(t, tc.want, string(out))
		})
	}
}
