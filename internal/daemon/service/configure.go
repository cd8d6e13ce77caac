package service

import (
	"context"
	"slices"

	"gonode/internal/cli"
	"gonode/internal/util/safe"
	"gonode/node"
	"gonode/strategy"
)

// customization holds the configuration before and after Program.Configure, so that the changes can be reapplied after
// a reload.
type customization struct {
	before, after node.Config
	edits         []fieldEdit
}

// customize lets the program change the configuration. It then recreates the strategies if they depend on the changes.
func (active *activeConfig) customize(ctx context.Context, cfg *node.Config, configure func(*node.Config)) error {
	c := &active.customization
	c.before = *cfg
	c.before.Topologies = slices.Clone(cfg.Topologies)
	untouched, err := active.config.Sources(active.env, nil)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	fields := watchFields(cfg.Topologies, untouched.List())
	err = safe.Run(ctx, func() error {
		configure(cfg)
		return nil
	})
	if err != nil {
		return safe.Blame("Options.Configure", err)
	}
	c.after = *cfg
	c.edits = findEdits(fields)

	active.env = envOf(cfg)
	if active.env != envOf(&c.before) {
		if active.sources, err = active.config.Sources(active.env, nil); err != nil {
			return &cli.UsageError{Err: err}
		}
		c.editStrategies(active.sources.List(), nil)
	}
	cfg.Topologies = active.sources.List()
	c.apply(cfg)
	return nil
}

// envOf returns what strategies need to know about a node.
func envOf(cfg *node.Config) strategy.Env {
	return strategy.Env{Self: cfg.Name, EPMDPort: cfg.EPMDPort, Logger: cfg.Logger}
}

// editStrategies modifies new strategies in the same way that Program.Configure modified their predecessors. It skips
// those that are already running.
func (c *customization) editStrategies(sources, running []strategy.Source) {
	for _, s := range sources {
		if slices.Contains(running, s) {
			continue
		}
		for _, edit := range c.edits {
			edit.apply(s)
		}
	}
}

// apply modifies cfg in the same way that Program.Configure modified the reloadable settings at startup.
func (c *customization) apply(cfg *node.Config) {
	cfg.Topologies = slices.DeleteFunc(cfg.Topologies, c.hasRemoved)
	for _, s := range c.after.Topologies {
		if !slices.Contains(c.before.Topologies, s) {
			cfg.Topologies = append(cfg.Topologies, s)
		}
	}
	if c.after.Prune != c.before.Prune {
		cfg.Prune = c.after.Prune
	}
	if c.after.MinMembers != c.before.MinMembers {
		cfg.MinMembers = c.after.MinMembers
	}
}

// hasRemoved reports whether Program.Configure removed or replaced the topology with the name of s.
func (c *customization) hasRemoved(s strategy.Source) bool {
	i := slices.IndexFunc(c.before.Topologies, func(old strategy.Source) bool { return old.Name == s.Name })
	return i >= 0 && !slices.Contains(c.after.Topologies, c.before.Topologies[i])
}
