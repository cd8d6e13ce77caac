// Command skips finds the tests that CI skips by mistake. Many tests skip themselves in one of CI's runs and pass in another, so
// it records all runs, and judges them together:
//
//	skips record FILE ARG...   runs `go test ARG...`, and appends the outcome of each test to FILE
//	skips check FILE           fails if a test has never run, unless it needs something that CI doesn't provide
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		if _, isReported := errors.AsType[*exec.ExitError](err); !isReported {
			fmt.Fprintln(os.Stderr, "skips:", err)
		}
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) >= 2 && args[0] == "record":
		return runTests(args[1], args[2:])
	case len(args) == 2 && args[0] == "check":
		outcomes, err := os.Open(args[1])
		if err != nil {
			return err
		}
		defer outcomes.Close()
		return check(outcomes)
	}
	return errors.New("usage: skips record FILE ARG..., or skips check FILE")
}

func runTests(file string, args []string) error {
	outcomes, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600) // several runs append at once
	if err != nil {
		return err
	}
	defer outcomes.Close()
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = record(events, os.Stdout, outcomes)
	events.Close() // so that go can't block if record has failed
	if exit := cmd.Wait(); err == nil {
		return exit
	}
	return err
}
