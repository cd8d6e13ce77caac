package problems

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/pflag"

	"gonode/internal/cli"
	"gonode/internal/inspect/doctor"
	"gonode/internal/util/input"
	"gonode/strategy/kubernetes"
)

type kubernetesFlags struct{ lookup, namespace, kubeconfig string }

func (f *kubernetesFlags) add(fs *pflag.FlagSet) {
	cli.AddChoice(fs, &f.lookup, cli.Flag{
		Name: "kubernetes",
		Help: "check that the kubernetes strategy is allowed to list and watch these objects",
	}, string(kubernetes.LookupEndpointSlices), string(kubernetes.LookupEndpoints), string(kubernetes.LookupPods))
	cli.AddValue(fs, &f.namespace, input.Name, cli.Flag{
		Name: "kubernetes-namespace", Type: "namespace",
		Help: "namespace for --kubernetes (default from the pod or the kubeconfig)",
	})
	cli.AddValue(fs, &f.kubeconfig, input.Path, cli.Flag{
		Name: "kubeconfig", Type: "file", Help: "kubeconfig file for --kubernetes (default as for kubectl)",
	})
}

// check tests each permission that the kubernetes strategy needs. In a pod, it runs even without --kubernetes, but then
// a failure is only informational.
func (f *kubernetesFlags) check(ctx context.Context, a *cli.App, timeout time.Duration) []doctor.Finding {
	required := f.lookup != ""
	if !required {
		if host, _ := a.LookupEnv("KUBERNETES_SERVICE_HOST"); host == "" {
			return nil
		}
	}
	s := &kubernetes.Strategy{Lookup: kubernetes.Lookup(f.lookup), Namespace: f.namespace, Kubeconfig: f.kubeconfig}
	timed, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tried, err := s.Access(timed)
	var permissions []doctor.Permission
	for _, access := range tried {
		permissions = append(permissions, permission(access))
	}
	return doctor.Kubernetes(permissions, err, required)
}

// permission converts access to the equivalent type in package doctor, which can't import package kubernetes.
func permission(access kubernetes.Access) doctor.Permission {
	p := doctor.Permission{
		Server: access.Server, Verb: access.Rule.Verbs[0], Resource: access.Rule.Resource, Namespace: access.Namespace,
		Err: access.Err, Reason: access.Err,
	}
	if e, ok := errors.AsType[*kubernetes.APIError](access.Err); ok {
		p.Reason, p.Remedy = e.Err, e.Hint
		if _, isMissing := e.Missing(); isMissing {
			p.Denied = true
			p.Err = cli.WithCode(cli.ExitRefused, e)
		}
	}
	return p
}
