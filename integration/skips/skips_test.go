package main

import (
	"bytes"
	"encoding/json/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// recordAll passes the events of one package to record.
func recordAll(t *testing.T, events ...event) (printed string, outcomes *bytes.Buffer) {
	t.Helper()
	var in, out bytes.Buffer
	for _, e := range events {
		e.Package = "p"
		require.NoError(t, json.MarshalWrite(&in, e))
		in.WriteString("\n")
	}
	outcomes = new(bytes.Buffer)
	require.NoError(t, record(&in, &out, outcomes))
	return out.String(), outcomes
}

func TestCheckReportsTestsThatNeverRun(t *testing.T) {
	type run struct{ needs, test, lacks string }
	for name, tt := range map[string]struct {
		runs  []run
		fails bool
	}{
		"never runs":          {[]run{{"", "TestA", "Erlang"}, {"", "TestB", ""}}, true},
		"runs later":          {[]run{{"", "TestA", "Erlang"}, {"", "TestA", ""}}, false},
		"unlisted need":       {[]run{{"long otp29", "TestA/sub", "postgres"}, {"long otp29", "TestA", ""}}, true},
		"left to test-all":    {[]run{{"long otp29", "TestA", "docker"}}, false},
		"only in a quick run": {[]run{{"otp23 otp25", "TestA/otp23", "hosts"}, {" otp27 quickelixir", "TestB", "long"}}, false},
	} {
		var all bytes.Buffer
		for _, r := range tt.runs {
			t.Setenv("GONODE_TEST", r.needs)
			events := []event{{Action: "pass", Test: r.test}}
			if r.lacks != "" {
				events = []event{
					{Action: "output", Test: r.test, Output: "    a_test.go:7: needs " + r.lacks + ": install it\n"},
					{Action: "output", Test: r.test, Output: "--- SKIP: " + r.test + "\n", OutputType: "frame"},
					{Action: "skip", Test: r.test},
				}
			}
			_, outcomes := recordAll(t, events...)
			outcomes.WriteTo(&all)
		}
		require.Equal(t, tt.fails, check(&all) != nil, name)
	}
}

func TestRecordPrintsTestsThatFailOrHang(t *testing.T) {
	printed, _ := recordAll(t,
		event{Action: "build-output", Output: "warning\n"},
		event{Action: "output", Test: "TestGood", Output: "good\n"},
		event{Action: "output", Test: "TestBad", Output: "bad\n"},
		event{Action: "output", Test: "TestHung", Output: "hung\n"},
		event{Action: "pass", Test: "TestGood"},
		event{Action: "fail", Test: "TestBad"},
		event{Action: "output", Output: "FAIL p\n"},
		event{Action: "fail"})
	require.Equal(t, "warning\n=== NAME  TestBad\nbad\n=== NAME  TestHung\nhung\nFAIL p\n", printed)

	printed, _ = recordAll(t, event{Action: "output", Output: "PASS\n"}, event{Action: "output", Output: "ok p\n"}, event{Action: "pass"})
	require.Equal(t, "ok p\n", printed)
}
