// Package postgres discovers nodes through a PostgreSQL database, and interoperates with Elixir's
// libcluster_postgres. Every node listens on a channel with LISTEN, and sends its own name to that channel with NOTIFY
// every few seconds:
//
//	n, err := node.Start(ctx, node.Config{
//		Name:       "go@10.0.0.5",
//		Topologies: strategy.Sources(&postgres.Strategy{URL: os.Getenv("DATABASE_URL"), Channel: "cluster"}),
//	})
//
// The strategy keeps one connection open, and needs no tables and no privileges other than CONNECT. The connection must
// lead to the primary server, either directly or through a pooler in session mode. To detect a pooler in transaction
// mode, the strategy sends itself a notification from a second connection each time it connects. If several hosts are
// given, it uses the first one that is not a standby.
//
// Any user of the database can send a notification. This only makes nodes try to connect, which fails without the
// cookie. Invalid names are ignored, and at most 1,024 nodes are kept.
//
// Package daemon doesn't include this strategy, so that programs without it don't compile pgx. To include it, add
// [Kind] to daemon.Options.Strategies.
package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"gonode/strategy"
)

// DefaultInterval is the default time between two heartbeats, as in libcluster_postgres.
const DefaultInterval = 5 * time.Second

const (
	minInterval = 10 * time.Millisecond
	maxChannel  = 63 // the length in bytes to which PostgreSQL truncates identifiers
)

// Strategy finds nodes with PostgreSQL's LISTEN and NOTIFY. It takes the name of the node from the context of
// Run; see [strategy.Local]. Don't change a Strategy while it runs.
//
// Connection settings that are set neither in a field nor in the URL come from libpq's environment variables, such as
// PGHOST and PGPASSWORD. The password can also come from ~/.pgpass.
type Strategy struct {
	// URL describes the connection, in the format of libpq or Ecto: postgres://user:password@host:5432/database. The
	// fields below override its parts. It never appears in logs or errors. Its query may contain the connection
	// settings of libpq, and Postgrex's ssl, hostname, username, socket and socket_dir. Other parameters are ignored.
	URL string `config:"url" secret:"true"`

	// Host is the host of the server, or the directory of its Unix socket. Without a URL, the default is localhost.
	Host string `config:"hostname,host,socket_dir" default:"(from url or PGHOST, or localhost)"`

	// Port is the port of the server. The default is 5432.
	Port int `config:"port" default:"(from url or PGPORT, or 5432)" max:"65535"`

	// User is the role to connect as. The default is the name of the operating system's user.
	User string `config:"username" default:"(from url or PGUSER, or the current user)"`

	// Password is the password of the role. It never appears in logs or errors.
	Password string `config:"password" secret:"true"`

	// Database is the database, which must be the same for all nodes. The default is the name of the role.
	Database string `config:"database" default:"(from url or PGDATABASE, or the username)"`

	// SSLMode is libpq's sslmode, such as "require". As in Postgrex, "true" means "verify-full" and "false" means
	// "disable". The default is "verify-full" if SSLRootCert, sslrootcert or PGSSLROOTCERT names a CA, and "prefer" otherwise.
	SSLMode string `config:"ssl" default:"(from url or PGSSLMODE; else true with a CA, and prefer without)"`

	// SSLRootCert is the path of a PEM file with the CA certificates that verify the server, instead of the system's.
	SSLRootCert string `config:"ssl_ca_file" path:"true" default:"(the system's CA certificates)"`

	// Parameters are additional connection parameters in the form name=value, such as "application_name=shop". Those
	// that are not connection settings of libpq are sent to the server.
	Parameters []string `config:"parameters" pairs:"true" default:"(none)"`

	// Channel is the name of the channel. It is case-sensitive, and only its first 63 bytes count. It is required.
	// Set it on the Elixir nodes too, because libcluster_postgres otherwise derives it from the cookie, which then reaches
	// the database's log. The name never appears in gonode's logs or errors.
	//
	// Postgrex can't listen on a name longer than 63 bytes. libcluster_postgres before 0.2, and copies of its
	// Cluster.Strategy.Postgres, need a lowercase name, because they listen on the name as written but send to its
	// lowercase form.
	Channel string `config:"channel_name" secret:"true"`

	// Interval is the time between two heartbeats. If zero, DefaultInterval is used. It also determines when a silent
	// node is removed, so if the other nodes use a longer interval, set the same value here.
	Interval time.Duration

	// Silent keeps the strategy from announcing the node. A hidden node is never announced.
	Silent bool

	// Logger receives warnings. If nil, nothing is logged. The node logs connection failures in any case.
	Logger *slog.Logger

	dial pgconn.DialFunc // replaces the network in tests
}

var _ strategy.Strategy = (*Strategy)(nil)

// String returns "postgres", the strategy's name for logs.
func (*Strategy) String() string { return "postgres" }

// Check validates the fields without contacting the database. It returns a *[strategy.FieldError] for each
// invalid field, combined with errors.Join. If pgx rejects the connection settings or cannot read a certificate file,
// Check returns an error of another type. Run calls Check before it starts.
func (s *Strategy) Check() error {
	var errs []error
	add := func(field, format string, args ...any) { errs = append(errs, fieldError(field, format, args...)) }
	if s.Port < 0 || s.Port > 65535 {
		add("Port", "%d: want 1 to 65535", s.Port)
	}
	modes := []string{"disable", "allow", "prefer", "require", "verify-ca", "verify-full"}
	if s.SSLMode != "" && !slices.Contains(modes, sslMode(s.SSLMode)) {
		add("SSLMode", "%.40q: want true, false, or one of %s", s.SSLMode, strings.Join(modes, ", "))
	}
	for i, parameter := range s.Parameters {
		// Parameters are displayed with the configuration, so they must not contain a password.
		if name, _, ok := strings.Cut(parameter, "="); !ok || name == "" {
			add(fmt.Sprintf("Parameters[%d]", i), "want name=value, such as application_name=shop")
		} else if strings.HasSuffix(name, "password") {
			add(fmt.Sprintf("Parameters[%d]", i), "parameters are not kept secret: put the password into the URL")
		}
	}
	if s.Channel == "" {
		add("Channel", "is missing: give all nodes the same channel_name, such as cluster")
	}
	if strings.Contains(s.Channel, "\x00") {
		add("Channel", "contains a NUL character, which PostgreSQL does not allow")
	}
	if s.Interval != 0 && s.Interval < minInterval {
		add("Interval", "%s: want at least %s", s.Interval, minInterval)
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	_, err := s.config()
	return err
}

func fieldError(field, format string, args ...any) error {
	return &strategy.FieldError{Strategy: "postgres", Field: field, Problem: fmt.Sprintf(format, args...)}
}

// Settle returns how long to listen in order to receive a heartbeat from every node, or for the connection
// attempt to time out.
func (s *Strategy) Settle() time.Duration { return max(s.interval(), timeout) + time.Second }

func (s *Strategy) interval() time.Duration { return cmp.Or(s.Interval, DefaultInterval) }
func (s *Strategy) logger() *slog.Logger    { return cmp.Or(s.Logger, slog.New(slog.DiscardHandler)) }

// channel returns s.Channel, truncated to maxChannel bytes.
func (s *Strategy) channel() string {
	if len(s.Channel) <= maxChannel {
		return s.Channel
	}
	s.logger().Warn(
		"the name of the PostgreSQL channel is longer than 63 bytes, so Elixir nodes can't listen on it",
		"hint", "set a shorter channel_name on all nodes",
	)
	return strings.ToValidUTF8(s.Channel[:maxChannel], "") // truncate at a character boundary, as PostgreSQL does
}
