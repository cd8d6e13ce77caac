package tlsdist

import (
	"fmt"

	"ergo.services/ergo/gen"
)

// misplaced lists, for each role, the options that Erlang rejects because they belong to the other role. Each value is
// the first OTP release that rejects the option, or 0 if all supported releases do.
var misplaced = map[string]map[gen.Atom]int{
	"client": {
		"client_renegotiation": 0, "honor_cipher_order": 0, "honor_ecc_order": 0,
		"dh": 26, "dhfile": 26, "fail_if_no_peer_cert": 26,
	},
	"server": {"server_name_indication": 26, "customize_hostname_check": 26},
}

// refusal returns a warning if Erlang nodes reject the option in the given role, and "" otherwise.
func refusal(role string, name gen.Atom, value any) string {
	since, isMisplaced := misplaced[role][name]
	if !isMisplaced {
		return ""
	}
	if name == "fail_if_no_peer_cert" && value == gen.Atom("false") {
		return ""
	}
	releases := "Erlang nodes"
	if since > 0 {
		releases = fmt.Sprintf("Erlang nodes since OTP %d", since)
	}
	if role == "client" {
		return releases + " with this option can't connect to other nodes, and log nothing: it is a server option, so remove it"
	}
	return releases + " with this option accept no connections: it is a client option, so remove it"
}

// Refused returns a message for each option in Config.OptFile that Erlang nodes reject, including the effect
// on those nodes.
func (t *TLS) Refused() []string {
	if t == nil {
		return nil
	}
	id := t.current.Load()
	return append(append([]string{}, id.client.refused...), id.server.refused...)
}

// acceptsNobody reports whether a server with these options requires a certificate that it never requests.
func (o options) acceptsNobody() bool { return o.required && !o.verify }

const anonymousHint = "add {fail_if_no_peer_cert, true} to the server options to reject them, as OTP 26 and later do by default"

// acceptsAnonymous reports whether a server with these options accepts peers without a certificate, although Erlang
// nodes with the same file may reject them.
func (o options) acceptsAnonymous() bool { return o.verify && !o.requiredIsSet }

// Warnings returns a message for each probable mistake in Config.OptFile, including those of [TLS.Refused].
func (t *TLS) Warnings() []string {
	all := t.Refused()
	if t != nil && t.current.Load().server.acceptsAnonymous() {
		all = append(all, "peers without a certificate are accepted: "+anonymousHint)
	}
	return all
}
