package main

import (
	"bufio"
	"encoding/json/v2"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var (
	// leftToTestAll matches the messages of package needs for the requirements that CI never meets.
	leftToTestAll = regexp.MustCompile(`needs (cost|docker|kubernetes|minutes|release|wine):`)

	// release matches the subtest for one Erlang release. It is enough that a test runs with one of them.
	release = regexp.MustCompile(`/otp\d+`)
)

// check returns an error that lists the tests that were skipped by mistake.
func check(outcomes io.Reader) error {
	reasons := make(map[string]string) // by test
	excused := make(map[string]bool)
	lines := bufio.NewScanner(outcomes)
	for lines.Scan() {
		var o outcome
		if err := json.Unmarshal(lines.Bytes(), &o); err != nil {
			return err
		}
		test := release.ReplaceAllString(o.Test, "/otp")
		switch {
		case !o.Skipped || leftToTestAll.MatchString(o.Reason):
			excused[test] = true
		case strings.Contains(o.Reason, "needs long:"): // the runs with older releases are quick on purpose
		default:
			reasons[test] = o.Reason
		}
	}
	var list strings.Builder
	for _, test := range slices.Sorted(maps.Keys(reasons)) {
		if !excused[test] {
			fmt.Fprintf(&list, "\n%s: %s", test, reasons[test])
		}
	}
	if list.Len() > 0 {
		return fmt.Errorf("FAIL: these tests were skipped in every run; give them what they need in integration/test-all.sh:%s", &list)
	}
	return lines.Err()
}
