package tlsdist

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"gonode/dist/handshake"
)

// nameOf returns the name that the certificate of a node on host must have, or "" if any will do.
func (o *options) nameOf(host string) string {
	switch {
	case o.noSNI:
		return ""
	case o.sni != "":
		return o.sni
	}
	return host
}

// check returns an error if a peer's certificate isn't valid for the given usage and host name. It replaces the check in
// crypto/tls in order to accept IP addresses in the forms that different OTP releases use, and to add hints to errors.
func (r *role) check(state tls.ConnectionState, usage x509.ExtKeyUsage, name string) error {
	if !r.verify {
		return nil
	}
	if len(state.PeerCertificates) == 0 {
		if r.required {
			return refuse(errors.New("none was sent"), "add certfile and keyfile to its client options, "+
				"or {fail_if_no_peer_cert, false} to this node's server options")
		}
		return nil
	}
	leaf := state.PeerCertificates[0]
	opts := x509.VerifyOptions{
		Roots:         r.authorities,
		Intermediates: x509.NewCertPool(),
		KeyUsages:     []x509.ExtKeyUsage{usage},
	}
	for _, c := range state.PeerCertificates[1:] {
		opts.Intermediates.AddCert(c)
	}
	chains, err := leaf.Verify(opts)
	if err != nil {
		return refuse(err, remedy(err, leaf))
	}
	if !slices.ContainsFunc(chains, func(chain []*x509.Certificate) bool { return len(chain)-2 <= r.depth }) {
		return refuse(fmt.Errorf("more than %d intermediate CAs in its chain", r.depth), "increase depth")
	}
	if name != "" && !hasName(leaf, name) {
		return refuse(fmt.Errorf("it is valid for %s, not for %s", namesIn(leaf), name), "issue one for the host in the node name")
	}
	return nil
}

func refuse(err error, hint string) error {
	return &handshake.Error{
		Kind: handshake.ErrCertificate,
		Err:  fmt.Errorf("certificate of the peer: %w", err),
		Hint: hint,
	}
}

// remedy returns the hint for a certificate that fails verification.
func remedy(err error, leaf *x509.Certificate) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Sprintf("it was issued by %q: add that CA to this node's CA file", leaf.Issuer)
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		switch e.Reason {
		case x509.Expired:
			return "renew the certificate, or correct the clock"
		case x509.IncompatibleUsage:
			return usageRemedy
		}
	}
	return "issue a new certificate"
}

const usageRemedy = "issue it with the extended key usages serverAuth and clientAuth"

// hasName reports whether a certificate is valid for a host. Like OTP 25 and earlier, it accepts an IP address that is
// listed as a DNS name, and falls back to the common name if the certificate has no alternative names.
func hasName(cert *x509.Certificate, host string) bool {
	if cert.VerifyHostname(host) == nil || slices.Contains(cert.DNSNames, host) {
		return true
	}
	return hasOnlyCommonName(cert) && strings.EqualFold(cert.Subject.CommonName, host)
}

func hasOnlyCommonName(cert *x509.Certificate) bool {
	return len(cert.DNSNames)+len(cert.IPAddresses)+len(cert.URIs)+len(cert.EmailAddresses) == 0
}

// namesIn lists the names for which a certificate is valid.
func namesIn(cert *x509.Certificate) string {
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		if !slices.Contains(names, ip.String()) {
			names = append(names, ip.String())
		}
	}
	if names == nil {
		return fmt.Sprintf("no host (its common name is %q)", cert.Subject.CommonName)
	}
	return strings.Join(names, ", ")
}

// flaw returns the reason why other nodes may refuse the certificate of this node, or nil if there is none. If name is
// not empty, the certificate must be valid for that name.
func (r *role) flaw(usage x509.ExtKeyUsage, name string) error {
	if r.leaf == nil {
		return errors.New("this node has no certificate")
	}
	switch {
	case time.Now().After(r.leaf.NotAfter):
		return fmt.Errorf("the certificate of this node expired at %s", r.leaf.NotAfter.Format(time.RFC3339))
	case !allowsUsage(r.leaf, usage):
		return errors.New("the certificate of this node lacks a key usage: " + usageRemedy)
	case name == "":
		return nil
	}
	return r.nameFlaw(name)
}

// allowsUsage reports whether a certificate has an extended key usage. One that lists none has them all.
func allowsUsage(cert *x509.Certificate, usage x509.ExtKeyUsage) bool {
	usages := cert.ExtKeyUsage
	return usages == nil || slices.Contains(usages, usage) || slices.Contains(usages, x509.ExtKeyUsageAny)
}

// nameFlaw returns the reason why some OTP release won't accept the certificate of this node for name, or nil.
func (r *role) nameFlaw(name string) error {
	if !hasName(r.leaf, name) {
		return fmt.Errorf("the certificate of this node is valid for %s, not for %s", namesIn(r.leaf), name)
	}
	if hasOnlyCommonName(r.leaf) {
		return fmt.Errorf("the certificate of this node has only a common name, which OTP 26 and later ignore: add the name DNS:%s", name)
	}
	if net.ParseIP(name) != nil {
		hasBothForms := r.leaf.VerifyHostname(name) == nil && slices.Contains(r.leaf.DNSNames, name)
		if !hasBothForms {
			return fmt.Errorf("the certificate of this node needs two names: IP:%s for OTP 26 and later, DNS:%s for earlier releases", name, name)
		}
		return nil
	}
	isListed := slices.ContainsFunc(r.leaf.DNSNames, func(listed string) bool { return strings.EqualFold(listed, name) })
	if !isListed && !r.wildcards {
		return fmt.Errorf("the certificate of this node has %s only as a wildcard, which Erlang nodes accept only with "+
			"customize_hostname_check", name)
	}
	return nil
}
