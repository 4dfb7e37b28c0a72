package demo

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/waf"
)

const firewallDocuments = `kind: service
name: waf
protocol: grpc
---
kind: instance
service: waf
id: waf-1
address: ` + loopback + `
port: %d
`

// lazyFirewall compiles its rules for the first request, so that they do not delay the start.
type lazyFirewall func() (*waf.Server, error)

// Check inspects a request.
func (f lazyFirewall) Check(ctx context.Context, req *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	firewall, err := f()
	if err != nil {
		return nil, err
	}
	return firewall.Check(ctx, req)
}

// startWorkers holds a lock and runs the firewall until ctx ends.
func startWorkers(ctx context.Context, home Region, running *sync.WaitGroup) error {
	conn, err := client.New(client.Config{Servers: []string{home.GRPC}})
	if err != nil {
		return err
	}
	running.Go(func() {
		// The lock is only there to be seen, so the demo continues without it.
		_, _ = conn.Acquire(ctx, "shop/indexer", client.LockValue([]byte("search-1")))
		<-ctx.Done()
		_ = conn.Close()
	})
	reporter := waf.NewReporter(func(ctx context.Context, events []*pb.FirewallEvent) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		_, err := pb.NewFirewallServiceClient(conn).ReportFirewallEvents(ctx, &pb.ReportFirewallEventsRequest{Events: events})
		return err
	})
	l, err := net.Listen("tcp", loopback+":0")
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot open a port for the firewall")
	}
	server := grpc.NewServer()
	authv3.RegisterAuthorizationServer(server, lazyFirewall(sync.OnceValues(func() (*waf.Server, error) {
		return waf.New(waf.Config{AtOnce: 1, Event: reporter.Take})
	})))
	running.Go(func() { _ = server.Serve(l) })
	running.Go(func() {
		defer server.Stop()
		reporter.Run(ctx)
	})
	return apply(ctx, home, "Start the demo", fmt.Sprintf(firewallDocuments, l.Addr().(*net.TCPAddr).Port))
}
