package main

import (
	"bufio"
	"encoding/json/v2"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// event is a line in the output of go test -json; see go doc cmd/test2json.
type event struct{ Action, Package, Test, Output, OutputType string }

// outcome is the result of one run of a test.
type outcome struct {
	Test    string // with its package
	Skipped bool
	Needs   string // GONODE_TEST
	Reason  string // the last message of a skipped test
}

// record reads the events of go test, and writes an outcome for each test. Like go test without -v, it prints the output of the
// tests that fail or never finish, and a line for each package.
func record(events io.Reader, out, outcomes io.Writer) error {
	printed := make(map[string][]event) // by package
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(out, lines.Text())
			continue
		}
		switch e.Action {
		case "build-output":
			io.WriteString(out, e.Output)
		case "output":
			if !strings.HasPrefix(e.Output, "=== ") {
				printed[e.Package] = append(printed[e.Package], e)
			}
		case "pass", "fail", "skip":
			if e.Test == "" {
				printPackage(out, e, printed[e.Package])
				delete(printed, e.Package)
				continue
			}
			if err := writeOutcome(outcomes, e, printed[e.Package]); err != nil {
				return err
			}
			if e.Action != "fail" {
				printed[e.Package] = slices.DeleteFunc(printed[e.Package], func(line event) bool { return line.Test == e.Test })
			}
		}
	}
	return lines.Err()
}

// printPackage prints the output of a package that has finished. Unless it has failed, that is only its last line.
func printPackage(out io.Writer, end event, printed []event) {
	if end.Action != "fail" {
		printed = printed[max(len(printed)-1, 0):]
	}
	var text strings.Builder
	for i, line := range printed {
		if line.Test != "" && (i == 0 || line.Test != printed[i-1].Test) { // parallel tests take turns
			fmt.Fprintf(&text, "=== NAME  %s\n", line.Test)
		}
		text.WriteString(line.Output)
	}
	io.WriteString(out, text.String())
}

// writeOutcome writes one line about a test that has finished.
func writeOutcome(outcomes io.Writer, end event, printed []event) error {
	o := outcome{Test: end.Package + " " + end.Test, Skipped: end.Action == "skip", Needs: os.Getenv("GONODE_TEST")}
	for _, line := range printed {
		if o.Skipped && line.Test == end.Test && line.OutputType != "frame" {
			o.Reason = strings.TrimSpace(line.Output)
		}
	}
	data, err := json.Marshal(o)
	if err != nil {
		return err
	}
	_, err = outcomes.Write(append(data, '\n'))
	return err
}
