package postgres

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// maxMessage limits the size of a message from the server, in bytes. A notification's payload is under
// 8,000 bytes.
const maxMessage = 1 << 20

// config returns the connection settings. Its errors don't include any part of the URL.
func (s *Strategy) config() (*pgconn.Config, error) {
	address, err := s.connString()
	if err != nil {
		return nil, err
	}
	cfg, err := pgconn.ParseConfig(address)
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, file
	}
	if err != nil { // don't wrap err: pgx quotes the URL, and may fail to redact the password if the URL is invalid
		return nil, errors.New("invalid connection settings, " +
			"which are not shown because they may contain a password: " +
			"check the URL, the parameters, the certificates and the PG* environment variables")
	}
	cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, timeout)
	cfg.MaxProtocolMessageBodyLen = maxMessage
	isOtherServer := func(f *pgconn.FallbackConfig) bool { return f.Host != cfg.Host || f.Port != cfg.Port }
	if cfg.ValidateConnect == nil && slices.ContainsFunc(cfg.Fallbacks, isOtherServer) {
		cfg.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary // only the primary accepts LISTEN
	}
	maps.DeleteFunc(cfg.RuntimeParams, func(name, _ string) bool { return !s.isForServer(name) })
	cfg.RuntimeParams["application_name"] = cmp.Or(cfg.RuntimeParams["application_name"], "gonode")
	cfg.RuntimeParams["client_encoding"] = "UTF8"
	if s.dial != nil {
		cfg.DialFunc = s.dial
	}
	return cfg, nil
}

// isForServer reports whether a runtime parameter should be sent to the server. The server refuses connections with
// unknown parameters, and URLs often carry options for a pooler or another driver. A parameter is therefore sent only if
// libpq would send it or s.Parameters lists it.
func (s *Strategy) isForServer(name string) bool {
	return name == "application_name" || name == "options" ||
		slices.ContainsFunc(s.Parameters, func(p string) bool { return strings.HasPrefix(p, name+"=") })
}

// Warnings returns a *[strategy.FieldError] for each setting that is valid but probably unintended. Run logs them.
func (s *Strategy) Warnings() []error {
	hasCA := s.SSLRootCert != "" || strings.Contains(s.URL+strings.Join(s.Parameters, " "), "sslrootcert=")
	cfg, err := s.config()
	if !hasCA || err != nil {
		return nil
	}
	if verifiesServer(cfg.TLSConfig) {
		return nil
	}
	const problem = "has no effect, because the server's certificate is not verified: set ssl to true"
	return []error{fieldError("SSLRootCert", problem)}
}

// verifiesServer reports whether a connection checks the server's certificate, with or without its host name.
func verifiesServer(config *tls.Config) bool {
	if config == nil {
		return false
	}
	return !config.InsecureSkipVerify || config.VerifyPeerCertificate != nil
}
