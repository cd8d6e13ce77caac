package dns_test

import (
	"context"
	"fmt"

	"gonode/strategy"
	"gonode/strategy/dns"
)

func ExampleStrategy() {
	s := &dns.Strategy{
		Queries: []dns.Query{{Name: "app.example.org", Type: dns.TypeA}},
	}
	ctx, cancel := context.WithCancel(context.Background())
	out := make(chan strategy.Set)
	done := make(chan error)
	go func() { done <- s.Run(ctx, out) }() // exits when ctx is canceled
	for _, n := range (<-out).Nodes {
		fmt.Println(n.Name, "from", n.Origin)
	}
	cancel()
	fmt.Println(<-done)
	// Prints, for example:
	// app@10.0.0.2 from A record of app.example.org
	// context canceled
}

func ExampleKubernetes() {
	s, err := dns.Kubernetes{
		Service:       "app",
		Namespace:     "prod",
		ClusterDomain: "cluster.local",
		PortName:      "dist",
		UsePort:       true,
	}.SRV()
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(s, s.Queries[0].Name, s.Check())

	_, err = dns.Kubernetes{}.DNS()
	fmt.Println(err)
	// Output:
	// kubernetes-dns-srv _dist._tcp.app.prod.svc.cluster.local. <nil>
	// kubernetes-dns: Service: "" is not a valid service name: specify the nodes' headless service
}
