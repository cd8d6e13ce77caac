package main

import (
	"bytes"
	"encoding/json/v2"
	"strings"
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
	for runs, fails := range map[string]bool{ // each run is a test, and the requirement that it lacks
		"TestA Erlang":                      true,
		"TestA Erlang, TestA":               false,
		"TestA Erlang, TestB":               true,
		"TestA long, TestA postgres":        true,
		"TestA hosts, TestA docker":         false,
		"TestA/otp23 hosts, TestA/otp29":    false,
		"TestA/otp23/old long, TestA/otp29": false,
		"TestA/tls openssl, TestA":          true,
	} {
		var events []event
		for run := range strings.SplitSeq(runs, ", ") {
			test, missing, skips := strings.Cut(run, " ")
			if !skips {
				events = append(events, event{Action: "pass", Test: test})
				continue
			}
			events = append(events,
				event{Action: "output", Test: test, Output: "    a_test.go:7: needs " + missing + ": install it\n"},
				event{Action: "output", Test: test, Output: "--- SKIP: " + test + "\n", OutputType: "frame"},
				event{Action: "skip", Test: test})
		}
		_, outcomes := recordAll(t, events...)
		require.Equal(t, fails, check(outcomes) != nil, runs)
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
