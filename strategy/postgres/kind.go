package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"gonode/internal/util/input"
	"gonode/strategy"
)

// Kind returns the configuration file definition of the postgres strategy. Add it to
// daemon.Options.Strategies. Postgrex's ssl_opts and socket_options are ignored with a warning.
func Kind() strategy.Kind {
	return strategy.Kind{
		Name:    "postgres",
		Modules: []string{"LibclusterPostgres.Strategy", "Postgres"},
		Options: func() strategy.Options { return &options{Strategy: &Strategy{}} },
	}
}

type options struct {
	*Strategy
	URLFile      string   `config:"url_file" content:"true"`
	PasswordFile string   `config:"password_file" content:"true"`
	ChannelFile  string   `config:"channel_name_file" content:"true"`
	Interval     interval `config:"heartbeat_interval,interval" default:"5s" type:"duration"`
}

// Make implements strategy.Options.
func (o *options) Make(env strategy.Env) (strategy.Strategy, error) {
	var errs []error
	either := func(name, value, fromFile string) string {
		if value != "" && fromFile != "" {
			errs = append(errs, fmt.Errorf("has both %s and %[1]s_file: set only one of them", name))
		}
		return cmp.Or(value, fromFile)
	}
	s := o.Strategy
	s.URL = either("url", s.URL, o.URLFile)
	s.Password = either("password", s.Password, o.PasswordFile)
	s.Channel = either("channel_name", s.Channel, o.ChannelFile)
	s.Interval = time.Duration(o.Interval)
	s.Silent = env.Silent
	s.Logger = env.Logger
	return s, errors.Join(errs...)
}

// interval is a duration that is written either with a unit or, as in libcluster_postgres, as a number of milliseconds.
type interval time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (i *interval) UnmarshalText(text []byte) error {
	if n, err := input.Int(1, 1_000_000_000)(string(text)); err == nil {
		*i = interval(time.Duration(n) * time.Millisecond)
		return nil
	}
	d, err := input.Duration(string(text))
	*i = interval(d)
	return err
}
