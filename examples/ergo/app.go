package main

import (
	"strings"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/events"
)

// app is an ordinary Ergo application.
type app struct{}

func (app) Load(gen.Node, ...any) (gen.ApplicationSpec, error) {
	return gen.ApplicationSpec{
		Name:  "words",
		Group: []gen.ApplicationMemberSpec{{Name: "supervisor", Factory: func() gen.ProcessBehavior { return &supervisor{} }}},
	}, nil
}

func (app) Start(gen.ApplicationMode) {}

func (app) Terminate(error) {}

// supervisor restarts the pool or the watcher if it exits.
type supervisor struct{ act.Supervisor }

func (*supervisor) Init(...any) (act.SupervisorSpec, error) {
	return act.SupervisorSpec{
		Type:    act.SupervisorTypeOneForOne,
		Restart: act.SupervisorRestart{Strategy: act.SupervisorStrategyPermanent},
		Children: []act.SupervisorChildSpec{
			{Name: "words", Factory: func() gen.ProcessBehavior { return &pool{} }},
			{Name: "watcher", Factory: func() gen.ProcessBehavior { return &watcher{} }},
		},
	}, nil
}

// pool passes each call to one of its counters, which replies to the caller.
type pool struct{ act.Pool }

func (*pool) Init(...any) (act.PoolOptions, error) {
	return act.PoolOptions{PoolSize: 4, WorkerFactory: func() gen.ProcessBehavior { return &counter{} }}, nil
}

// counter counts the words in a text.
type counter struct{ act.Actor }

func (*counter) HandleCall(_ gen.PID, _ gen.Ref, term any) (any, error) {
	var request struct{ Text string }
	if err := etf.Convert(term, &request); err != nil {
		return err, nil // replies {:error, reason}; as the second result, the error would stop the actor
	}
	counts := map[string]int{}
	for word := range strings.FieldsSeq(request.Text) {
		counts[word]++
	}
	return etf.Tuple{etf.Atom("ok"), counts}, nil
}

// watcher logs the nodes that join and leave the cluster.
type watcher struct{ act.Actor }

func (w *watcher) Init(...any) error {
	registrar, err := w.Node().Network().Registrar()
	if err != nil {
		return err
	}
	event, err := registrar.Event()
	if err != nil {
		return err
	}
	if _, err := w.MonitorEvent(event); err != nil {
		return err
	}
	nodes, err := registrar.Nodes() // after subscribing, so that no node is missed
	w.Log().Info("watching the cluster, which has these other nodes: %v", nodes)
	return err
}

func (w *watcher) HandleEvent(event gen.MessageEvent) error {
	switch m := event.Message.(type) {
	case events.NodeUp:
		w.Log().Info("%s has joined", m.Node)
	case events.NodeDown:
		w.Log().Info("%s has left", m.Node)
	}
	return nil
}
