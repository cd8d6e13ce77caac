package await

import "strings"

// A Request runs on the booting node. It is either a search or a list of handshakes.
type Request struct {
	Search     Search
	Handshakes []string // the strangers to which it opens a hidden connection, and closes that again
	IsRetry    bool     // the previous request has failed
}

// Findings are the result of a [Request].
type Findings struct {
	Sightings []Sighting
	Accepts   map[string]bool // whether each stranger has accepted, if it has responded in time
}

// A Search is a set of nodes for the booting node to look for. An entry without an @ stands for any node on that host.
type Search map[string]bool

// A Sighting is a running node that a search has found. A search omits the nodes that the booting node is connected to.
type Sighting struct {
	Name           string
	PortResponds   bool // otherwise, it is only registered with epmd
	HasOtherCookie bool // the booting node has another cookie for it than for the local node
}

// searchFor returns the search that can complete the evidence.
func searchFor(e Evidence) Search {
	s := make(Search, len(e.missing)+len(e.Hosts))
	for name := range e.missing {
		s[name] = true
	}
	for _, host := range e.Hosts {
		s[host] = true
	}
	return s
}

// includes reports whether s looks for a node, or for all nodes on a host.
func (s Search) includes(entry string) bool {
	_, host, isNode := strings.Cut(entry, "@")
	return s[entry] || isNode && s[host]
}

// covers reports whether s looks for everything that the other search does.
func (s Search) covers(other Search) bool {
	for entry := range other {
		if !s.includes(entry) {
			return false
		}
	}
	return true
}
