package dns

import (
	"fmt"
	"net"
	"strings"

	"gonode/strategy"
)

// listener is a node whose port is known from an SRV record.
type listener struct{ name, address string }

// portNames keeps SRV records that share a host from being merged into one node, by adding the port to their guessed
// names. It remembers each choice while the record exists, because the engine would take a new name for a new node.
type portNames struct {
	self   string
	chosen map[listener]string
}

// distinguish renames the nodes in set whose guessed name also belongs to another port, or to the local node. If the
// configuration has fixed the name, it sets a warning instead.
func (p *portNames) distinguish(set *strategy.Set) {
	first := make(map[string]string) // the first address of each name
	isShared := map[string]bool{p.self: true}
	for _, n := range set.Nodes {
		switch {
		case n.Address == "":
		case first[n.Name] == "":
			first[n.Name] = n.Address
		case first[n.Name] == n.Address:
		case strategy.IsPattern(n.Basename):
			isShared[n.Name] = true
		default:
			set.Warning = fmt.Sprintf("the SRV record for %s is ignored, because %s is already at %s: "+
				"if the host runs several nodes, remove basename or set it to a pattern", n.Address, n.Name, first[n.Name])
		}
	}

	chosen := make(map[listener]string)
	for i, n := range set.Nodes {
		if n.Address == "" || !strategy.IsPattern(n.Basename) {
			continue
		}
		l := listener{n.Name, n.Address}
		if name, ok := p.chosen[l]; ok {
			set.Nodes[i].Name = name
		} else if isShared[n.Name] {
			set.Nodes[i].Name = withPort(n)
		}
		chosen[l] = set.Nodes[i].Name
	}
	if len(chosen) > 0 || set.Partial == nil { // keep the choices while DNS is down
		p.chosen = chosen
	}
}

// withPort returns n's name with the port of its address added, as in go-9100@host.
func withPort(n strategy.Node) string {
	_, port, _ := net.SplitHostPort(n.Address)
	return strings.Replace(n.Name, "@", "-"+port+"@", 1)
}
