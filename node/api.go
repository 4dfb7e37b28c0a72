package node

import (
	"context"
	"net"
	"os"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/federation"
	"supercluster/internal/base/lifecycle"
	"supercluster/node/config"
	"supercluster/region/noderpc"
	"supercluster/secrets/keyring"
)

// pendingAPI is the API server, which is created while the region starts. Its validation rules take as long to compile as the
// region takes to elect a leader.
type pendingAPI struct {
	// features configure the server. They are set before any part runs.
	features []feature
	// server can be used when assembled is closed.
	server    *server.Server
	assembled chan struct{}
	// serving is closed when the ports of the server are open, and every method is served.
	serving chan struct{}
	// running is set once the ports are open. The parts that use it start one after the other.
	running *runningAPI
}

// after delays a part until the server has been created.
func (a *pendingAPI) after(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if !lifecycle.Await(ctx, a.assembled) {
			return nil
		}
		return run(ctx)
	}
}

// runningAPI is the server while it listens.
type runningAPI struct {
	stop  context.CancelFunc
	ended chan struct{}
	err   error // valid once ended is closed
}

// listen opens the ports of the native API, unless they are open already.
func (a *pendingAPI) listen(ctx context.Context, l *listeners) error {
	if a.running != nil {
		return nil
	}
	if err := reopen(ctx, l.nativePorts()); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	r := &runningAPI{stop: stop, ended: make(chan struct{})}
	a.running = r
	go func() {
		defer close(r.ended)
		r.err = a.server.Run(ctx, l.grpc, l.http)
	}()
	return nil
}

// until stops the server when ctx ends, and waits for it.
func (r *runningAPI) until(ctx context.Context) error {
	defer context.AfterFunc(ctx, r.stop)()
	<-r.ended
	return r.err
}

// handler turns a method of the server into a node RPC. A call waits until the server has been created.
func (a *pendingAPI) handler(handle func(*server.Server, context.Context, string, []byte) ([]byte, error)) rpcHandler {
	return func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		if !lifecycle.Await(ctx, a.assembled) {
			return nil, ctx.Err()
		}
		return handle(a.server, ctx, from, payload)
	}
}

// forwarded runs a call that was made in another region.
func (a *pendingAPI) forwarded(ctx context.Context, c *federation.ForwardedCall) ([]byte, error) {
	if !lifecycle.Await(ctx, a.assembled) {
		return nil, ctx.Err()
	}
	return a.server.Forwarded(ctx, c)
}

// proxies visits the proxies of all nodes, and returns the nodes that did not list theirs.
func (a *pendingAPI) proxies(ctx context.Context, visit func(*pb.Proxy)) (silent []string) {
	if !lifecycle.Await(ctx, a.assembled) {
		return []string{"the leader"}
	}
	return a.server.EachProxy(ctx, visit)
}

func (a *pendingAPI) assemble(ctx context.Context, cfg server.Config) (err error) {
	for _, f := range a.features {
		if f.api != nil {
			f.api(&cfg)
		}
	}
	if a.server, err = server.New(cfg); err != nil {
		return err
	}
	for _, f := range a.features {
		if f.services != nil {
			f.services(a.server)
		}
	}
	close(a.assembled)
	<-ctx.Done()
	return nil
}

// newAPIAssembly creates the API server in the background. It has the settings and node RPCs that belong to no other feature.
func newAPIAssembly(e env, api *pendingAPI) feature {
	c := e.config
	cfg := server.Config{
		RegionName: c.Region, Node: c.Node, Version: e.version, Dev: e.dev, Queue: e.gated, Observed: e.observed, Open: api.serving,
		Limits: server.Limits{Limits: core.Limits{
			ReadRate: float64(c.Limits.ReadRate), WriteRate: float64(c.Limits.WriteRate), OpenRate: float64(c.Limits.OpenRate),
			Watches: c.Limits.Watches,
		}, BlockingQueries: c.Consul.BlockingQueries, DeadNodeTimeout: c.Consul.DeadNodeTimeout},
		Hosts: c.HTTP.Hosts, Names: ownNames(c), OFREPOrigins: c.OFREP.Origins,
		UI: c.UI.Enabled, UIDir: c.UI.Dir, UIRegions: c.UI.Regions, Consul: c.Consul.Enabled,
		Metrics: e.telemetry.Metrics(), Log: e.log("api"), Meter: e.meter("api"), Tracer: e.telemetry.Tracer("api"),
	}
	return feature{
		parts: []lifecycle.Part{{Name: "api assembly", Run: func(ctx context.Context) error { return api.assemble(ctx, cfg) }}},
		rpcs: rpcs{
			noderpc.Ask:         api.handler((*server.Server).HandleAsk),
			noderpc.Firewall:    api.handler((*server.Server).HandleFirewall),
			noderpc.Certificate: api.handler((*server.Server).HandleCertificate),
			noderpc.Survey:      api.handler((*server.Server).HandleSurvey),
			noderpc.TenantLoad:  api.handler((*server.Server).HandleTenantLoad),
		},
	}
}

// newAPIListeners serves the native API, and then the Vault and etcd APIs if they have listeners.
func newAPIListeners(p *process, api *pendingAPI, ring *keyring.Ring) feature {
	sealed := func(ctx context.Context) bool { return ring.Status(ctx).Sealed != nil }
	return feature{parts: []lifecycle.Part{
		{Name: "api", Ready: api.serving, Run: api.after(func(ctx context.Context) error {
			if err := reopen(ctx, p.listeners.compatPorts()); err != nil {
				return err
			}
			if err := api.listen(ctx, &p.listeners); err != nil {
				return err
			}
			close(api.serving)
			return api.running.until(ctx)
		})},
		p.compatPart(vaultAPI, func(ctx context.Context, l net.Listener) error { return api.server.RunVault(ctx, l, sealed) }),
		p.compatPart(etcdAPI, func(ctx context.Context, l net.Listener) error { return api.server.RunEtcd(ctx, l) }),
	}}
}

// ownNames returns the advertised hosts of this node, and the name of its machine.
func ownNames(c config.Server) (names []string) {
	for _, addr := range []string{c.Advertise.HTTP, c.Advertise.GRPC, c.Advertise.Etcd} {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			names = append(names, host)
		}
	}
	if name, err := os.Hostname(); err == nil {
		names = append(names, name)
	}
	return names
}
