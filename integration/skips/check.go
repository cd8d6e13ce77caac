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

	// quickRun matches a GONODE_TEST that lists only releases. Such a run repeats the quick tests, and skips the others on purpose.
	quickRun = regexp.MustCompile(`^( *(otp\d+|quickelixir|repeat))+$`)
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
		switch {
		case !o.Skipped || leftToTestAll.MatchString(o.Reason):
			excused[o.Test] = true
		case !quickRun.MatchString(o.Needs):
			reasons[o.Test] = o.Reason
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
