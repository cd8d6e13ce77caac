package doctor

// The levels of findings.
const (
	LevelOK   = "ok"
	LevelNote = "note" // harmless by itself
	LevelWarn = "warn" // may be the problem
	LevelBad  = "bad"  // is a problem
)

// The causes of findings, for programs.
const (
	causeNameForm      = "name_form"      // one name is long, the other short
	causeDNS           = "dns"            // the host name has no address
	causeHostLoopback  = "host_loopback"  // the name of this host has only loopback addresses
	causeNoEPMD        = "no_epmd"        // nothing listens on epmd's port
	causeEPMDInNode    = "epmd_in_node"   // a node serves as epmd for others
	causeEPMDLoopback  = "epmd_loopback"  // epmd listens on loopback only
	causeEPMDFiltered  = "epmd_filtered"  // epmd's port doesn't respond
	causeEPMD          = "epmd"           // another failure of epmd
	causeNotRegistered = "not_registered" // the node isn't registered with epmd
	causePortClosed    = "port_closed"    // nothing listens on the port that epmd lists
	causePortFiltered  = "port_filtered"  // that port doesn't respond
	causeHangs         = "node_hangs"     // it accepts connections but doesn't respond
	causeTLS           = "tls"            // TLS on one side only
	causeCertificate   = "certificate"    // one side rejects the certificate of the other
	causeNotErlang     = "not_erlang"     // another program listens on the node's port
	causeWrongName     = "wrong_name"     // the node there has another name
	causeCookie        = "cookie"         // the cookies differ
	causeFlags         = "flags"          // one lacks features that the other requires
	causeNotAllowed    = "not_allowed"    // net_kernel:allow/1
	causeNameInUse     = "name_in_use"    // another node has our name
	causeHandshake     = "handshake"      // another failure of the handshake
	causeHidden        = "hidden"         // hidden nodes aren't listed by nodes()
	causeNoBEAM        = "no_beam"        // not an Erlang node, so it can't be queried further
	causeMeshHole      = "mesh_hole"      // two nodes aren't connected
	causeConnectAll    = "connect_all"    // -connect_all false
	causeMulticast     = "multicast"      // no network interface supports it
	causeUnreachable   = "unreachable"    // the network between the hosts fails
	causeRBAC          = "rbac"           // the Role doesn't allow what the strategy needs
	causeKubernetes    = "kubernetes"     // the API server can't be reached
)

// Finding is the result of one check.
type Finding struct {
	Level   string `json:"level"`
	Check   string `json:"check"`             // name, dns, epmd, tcp, handshake, mesh, ...
	Subject string `json:"subject,omitempty"` // one or two nodes; empty for this host
	Cause   string `json:"cause,omitempty"`   // empty if everything is fine
	Text    string `json:"text"`
	Why     string `json:"why,omitempty"`
	Fix     string `json:"fix,omitempty"`   // what to do
	Error   string `json:"error,omitempty"` // the text of Err; set by the command
	Exit    int    `json:"exit"`            // the exit code; set by the command

	Err error `json:"-"`
}

func ok(check, subject, text string) Finding {
	return Finding{Level: LevelOK, Check: check, Subject: subject, Text: text}
}

func bad(check, subject, cause, text, fix string) Finding {
	return Finding{Level: LevelBad, Check: check, Subject: subject, Cause: cause, Text: text, Fix: fix}
}

// because adds the error that shows the problem.
func (f Finding) because(err error) Finding {
	f.Err = err
	return f
}
