package health

import (
	"slices"
	"time"
)

var certificatesRule = rule{
	area:  "certificates",
	kinds: []string{KindCertificate},
	needs: []Query{QueryCertificates},
	find:  perNode(certificates),
}

const expiryWarning = 14 * 24 * time.Hour // certificates that expire within this time are reported

// Certificate is a certificate that a node uses for connections to other nodes.
type Certificate struct {
	File string    `json:"file"`
	End  time.Time `json:"end"`
}

// certificates finds a node whose certificate expires soon.
func certificates(v *view, n *Node) []Problem {
	last, ok := n.Latest()
	if !ok || len(n.Scan.Certificates) == 0 {
		return nil
	}
	first := slices.MinFunc(n.Scan.Certificates, func(a, b Certificate) int { return a.End.Compare(b.End) })
	left := first.End.Sub(last.At)
	if left > expiryWarning {
		return nil
	}
	p := Problem{
		Kind:  KindCertificate,
		about: first.File,
		Level: Warn,
		Text:  "The certificate of " + v.short[n.Name] + " expires in " + duration(left),
		many:  "have certificates that expire soon",
		Note:  "certificate expiry",
		Why:   "After that, no node can connect to it, and lost connections can't be restored.",
		Fix:   "Renew " + first.File + ". New connections use it within minutes, without a restart.",
	}
	if left <= 0 {
		p.Level = Bad
		p.Text = "The certificate of " + v.short[n.Name] + " has expired"
		p.Why = "No node can connect to it, and lost connections can't be restored."
	}
	return []Problem{p}
}
