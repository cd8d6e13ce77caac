package postgres

import (
	"cmp"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"gonode/internal/util/input"
	"gonode/internal/util/lazy"
)

// connString returns a URL for pgx. The Strategy's fields are appended as query parameters, so they override s.URL.
func (s *Strategy) connString() (string, error) {
	base, query, err := splitURL(cmp.Or(strings.TrimSpace(s.URL), "postgres://"))
	if err != nil {
		return "", err
	}
	set := func(name, value string) {
		if value != "" {
			query = append(query, escape(name)+"="+escape(value))
		}
	}
	if s.URL == "" && os.Getenv("PGHOST") == "" && os.Getenv("PGSERVICE") == "" {
		set("host", "localhost") // as in Postgrex; pgx would look for a Unix socket
	}
	for _, parameter := range s.Parameters {
		name, value, _ := strings.Cut(parameter, "=")
		set(name, value)
	}
	set("host", s.Host)
	if s.Port != 0 {
		set("port", strconv.Itoa(s.Port))
	}
	set("user", s.User)
	set("password", s.Password)
	set("dbname", s.Database)
	set("sslmode", sslMode(s.SSLMode))
	set("sslrootcert", s.SSLRootCert)
	hasCA := hasSetting(query, "sslrootcert", "PGSSLROOTCERT")
	if hasCA && !hasSetting(query, "sslmode", "PGSSLMODE") {
		set("sslmode", "verify-full") // pgx's default, prefer, would ignore the CA
	}
	return "postgres://" + base + "?" + strings.Join(query, "&"), nil
}

// hasSetting reports whether a connection setting has a value in the query or in its environment variable.
func hasSetting(query []string, name, variable string) bool {
	for _, parameter := range query {
		if key, value, _ := strings.Cut(parameter, "="); key == name && value != "" {
			return true
		}
	}
	return os.Getenv(variable) != ""
}

// urlParts splits a URL into credentials, hosts, path and query. Like Ecto, it accepts variants of the scheme, such as
// postgis, and allows an unescaped @ in the credentials.
var urlParts = lazy.Regexp(`(?s)^(?i:ecto|postg|psql|pg)[+\w]*://(?:([^/?]*)@)?([^/?]*)(/[^?]*)?(?:\?(.*))?$`)

// splitURL converts an Ecto or libpq URL to libpq's format. It returns the part between the scheme and the query, and
// the query's parameters as name=value.
func splitURL(address string) (base string, query []string, err error) {
	m := urlParts().FindStringSubmatch(address)
	if m == nil {
		if strings.HasPrefix(address, "$") || input.Template(address) != "" {
			return "", nil, fieldError("URL", "contains a variable, which gonode does not expand: "+
				`put the URL in a file and set url_file, or export GONODE_OPTION="TOPOLOGY.url=$DATABASE_URL"`)
		}
		return "", nil, fieldError("URL", "want a URL that begins with postgres://, postgresql:// or ecto://")
	}
	user, hosts, path, parameters := m[1], m[2], m[3], m[4]
	if mayHaveUnescapedPassword(user, path, parameters) {
		return "", nil, fieldError("URL",
			"is ambiguous: except as separators, write @ as %%40, / as %%2F and ? as %%3F")
	}
	base = hosts + escapeLiterals(path)
	if user != "" {
		base = escapeLiterals(user) + "@" + base
	}
	return base, libpqParameters(parameters), nil
}

// mayHaveUnescapedPassword reports whether a password with a / or ? may have been cut short. Its parts would then be parsed as
// the host or database name, which appear in error messages.
func mayHaveUnescapedPassword(user, path, parameters string) bool {
	if strings.Contains(path, "@") {
		return true
	}
	isComplete := user != "" && path != ""
	return !isComplete && strings.Contains(parameters, "@")
}

// libpqParameters splits a query into its parameters, and translates Postgrex's connection options to those of libpq.
func libpqParameters(query string) []string {
	var all, socket []string
	for parameter := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		name = escapeLiterals(name)
		value = escapeLiterals(value)
		if name == "" {
			continue
		}
		switch name {
		case "ssl": // inserted first, so that an explicit sslmode overrides it
			all = slices.Insert(all, 0, "sslmode="+sslMode(value))
		case "hostname":
			all = append(all, "host="+value)
		case "username":
			all = append(all, "user="+value)
		case "socket_dir":
			socket = slices.Insert(socket, 0, "host="+value)
		case "socket":
			dir, port, _ := strings.Cut(value, ".s.PGSQL.")
			socket = append(socket, "host="+dir, "port="+port)
		default:
			all = append(all, name+"="+value)
		}
	}
	return append(all, socket...) // the socket goes last, so that it overrides the host
}

// special matches an escape sequence, or a character that libpq doesn't accept literally within a part of a URL.
var special = lazy.Regexp(`%[[:xdigit:]]{2}|[%@= ]`)

// escapeLiterals escapes the characters that Ecto accepts literally but libpq doesn't.
func escapeLiterals(part string) string {
	return special().ReplaceAllStringFunc(part, func(match string) string {
		if len(match) > 1 {
			return match
		}
		return escape(match)
	})
}

func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// sslMode translates the values of Postgrex's option ssl to libpq's sslmode, and returns other values unchanged.
func sslMode(ssl string) string {
	switch on, err := input.Bool(ssl); {
	case err != nil:
		return ssl
	case on:
		return "verify-full"
	}
	return "disable"
}
