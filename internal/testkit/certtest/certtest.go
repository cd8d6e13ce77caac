// Package certtest issues certificates for tests.
package certtest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
)

// Authority is a certificate authority. Its files are in a temporary directory that is removed when the test ends.
type Authority struct {
	File string // path of the CA certificate

	t    testing.TB
	dir  string
	cert *x509.Certificate
	key  crypto.Signer
}

// New creates a certificate authority with a new key.
func New(t testing.TB) *Authority {
	t.Helper()
	a := &Authority{t: t, dir: t.TempDir()}
	a.cert = a.template("authority " + rand.Text()[:6])
	a.cert.IsCA = true
	a.cert.BasicConstraintsValid = true
	a.cert.KeyUsage = x509.KeyUsageCertSign
	a.File, a.key = a.sign("ca.pem", a.cert, nil)
	return a
}

// Intermediate returns a new authority whose certificate is signed by a.
func (a *Authority) Intermediate() *Authority {
	a.t.Helper()
	intermediate := &Authority{t: a.t, dir: a.t.TempDir()}
	intermediate.cert = a.template("authority " + rand.Text()[:6])
	intermediate.cert.IsCA = true
	intermediate.cert.BasicConstraintsValid = true
	intermediate.cert.KeyUsage = x509.KeyUsageCertSign
	intermediate.File, intermediate.key = a.sign("intermediate.pem", intermediate.cert, a.key)
	return intermediate
}

// Issue writes a new certificate and its key to a file and returns the path. An existing file is replaced. The
// certificate is valid for an hour and can be used by servers and clients. All names become DNS names, even IP addresses.
// Options such as [IP] and [Expired] modify the certificate before it is signed.
func (a *Authority) Issue(file string, names []string, change ...func(*x509.Certificate)) string {
	a.t.Helper()
	cert := a.template(file)
	cert.DNSNames, cert.KeyUsage = names, x509.KeyUsageDigitalSignature
	cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	for _, f := range change {
		f(cert)
	}
	path, _ := a.sign(file, cert, a.key)
	return path
}

// Server returns the configuration of a TLS server with a new certificate.
func Server(t testing.TB) *tls.Config {
	t.Helper()
	file := New(t).Issue("server.pem", nil)
	pair, err := tls.LoadX509KeyPair(file, file)
	require.NoError(t, err)
	return &tls.Config{Certificates: []tls.Certificate{pair}}
}

// IP returns an option for Issue that adds an IP address to a certificate.
func IP(ip string) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.IPAddresses = append(c.IPAddresses, net.ParseIP(ip)) }
}

// Expired is an option for Issue that creates an already expired certificate.
func Expired(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }

// ServerOnly is an option for Issue that restricts the certificate to servers.
func ServerOnly(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }

// Write creates or atomically replaces a file in the authority's directory, and returns its path.
func (a *Authority) Write(file, text string) string {
	a.t.Helper()
	// Use forward slashes, because tests put the path into Erlang strings, where a backslash is an escape character.
	path := filepath.ToSlash(filepath.Join(a.dir, file))
	require.NoError(a.t, os.WriteFile(path+".new", []byte(text), 0o600))
	require.NoError(a.t, os.Rename(path+".new", path))
	return path
}

func (a *Authority) template(name string) *x509.Certificate {
	a.t.Helper()
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	require.NoError(a.t, err)
	return &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
}

// sign creates a key, signs its certificate and writes both to a file. If signer is nil, the certificate is
// self-signed.
func (a *Authority) sign(file string, cert *x509.Certificate, signer crypto.Signer) (string, crypto.Signer) {
	a.t.Helper()
	key, err := newKey()
	require.NoError(a.t, err)
	if signer == nil {
		signer = key
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, a.cert, key.Public(), signer)
	require.NoError(a.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(a.t, err)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	return a.Write(file, text), key
}

// newKey returns an ECDSA key, which is quick to generate, or an RSA key for tests with OTP 26. Over TLS 1.2, a server of
// that release refuses Go clients if it has an ECDSA certificate (erlang/otp#8376).
func newKey() (crypto.Signer, error) {
	if testenv.Listed("otp26") {
		return rsa.GenerateKey(rand.Reader, 2048)
	}
	return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
}
