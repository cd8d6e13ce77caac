package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"gonode/etf"
	"gonode/node"
)

// timedCalls is the result of a workload: the number of calls, and the time that they took.
type timedCalls struct {
	_           struct{} `etf:"tuple"`
	Count       int
	Nanoseconds int64
}

// exportOutgoing exports the function that gonode_bench_outgoing.erl describes.
func exportOutgoing(n *node.Node) error {
	return n.Export("gonode_bench_outgoing", "call_back",
		func(ctx context.Context, driver, way etf.Atom, users []user, callers, times int) (timedCalls, error) {
			call := func() error { return raiseOn(ctx, n, driver, way, users) }
			if _, err := inParallel(callers, times/10+1, call); err != nil {
				return timedCalls{}, err
			}
			return inParallel(callers, times, call)
		})
}

// raiseOn has an Erlang node raise the scores of users. Like gen_server:call/2, it waits for up to five seconds.
func raiseOn(ctx context.Context, n *node.Node, driver, way etf.Atom, users []user) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var reply struct {
		_     struct{} `etf:"tuple=ok"`
		Users []user
	}
	if way == "rpc" {
		err = n.RPC(ctx, string(driver), "gonode_bench", "raise", &reply.Users, users)
	} else {
		err = n.Call(ctx, etf.ProcessID{Name: "bench_raise", Node: driver}, users, &reply)
	}
	if err != nil {
		return err
	}
	if len(reply.Users) != len(users) {
		return fmt.Errorf("the reply has %d users instead of %d", len(reply.Users), len(users))
	}
	return nil
}

// inParallel calls f the given number of times in each of several goroutines.
func inParallel(goroutines, times int, f func() error) (timedCalls, error) {
	errs := make([]error, goroutines)
	began := time.Now()
	var running sync.WaitGroup
	for i := range errs {
		running.Go(func() {
			for range times {
				if errs[i] = f(); errs[i] != nil {
					return
				}
			}
		})
	}
	running.Wait()
	return timedCalls{Count: goroutines * times, Nanoseconds: time.Since(began).Nanoseconds()}, errors.Join(errs...)
}
