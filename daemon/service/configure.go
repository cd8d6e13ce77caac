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
type customization struct{ before, after node.Config }

// customize lets the program change the configuration. It then recreates the strategies, because they may depend on the
// changes.
func (active *activeConfig) customize(ctx context.Context, cfg *node.Config, configure func(*node.Config)) error {
	active.customization.before = *cfg
	active.customization.before.Topologies = slices.Clone(cfg.Topologies)
	err := safe.Run(ctx, func() error {
		configure(cfg)
		return nil
	})
	if err != nil {
		return safe.Blame("Options.Configure", err)
	}
	active.customization.after = *cfg
	active.env.Self = cfg.Name
	active.env.EPMDPort = cfg.EPMDPort
	active.env.Logger = cfg.Logger
	if active.sources, err = active.config.Sources(active.env, nil); err != nil {
		return &cli.UsageError{Err: err}
	}
	cfg.Topologies = active.sources.List()
	active.customization.apply(cfg)
	return nil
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
