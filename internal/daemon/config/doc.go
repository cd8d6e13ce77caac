// Package config reads the configuration for package daemon.
// It builds the configuration of a node from YAML files, environment variables and flags.
//
// [Load] and [Parse] read a file, [FromEnv] reads the LIBCLUSTER_* environment variables, and [Given] takes values from
// flags and other sources. Each returns a [Layer]. [Merge] combines layers, with later layers overriding earlier ones,
// and validates the result. It returns a [Config], or [Errors] if the configuration is invalid. An [Error] identifies
// the file, line and column, or the variable or flag, that caused it. [Config.Sources] creates the discovery
// strategies, and [Config.Settings] lists each value and its origin, with secrets redacted.
//
// In flags and variables, a list can be written with commas, or in YAML, JSON, Erlang or Elixir syntax.
//
// A Config is not updated after Merge returns. To reload a file, build a new Config and call [Config.Changes] to find
// out which differences a running node can apply.
//
// To add a key, add an option to the table in keys.go. The flag, the environment variable, their help text and the
// entry in docs/gonode.example.yaml are derived from that table. Strategies describe their own options; see
// strategy.Kind.
package config
