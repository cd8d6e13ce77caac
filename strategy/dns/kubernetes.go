package dns

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"gonode/strategy"
)

// DefaultClusterDomain is the DNS domain of a Kubernetes cluster, unless its administrator has changed it.
const DefaultClusterDomain = "cluster.local"

// namespaceFile contains the pod's namespace. It is missing if the pod has no service account token.
const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// Kubernetes describes a headless service (clusterIP: None) whose pods run nodes. Its methods return
// strategies that use the cluster's DNS and therefore need no API permissions. Many clusters cache
// records for 30 seconds, so a new pod can take about 40 seconds to be discovered.
//
// To discover pods that are not yet ready, set publishNotReadyAddresses on the headless service. Don't set it on a
// service that has clients, because their requests would go to those pods too.
type Kubernetes struct {
	// Service is the name of the service. It may include the namespace, as in "shop.prod", or be fully
	// qualified, as in "shop.prod.svc.cluster.local". Required.
	//
	// Like libcluster, the DNS method also accepts other DNS names, such as Docker Swarm's "tasks.shop". Outside a pod,
	// a name that could mean service.namespace is tried that way first, and looked up as written if that finds no
	// addresses.
	Service string `config:"service"`

	// Namespace is the namespace of the service. If empty, the current pod's namespace is used.
	Namespace string `config:"namespace" default:"(the pod's namespace)"`

	// Basename sets [Strategy.Basename].
	Basename string `config:"basename,application_name" default:"(all nodes in epmd at each address)"`

	// ClusterDomain is the DNS domain of the cluster. If empty, it is taken from the pod's /etc/resolv.conf,
	// falling back to DefaultClusterDomain.
	ClusterDomain string `config:"cluster_domain" default:"(from resolv.conf, or cluster.local)"`

	// Type is the record type that the DNS method looks up: TypeA or TypeAAAA. If zero, both are looked up.
	// For a dual-stack service, the strategy then uses the address family of Strategy.Self, or IPv4 if Self
	// contains no address.
	Type Type `config:"type" only:"kubernetes-dns" default:"(the type of this node's address, or A)"`

	// PortName restricts the SRV method to the records of one service port. If empty, the records of all
	// ports are used.
	PortName string `config:"port_name" only:"kubernetes-dns-srv" default:"(all ports)"`

	// UsePort makes the SRV method connect to the port named by PortName instead of looking up the port in
	// epmd.
	UsePort bool `config:"use_port" only:"kubernetes-dns-srv" default:"false"`

	root string // root of the pod's file system; set by tests
}

// DNS returns the kubernetes-dns strategy, for nodes that are named after their pod's IP address, such as
// basename@10.1.2.3. Set the strategy's other fields, such as Interval, before running it. If k is invalid, the
// error joins a *[strategy.FieldError] for each invalid field.
func (k Kubernetes) DNS() (*Strategy, error) {
	const preset = "kubernetes-dns"
	asWritten := Query{Name: k.Service, Type: k.Type}
	isPlainName := k.Namespace == "" && strings.Contains(k.Service, ".") && nameProblem(k.Service) == ""
	if isPlainName && isInvalidLabel(k.split().Service) { // not a Kubernetes service name, so treat it as a plain DNS name
		k.Service, _, _ = strings.Cut(k.Service, ".")
		if err := k.check(preset); err != nil {
			return nil, err
		}
		return &Strategy{preset: preset, oneFamily: true, Basename: k.Basename, Queries: []Query{asWritten}}, nil
	}
	s, err := k.strategy(preset, Query{Type: k.Type})
	if err != nil {
		return nil, err
	}
	if isPlainName && !k.isInPod() {
		s.fallback = asWritten.Name
	}
	return s, nil
}

func (k Kubernetes) isInPod() bool { return k.read(namespaceFile) != "" || k.searchDomain() != "" }

// SRV returns the kubernetes-dns-srv strategy, for nodes that are named after their pod's host name, as in a
// StatefulSet: basename@app-0.service.namespace.svc.cluster.local. Set the strategy's other fields, such as
// Interval, before running it. If k is invalid, the error joins a *[strategy.FieldError] for each invalid field.
func (k Kubernetes) SRV() (*Strategy, error) {
	return k.strategy("kubernetes-dns-srv", Query{Type: TypeSRV, UsePort: k.UsePort})
}

func (k Kubernetes) strategy(preset string, q Query) (*Strategy, error) {
	k = k.split()
	if err := k.check(preset); err != nil {
		return nil, err
	}
	s := &Strategy{preset: preset, oneFamily: true, Basename: k.Basename}
	if q.Type == TypeSRV && k.PortName != "" {
		s.portName = k.PortName
		q.Name = "_" + k.PortName + "._tcp."
	}
	q.Name += k.Service
	if namespace := k.namespace(); !isInvalidLabel(namespace) { // otherwise, rely on the pod's search domains
		q.Name += "." + namespace + ".svc." + k.domain() + "."
	}
	s.Queries = []Query{q}
	return s, nil
}

// split breaks up a qualified Service such as "shop.prod.svc.cluster.local" into Service, Namespace and ClusterDomain. It
// returns k unchanged if the name has another form, or conflicts with a Namespace or ClusterDomain that is already set.
func (k Kubernetes) split() Kubernetes {
	parts := strings.SplitN(strings.TrimSuffix(k.Service, "."), ".", 4)
	if len(parts) > 2 && parts[2] != "svc" {
		return k
	}
	full := k
	full.Service = parts[0]
	if len(parts) > 1 {
		if conflicts(k.Namespace, parts[1]) {
			return k
		}
		full.Namespace = parts[1]
	}
	if len(parts) > 3 {
		if conflicts(k.ClusterDomain, parts[3]) {
			return k
		}
		full.ClusterDomain = parts[3]
	}
	return full
}

// conflicts reports whether a setting is present, and differs from a part of the service's name.
func conflicts(setting, part string) bool {
	setting = strings.TrimSuffix(setting, ".")
	return setting != "" && setting != part
}

func (k Kubernetes) namespace() string {
	if k.Namespace != "" {
		return k.Namespace
	}
	return k.read(namespaceFile)
}

func (k Kubernetes) domain() string {
	if k.ClusterDomain != "" {
		return strings.TrimSuffix(k.ClusterDomain, ".") // libcluster writes the domain with a trailing dot
	}
	return cmp.Or(k.searchDomain(), DefaultClusterDomain)
}

// searchDomain returns the cluster's domain, taken from the search list in resolv.conf, or "" outside a pod.
func (k Kubernetes) searchDomain() string {
	resolver := k.read("/etc/resolv.conf") // contains a line like "search shop.svc.cluster.local svc.cluster.local"
	for word := range strings.FieldsSeq(resolver) {
		if domain, ok := strings.CutPrefix(strings.TrimSuffix(word, "."), "svc."); ok && nameProblem(domain) == "" {
			return domain
		}
	}
	return ""
}

// read returns the contents of a file in the pod, or "" on error.
func (k Kubernetes) read(path string) string {
	text, _ := os.ReadFile(filepath.Join(k.root, path))
	return strings.TrimSpace(string(text))
}

func (k Kubernetes) check(preset string) error {
	var errs []error
	add := func(field, problem string) {
		errs = append(errs, &strategy.FieldError{Strategy: preset, Field: field, Problem: problem})
	}
	if isInvalidLabel(k.Service) {
		add("Service", fmt.Sprintf("%.60q is not a valid service name: specify the nodes' headless service", k.Service))
	}
	if k.Namespace != "" && isInvalidLabel(k.Namespace) {
		add("Namespace", fmt.Sprintf("%.60q is not a valid namespace name", k.Namespace))
	}
	if err := checkBasename(k.Basename); err != nil {
		add("Basename", err.Error())
	}
	if problem := nameProblem(k.domain()); problem != "" {
		add("ClusterDomain", problem)
	}
	if k.Type == TypeSRV {
		add("Type", "want A or AAAA: for SRV records, use strategy kubernetes-dns-srv")
	}
	if k.PortName != "" && isInvalidLabel(k.PortName) {
		add("PortName", fmt.Sprintf("%.60q is not a valid port name", k.PortName))
	}
	if k.UsePort && k.PortName == "" {
		add("UsePort", "needs a port name, to identify which port to use")
	}
	return errors.Join(errs...)
}

// isInvalidLabel reports whether s is anything other than a single valid DNS label.
func isInvalidLabel(s string) bool { return strings.Contains(s, ".") || nameProblem(s) != "" }
