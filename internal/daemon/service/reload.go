package service

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"gonode/internal/cli"
	"gonode/internal/daemon/config"
	"gonode/node"
	"gonode/strategy"
)

// reloader reloads the configuration of a running node. It is not safe for concurrent use.
type reloader struct {
	*activeConfig
	app     *cli.App
	flags   *ConfigFlags
	flagSet *pflag.FlagSet

	node     *node.Node
	started  *config.Config  // the node's original configuration
	exported <-chan struct{} // closed when Program.Start has exported its functions
	goal     *memberGoal
}

// reload rereads the configuration and applies the changes that don't need a restart.
func (r *reloader) reload(ctx context.Context) error {
	log := r.env.Logger
	next, applied, err := r.reconfigure(ctx)
	if err != nil {
		log.ErrorContext(ctx, "configuration not reloaded", "error", err)
		return err
	}
	r.config = next
	r.level.Set(cli.LogLevel(next.LogLevel))
	useSettings(r.app, next)
	log.InfoContext(ctx, "configuration reloaded", "applied", fmt.Sprint(applied))
	if pending := r.started.Changes(next).Restart; len(pending) > 0 {
		log.WarnContext(ctx, "changed settings need a restart", "keys", fmt.Sprint(pending))
	}
	return nil
}

// reconfigure reads and checks the configuration, and applies its discovery settings. It also returns the reloadable keys
// that have changed.
func (r *reloader) reconfigure(ctx context.Context) (next *config.Config, changed []string, err error) {
	next, err = r.flags.merge(ctx, r.app, r.flagSet)
	if err != nil {
		return nil, nil, err
	}
	if err := r.check(next); err != nil {
		return nil, nil, err
	}
	sources, outdated, err := r.nextSources(next)
	if err != nil {
		return nil, nil, err
	}
	r.customization.editStrategies(sources.List(), r.sources.List())
	r.sources = sources
	r.recordChecksums()

	cfg := next.Node
	cfg.Topologies = sources.List()
	r.customization.apply(&cfg)
	if err := r.node.Discovery().Reconfigure(cfg.Topologies, cfg.Prune, cfg.MinMembers); err != nil {
		return nil, nil, err
	}
	r.goal.set(cfg.MinMembers)

	changed = r.config.Changes(next).Live
	for _, name := range outdated {
		changed = append(changed, "topologies."+name)
	}
	return next, changed, nil
}

// check returns an error if next must not be applied, although it is valid.
func (r *reloader) check(next *config.Config) error {
	if path := r.config.Emptied(next); path != "" {
		return fmt.Errorf("%s is empty", path)
	}
	select {
	case <-r.exported:
	default:
		return nil // there are no functions yet to compare the permissions with
	}
	if slices.Contains(r.config.Changes(next).Restart, "permissions") {
		// Report typos now, not at the next restart.
		return checkPermissions(r.node, next.Node.Permissions, next)
	}
	return nil
}

// nextSources returns the strategies for next. It reuses those whose options and files are unchanged. outdated lists the
// topologies of which only the files have changed.
func (r *reloader) nextSources(next *config.Config) (sources *config.Sources, outdated []string, err error) {
	sources, err = next.Sources(r.env, r.sources)
	if err != nil {
		return nil, nil, err
	}
	for _, s := range sources.List() {
		if r.hasNewFiles(s) {
			outdated = append(outdated, s.Name)
		}
	}
	if outdated != nil {
		sources, err = next.Sources(r.env, sources.Without(outdated...))
	}
	return sources, outdated, err
}

// A fileReader is a strategy that reads files, such as certificates, only when it starts.
type fileReader interface {
	FilesChecksum() (string, error)
}

// hasNewFiles reports whether s is running, and must be restarted to use its changed files.
func (r *reloader) hasNewFiles(s strategy.Source) bool {
	before, isRunning := r.checksums[s.Strategy]
	if !isRunning {
		return false
	}
	now, err := s.Strategy.(fileReader).FilesChecksum()
	if err != nil {
		r.env.Logger.Warn("can't reload the files of a strategy", "strategy", s.Name, "error", err)
		return false
	}
	return now != before
}

// recordChecksums updates active.checksums. It must be called before new strategies start, so that no change is missed.
func (active *activeConfig) recordChecksums() {
	checksums := make(map[strategy.Strategy]string)
	for _, s := range active.sources.List() {
		reader, ok := s.Strategy.(fileReader)
		if !ok || active.customization.hasRemoved(s) {
			continue
		}
		checksum, isRunning := active.checksums[s.Strategy]
		if !isRunning {
			checksum, _ = reader.FilesChecksum() // the strategy reports the same error when it starts
		}
		checksums[s.Strategy] = checksum
	}
	active.checksums = checksums
}
