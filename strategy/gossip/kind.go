package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"gonode/strategy"
)

// Kinds returns the configuration file definition of the gossip strategy.
func Kinds() []strategy.Kind {
	return []strategy.Kind{
		{
			Name:    "gossip",
			Modules: []string{"Gossip"},
			Options: func() strategy.Options { return &options{Strategy: &Strategy{}} },
		},
	}
}

type options struct {
	*Strategy
	Groups           []group    `config:"groups,multicast_addr" words:"true" default:"[230.1.1.251, 233.252.1.32]" env:"LIBCLUSTER_MULTICAST_ADDR"`
	InterfaceAddress netip.Addr `config:"if_addr" default:"0.0.0.0" env:"LIBCLUSTER_MULTICAST_PORT_IF_ADDR"`
	SecretFile       string     `config:"secret_file" content:"true"`
}

// Make implements strategy.Options.
func (o *options) Make(env strategy.Env) (strategy.Strategy, error) {
	if o.Secret != "" && o.SecretFile != "" {
		return nil, errors.New("has both secret and secret_file: set only one of them")
	}
	o.Secret = cmp.Or(o.Secret, o.SecretFile)
	o.Logger = env.Logger
	if env.Silent {
		o.silentName = env.Self
	} else {
		o.Self = env.Self
	}
	for _, g := range o.Groups {
		o.Strategy.Groups = append(o.Strategy.Groups, g.Addr)
	}
	if a := o.InterfaceAddress; a.IsValid() && !a.IsUnspecified() { // ignore 0.0.0.0, which is libcluster's default
		o.MulticastInterfaces = append(o.MulticastInterfaces, a.String())
	}
	return o.Strategy, nil
}

// group is a multicast address. In configuration files, "libcluster" and "skycluster" stand for
// their default groups.
type group struct{ netip.Addr }

// UnmarshalText implements encoding.TextUnmarshaler.
func (g *group) UnmarshalText(text []byte) (err error) {
	s := string(text)
	switch s {
	case "skycluster":
		s = SkyclusterGroup
	case "libcluster":
		s = LibclusterGroup
	}
	if g.Addr, err = netip.ParseAddr(s); err != nil {
		return fmt.Errorf(
			"want a multicast address such as %s, or skycluster (%[1]s) or libcluster (%s, since version 3.3)",
			SkyclusterGroup, LibclusterGroup,
		)
	}
	return nil
}
