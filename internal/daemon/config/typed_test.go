package config

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/strategy/epmd"
	"gonode/strategy/gossip"
	"gonode/strategy/list"
)

func TestAcceptsByteOrderMarkAndUTF16(t *testing.T) {
	const text = "name: go@10.0.0.5 # Büro\nhidden: Yes\ntopologies:\n  a: {strategy: epmd, hosts: 'b@10.0.0.6, c@10.0.0.7'}\n"
	want, err := parse(text)
	require.NoError(t, err)
	require.True(t, want.Node.Hidden)
	utf16 := "\xff\xfe"
	for _, r := range text {
		utf16 += string([]byte{byte(r), 0})
		if r == '\n' {
			utf16 = utf16[:len(utf16)-2] + "\r\x00\n\x00"
		}
	}
	for _, saved := range []string{"\ufeff" + text, utf16} {
		c, err := parse(saved)
		require.NoError(t, err)
		require.Equal(t, want.Settings(), c.Settings())
	}
}

// Templates and $(cat file) produce lists with one item per line.
func TestListMayHaveOneItemPerLine(t *testing.T) {
	want := []string{"db1", "db2"}
	for _, hosts := range []string{
		"db1,db2", "db1\ndb2\n", "db1,\r\ndb2,\r\n", `["db1", "db2"]`, `'db1, db2'`,
	} {
		c := given(
			t, Value{Key: "topologies.s.strategy", Text: "epmd", Origin: flagOrigin("strategy")},
			Value{Key: "topologies.s.hosts", YAML: hosts, Origin: flagOrigin("option hosts")},
		)
		require.Equal(t, want, strategyOf[*epmd.Strategy](t, c).Hosts, hosts)
	}
	c := layer(t, "f", "topologies:\n  s:\n    strategy: epmd\n    hosts: |\n      db1\n      db2\n")
	require.Equal(t, want, strategyOf[*epmd.Strategy](t, c).Hosts)
	c = given(t, Value{Key: "hooks.run", Text: "nodeup=a\nnodedown:db*@*=b\nc\n", Origin: flagOrigin("hook")})
	all, err := Merge(more(), c)
	require.NoError(t, err)
	require.Len(t, all.Hooks, 2)
	require.Equal(t, []string{"/bin/sh", "-c", "b\nc"}, all.Hooks[1].Command)
}

// TestRepeatedFlagsAppend checks that repeating a flag appends to a list, whereas a value from another source replaces the
// list.
func TestRepeatedFlagsAppend(t *testing.T) {
	hosts := func(text, origin string) Value {
		return Value{Key: "topologies.s.hosts", YAML: text, Origin: Origin{Name: origin}}
	}
	s := Value{Key: "topologies.s.strategy", Text: "epmd", Origin: flagOrigin("strategy")}
	for _, tt := range []struct {
		values []Value
		want   []string
	}{
		{[]Value{hosts("a,b", "--option hosts"), hosts("[c]", "--option hosts")}, []string{"a", "b", "c"}},
		{[]Value{hosts("a", "--hosts"), hosts("b", "--option hosts")}, []string{"a", "b"}},
		{[]Value{hosts("a", "GONODE_OPTION hosts"), hosts("b", "GONODE_OPTION hosts")}, []string{"a", "b"}},
		{[]Value{hosts("a", "GONODE_OPTION hosts"), hosts("b", "--hosts")}, []string{"b"}},
		{[]Value{hosts("a", "GONODE_HOSTS"), hosts("b", "GONODE_OPTION hosts")}, []string{"b"}},
	} {
		require.Equal(t, tt.want, strategyOf[*epmd.Strategy](t, given(t, append(tt.values, s)...)).Hosts)
	}
	c, err := Merge(
		more(),
		given(
			t, Value{Key: "tick_time", YAML: "5s", Origin: flagOrigin("set tick_time")},
			Value{Key: "tick_time", YAML: "9s", Origin: flagOrigin("set tick_time")},
		),
	)
	require.NoError(t, err)
	require.Equal(t, "9s", c.Node.TickTime.String())
}

// TestFlagValuesAreLiteral checks that flag values are taken literally, except that surrounding quotes are removed.
func TestFlagValuesAreLiteral(t *testing.T) {
	for typed, want := range map[string]string{
		"#s3same": "#s3same", "s3same #1": "s3same #1", "*s3same": "*s3same", "s3same:": "s3same:", "{s3same": "{s3same",
		"[s3same]": "[s3same]",
		"a: b":     "a: b", "null": "null", "~": "~", `"s3 same"`: "s3 same", `'s3same'`: "s3same", `"a" b"`: `"a" b"`,
		"s3,same": "s3,same",
	} {
		s := strategyOf[*gossip.Strategy](
			t,
			given(
				t, Value{Key: "topologies.s.strategy", Text: "gossip"},
				Value{Key: "topologies.s.secret", YAML: typed, Origin: flagOrigin("option secret")},
			),
		)
		require.Equal(t, want, s.Secret, typed)
	}
	s := strategyOf[*list.Exec](t, given(t, Value{Key: "topologies.s", YAML: "{strategy: exec, command: [a, b]}", Origin: flagOrigin("set")}))
	require.Equal(t, []string{"a", "b"}, s.Command)
}

func TestUnexpandedExpressionWarns(t *testing.T) {
	c, err := parse("topologies:\n  a:\n    strategy: gossip\n    secret: ${SECRET}\n  b:\n    strategy: gossip\n    secret: System.fetch_env!(\"SECRET\")\n")
	require.NoError(t, err)
	const problem = "has an expression that was not replaced with its value"
	require.Equal(t, []string{"f.yaml:4:13: topologies.a.secret " + problem, "f.yaml:7:13: topologies.b.secret " + problem}, c.Warnings)
}

func TestEmptyFileWarns(t *testing.T) {
	c, err := parse(" \n")
	require.NoError(t, err)
	require.Equal(t, "f.yaml", new(Config).Emptied(c))
	require.Equal(t, []string{"f.yaml is empty: all settings keep their defaults"}, c.Warnings)
}

// TestRejectsInvalidNamesAndAddresses checks that common mistakes are reported before the node starts.
func TestRejectsInvalidNamesAndAddresses(t *testing.T) {
	for text, want := range map[string]string{
		"name: go@[::1]":                                                "write an IPv6 address without brackets",
		"name: go@127.0.0.1:9100":                                       "a node name can't include a port",
		"name: go@${POD_IP}":                                            "${POD_IP} was not replaced with its value",
		"listen: :9105-9100":                                            "want a port, a range or host:port",
		"listen: :99999":                                                "want a port, a range or host:port",
		"listen: :9_100":                                                "want a port, a range or host:port",
		"listen: 0.0.0.0:9100..9105":                                    "want a port, a range or host:port",
		"http: {listen: ':99999'}":                                      "want a port number",
		"permissions: [{nodes: ops}]":                                   "want the name of a node or a pattern",
		"permissions: [{functions: math}]":                              "want module:function or a pattern",
		"hooks: {run: 'NodeDown=page'}":                                 "did you mean nodedown?",
		"hooks: {run: 'nodedown:db1=page'}":                             "want the name of a node or a pattern",
		"topologies: {a: {strategy: epmd, hosts: 'shop@db1:9100'}}":     "a node name can't include a port",
		"topologies: {a: {strategy: epmd, hosts: '10.0.0.1;10.0.0.2'}}": "can't contain ;",
	} {
		_, err := parse(text)
		require.ErrorContains(t, err, want, text)
		require.ErrorContains(t, err, "f.yaml:1:", text)
	}
}

func TestEmptyNodeListPermitsNoNode(t *testing.T) {
	c, err := parse("permissions: [{nodes: [], functions: ['math:*']}]\ntopologies: {a: {strategy: kubernetes, selector: a=b, interval: 5s}}")
	require.NoError(t, err)
	require.Equal(t, []string{}, c.Node.Permissions[0].Nodes)
}
