package kubernetes

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Rule is an RBAC rule: the verbs that are allowed on a resource.
type Rule struct {
	Group    string // API group; empty for the core group
	Resource string
	Verbs    []string
}

// String returns the rule as a single line of YAML.
func (r Rule) String() string {
	return fmt.Sprintf("{apiGroups: [%q], resources: [%q], verbs: [%s]}", r.Group, r.Resource, quoted(r.Verbs))
}

func quoted(words []string) string {
	all := make([]string, len(words))
	for i, w := range words {
		all[i] = fmt.Sprintf("%q", w)
	}
	return strings.Join(all, ", ")
}

// Rule returns the permissions that the strategy needs in its namespace.
func (s *Strategy) Rule() Rule {
	r := s.resource()
	return Rule{Group: r.group, Resource: r.name, Verbs: []string{verbList, verbWatch}}
}

// Role returns YAML for kubectl apply that defines a Role with the permissions that the strategy needs, and a
// RoleBinding for a service account. The arguments identify the service account of the pod that runs the Go
// node. If account is empty, "default" is used. If namespace is empty, s.Namespace is used, or "default" if
// that is empty too.
func (s *Strategy) Role(namespace, account string) string {
	account = cmp.Or(account, "default")
	namespace = cmp.Or(namespace, s.Namespace, "default")
	r := s.Rule()
	role := "gonode-" + r.Resource // named after the resource, so that Roles for different Lookups don't collide
	return fmt.Sprintf(`apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: %[1]q
  namespace: %[2]q
rules:
  - apiGroups: [%[3]q]
    resources: [%[4]q]
    verbs: [%[5]s]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: %[6]q
  namespace: %[2]q
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: %[1]q
subjects:
  - kind: ServiceAccount
    name: %[7]q
    namespace: %[8]q
`, role, cmp.Or(s.Namespace, namespace), r.Group, r.Resource, quoted(r.Verbs), role+"-"+account, account, namespace)
}

// Access is the result of testing one verb; see [Strategy.Access].
type Access struct {
	Rule      Rule // contains only the tested verb
	Namespace string
	Server    string // URL of the API server
	Err       error  // nil if the request succeeded, otherwise an *APIError
}

// Access tests each verb that the strategy needs, by listing one object and briefly opening a watch. It
// ignores the fields that only affect node names. It returns an error if there is no usable configuration for
// the API server; failed requests are reported in the results.
func (s *Strategy) Access(ctx context.Context) ([]Access, error) {
	a, err := s.connect()
	if err != nil {
		return nil, err
	}
	defer a.close()
	from := &source{a, newMirror(), func(context.Context) {}}
	_, listed := from.ListWithContext(ctx, meta.ListOptions{Limit: 1})
	w, watched := from.WatchWithContext(ctx, meta.ListOptions{TimeoutSeconds: new(int64(1))})
	if watched == nil {
		w.Stop()
	}
	result := func(verb string, err error) Access {
		return Access{
			Rule:      Rule{a.resource.group, a.resource.name, []string{verb}},
			Namespace: a.namespace,
			Server:    a.server,
			Err:       err,
		}
	}
	return []Access{result(verbList, listed), result(verbWatch, watched)}, nil
}

// APIError describes a failed request to the API server. It wraps the error from client-go, which is an
// *errors.StatusError from k8s.io/apimachinery if the server responded.
type APIError struct {
	Server    string // URL of the API server
	Verb      string // list or watch
	Group     string // API group of the resource; empty for the core group
	Resource  string // endpointslices, endpoints or pods
	Namespace string

	Err  error  // the cause
	Hint string // a remedy; may be empty
}

// Error returns a message that includes the request, the cause and the hint.
func (e *APIError) Error() string {
	text := fmt.Sprintf("kubernetes: %s %s in namespace %q at %s: %v", e.Verb, e.Resource, e.Namespace, e.Server, e.Err)
	if e.Hint != "" {
		text += "; " + e.Hint
	}
	return text
}

// Unwrap returns Err.
func (e *APIError) Unwrap() error { return e.Err }

// Missing returns the rule that must be added to a Role for the request to succeed. If the request failed for
// a reason other than missing permissions, ok is false.
func (e *APIError) Missing() (rule Rule, ok bool) {
	return Rule{Group: e.Group, Resource: e.Resource, Verbs: []string{e.Verb}}, apierrors.IsForbidden(e.Err)
}

// explain returns err as an *APIError with a hint. It removes details that vary, so that repeated
// errors have the same message.
func (a *api) explain(verb string, err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // drop the long URL from the message
	}
	if e, ok := err.(*net.OpError); ok {
		same := *e
		same.Source = nil // drop the local address, whose port differs each time
		err = &same
	}
	e := &APIError{
		Server:    a.server,
		Verb:      verb,
		Group:     a.resource.group,
		Resource:  a.resource.name,
		Namespace: a.namespace,
		Err:       err,
	}
	e.Hint = a.hint(e)
	return e
}

// hint returns a remedy for an error.
func (a *api) hint(e *APIError) string {
	if rule, ok := e.Missing(); ok {
		hint := fmt.Sprintf("add to a Role in namespace %q that is bound to this account: %s", e.Namespace, rule)
		// Roles written for libcluster don't allow the default lookup.
		if e.Resource == string(LookupEndpointSlices) {
			hint = "if the Role allows only endpoints or pods, as those for libcluster do, set lookup: endpoints or " +
				"lookup: pods, which need list and watch; otherwise " + hint
		}
		return hint
	}
	if apierrors.IsUnauthorized(e.Err) {
		return "the API server rejects " + a.identity + ", which is wrong, expired or revoked"
	}
	if apierrors.IsNotFound(e.Err) {
		version := strings.TrimPrefix(a.resource.group+"/"+a.resource.version, "/")
		return "the API server has no " + version + " " + a.resource.name +
			": try another lookup, and check that the URL belongs to Kubernetes"
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](e.Err); ok {
		return "the server's certificate is not signed by " + a.authority + ", so it may belong to another cluster"
	}
	if _, ok := errors.AsType[x509.HostnameError](e.Err); ok {
		return "use a host name that the server's certificate contains"
	}
	if _, ok := errors.AsType[x509.CertificateInvalidError](e.Err); ok {
		return "the server's certificate is invalid: check the clock of this machine"
	}
	if _, ok := errors.AsType[*net.OpError](e.Err); ok || errors.Is(e.Err, errNoResponse) {
		return "check that the API server is up, and that this machine can reach it"
	}
	return ""
}
