package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/lni/dragonboat/v4"
	"go.opentelemetry.io/otel/trace"

	"supercluster/api/connections"
	"supercluster/api/core"
	"supercluster/api/mesh"
	"supercluster/api/secrets"
	"supercluster/api/server"
	"supercluster/api/sso"
	"supercluster/audit"
	"supercluster/dns"
	"supercluster/federation"
	"supercluster/federation/link/shaper"
	"supercluster/health"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/certs/tlsfiles"
	"supercluster/internal/config"
	"supercluster/internal/devmode"
	"supercluster/internal/global/drain"
	"supercluster/internal/global/overrides"
	"supercluster/internal/global/timeline"
	"supercluster/internal/telemetry"
	"supercluster/limits"
	"supercluster/node/internal/readdress"
	"supercluster/node/internal/sharedaccess"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/schedule"
	"supercluster/registry/discovery"
	"supercluster/registry/live"
	"supercluster/secrets/ca"
	"supercluster/secrets/envelope"
	"supercluster/webhook"
	"supercluster/xds"
	"supercluster/xds/rollouts"
)

// start is how a process was started.
type start struct {
	config    config.Server
	dev       bool
	bootstrap bool
	version   string
	logs      io.Writer
	// joined: `join` started it.
	joined bool
	// say prints a line about this node for people; may be nil.
	say func(string)
	// ready is called once everything serves.
	ready func()
	// made is given the parts before they run; only dev uses it.
	made func(*devmode.Node, *listeners)
	// reloading is nil when nothing can be reloaded.
	reloading *reloading
	// noAdmin leaves the admin listener out: dev has one for all its regions.
	noAdmin bool
	// optionalPorts skips those of compatAPIs whose addresses are taken; only dev sets it.
	optionalPorts [compatCount]bool
	// beside are further addresses that this process listens on; only dev has some, those of its other regions.
	beside []string
	// followable are those of beside that discovery providers may follow: the other regions' addresses.
	followable []string
	// shape decides the fate of datagrams between regions; only dev has one.
	shape shaper.Rule
	// probing delays or refuses a probe of another region, and returns the delay; only dev has one.
	probing func(ctx context.Context, address string) (time.Duration, error)
}

// process is the parts of one server, made and wired, not running.
type process struct {
	start
	telemetry *telemetry.Telemetry
	listeners listeners
	tlsFiles  *tlsfiles.Identity   // nil without TLS
	sharing   *sharedaccess.Sender // nil without federation
	identity  *ca.Identity         // nil without one
	keys      keySource
	secrets   *envelope.Key // encrypts certificates and webhook secrets
	// Of the exchange with other regions; nil without an identity.
	issuer     *ca.Issuer
	trust      *ca.Trust
	federation *federation.Federation

	schedules *schedule.Runner
	webhooks  *webhook.Runner
	discovery *discovery.Runner
	timeline  *timeline.Recorder
	secret    secrets.Parts
	mesh      mesh.Parts
	issuers   *sso.Verifier
	audit     *audit.Log // nil if it is disabled

	region *region.Region
	live   *live.Runner
	health *health.Runner
	xds    *xds.Server
	// connections are those of the gRPC listener.
	connections *connections.Table
	limits      *limits.Service
	api         *server.Server
	dns         *dns.Server

	rollouts *rollouts.Runner
	drains   *drain.Controller
	// assembled is closed when api is set, serving when its ports are open.
	assembled, serving chan struct{}
}

// serve runs a server until ctx ends or a part fails.
func serve(ctx context.Context, s start) error {
	p, err := assemble(s)
	if err != nil {
		return err
	}
	defer p.listeners.close()
	if s.made != nil {
		s.made(&devmode.Node{
			Name: s.config.Region, Telemetry: p.telemetry, Identity: p.identity, Region: p.region, Live: p.live,
			Federation: p.federation, Secrets: p.secret, MeshCA: p.mesh.CA,
		}, &p.listeners)
	}
	group := lifecycle.Group{Log: p.telemetry.Log(), OnReady: s.ready}
	return group.Run(ctx, append(p.parts(), p.notifyPart())...)
}

// parts lists everything that runs, once, in start order. They stop in the reverse order.
func (p *process) parts() []lifecycle.Part {
	parts := []lifecycle.Part{
		{Name: "telemetry", Run: p.telemetry.Run},
		{Name: "reload", Run: p.runReload},
		{Name: "TLS files", Run: p.followTLS},
		{Name: "admin", Run: func(ctx context.Context) error { return p.serveAdmin(ctx) }},
		{Name: "probe", Run: func(ctx context.Context) error { return serveProbe(ctx, p.listeners.probe) }},
		{Name: "api assembly", Run: p.makeAPI},
		{Name: "join progress", Run: p.showProgress},
		{Name: "region", Run: p.region.Run, Ready: p.region.Ready(), StopWithin: 15 * time.Second},
		{Name: "live view", Run: p.live.Run, Ready: p.live.Ready()},
		{Name: "timeline", Run: p.timeline.Run, Ready: p.timeline.Ready()},
		{Name: "region name", Run: regionNameCheck{p.config, p.identity, p.region, p.federation}.run},
		p.auditPart(),
		p.keyRingPart(),
		{Name: "mesh CA", Run: p.mesh.CA.Run, Ready: p.mesh.CA.Ready()},
		{Name: "secrets check", Run: p.checkSecrets},
		{Name: "sealed leader", Run: p.runHandover},
		{Name: "backup schedules", Run: p.runSchedules},
		{Name: "webhooks", Run: p.webhooks.Run},
		{Name: "secret expiry", Run: p.runSecretExpiry},
		{Name: "override expiry", Run: overrides.Expirer{Region: p.region, Views: p.live, Log: p.telemetry.Log(), Meter: p.telemetry.Meter("overrides")}.Run},
		{Name: "virtual addresses", Run: readdress.Task{Region: p.region, Views: p.live, Log: p.telemetry.Log()}.Run},
		{Name: "secret rotation", Run: p.secret.Rotation.Run},
		leaseReaperPart(p),
		{Name: "issuer keys", Run: p.issuers.Run},
		{Name: "discovery", Run: p.discovery.Run},
		{Name: "dns", Run: p.dns.Run},
		{Name: "xds", Run: p.xds.Run, Ready: p.xds.Published()},
		// TTLs run from here, so the slow parts come first: no heartbeat can arrive until the API is open.
		{Name: "health", Run: p.health.Run, Ready: p.health.Ready()},
		{Name: "rollouts", Run: p.rollouts.Run},
		{Name: "drains", Run: p.drains.Run},
		acmePart(p),
		p.tokenSweepPart(),
		p.adminSocketPart(),
		metricsExportPart(p.telemetry),
		{Name: "api", Run: p.runAPI, Ready: p.serving},
		p.compatPart(vaultAPI, p.runVault),
		p.compatPart(etcdAPI, p.runEtcd),
		// The API would wait for these streams: their clients never end them.
		{Name: "xds streams", Run: p.xds.Drain},
		{Name: "limits", Run: p.limits.Run},
	}
	if p.federation != nil {
		parts = append(parts,
			lifecycle.Part{Name: "certificates", Run: p.issuer.Run},
			lifecycle.Part{Name: "federation", Run: p.federation.Run},
			lifecycle.Part{Name: "shared access", Run: p.sharing.Run},
			lifecycle.Part{Name: "secret replication", Run: p.secret.Replicas.Run})
	}
	return parts
}

func (p *process) runAPI(ctx context.Context) error {
	select {
	case <-p.assembled:
	case <-ctx.Done():
		return nil
	}
	if err := p.listeners.reopen(ctx); err != nil {
		return err
	}
	close(p.serving)
	return p.api.Run(ctx, p.listeners.grpc, p.listeners.http)
}

// assemble makes the parts and hands each what it needs. Ports are opened here, so that one in use is found before
// anything runs.
func assemble(s start) (p *process, err error) {
	c := s.config
	p = &process{start: s, assembled: make(chan struct{}), serving: make(chan struct{})}
	p.telemetry, err = telemetry.New(telemetry.Config{
		Level: c.Log.Level, Format: c.Log.Format, Output: cmp.Or[io.Writer](s.logs, os.Stderr),
		Endpoint: c.OTLP.Endpoint, Sample: c.OTLP.Sample,
		Version: s.version, Region: c.Region, Node: c.Node, Further: dragonboat.WriteHealthMetrics,
	})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(p.loadFiles(time.Now()), p.measureCertificates()); err != nil {
		return nil, err
	}
	if err := p.listeners.open(c, s.noAdmin); err != nil {
		return nil, err
	}
	if err := p.listeners.openCompat(c.Listen, s.optionalPorts); err != nil {
		p.listeners.close()
		return nil, err
	}
	if err := errors.Join(p.makeParts(), p.listeners.release()); err != nil {
		p.listeners.close()
		return nil, err
	}
	return p, nil
}

// loadFiles reads the certificates and keys that the configuration names.
func (p *process) loadFiles(now time.Time) (err error) {
	if err := p.loadTLS(now); err != nil {
		return err
	}
	if _, err := p.keys.configure(p.config); err != nil {
		return err
	}
	if p.identity, err = loadIdentity(p.config, now); err != nil || p.identity == nil {
		return err
	}
	p.telemetry.Log().Info("loaded the region identity", "identity", p.identity)
	return nil
}

func (p *process) makeParts() error {
	c, t := p.config, p.telemetry
	cfg := p.memberConfig()
	cfg.Listener, cfg.Bootstrap, cfg.Dev = p.listeners.raft, p.bootstrap, p.dev
	cfg.GRPC, cfg.HTTP = advertised(c.Advertise.GRPC, c.Listen.GRPC), advertised(c.Advertise.HTTP, c.Listen.HTTP)
	cfg.Federation, cfg.Probe, cfg.Vault, cfg.Etcd = p.federationAddress(), p.probeAddress(), p.compatAddress(vaultAPI), p.etcdURL()
	cfg.CurrentKeyID = func() string { return p.secret.Ring.JoinKeyID() }
	cfg.Log, cfg.Meter = t.Log().With("part", "region"), t.Meter("region")
	var err error
	p.region, err = region.New(cfg)
	if err != nil {
		return err
	}
	p.timeline = newTimeline(p)
	p.live = live.New(live.Config{
		Source: p.timeline.Source(), Region: c.Region, Imports: p.region,
		Log: t.Log().With("part", "live"), Meter: t.Meter("live"), Tracer: t.Tracer("live"),
		Traced: func(at record.Position, span trace.SpanContext) { p.xds.TraceCommit(at, span) },
	})
	if err := p.makeKeyRing(); err != nil {
		return err
	}
	if err := p.makeMeshCA(); err != nil {
		return err
	}
	p.health = health.New(health.Config{
		Views: p.live, Propose: p.region.Propose, Node: c.Node, Alive: p.region.Working, Announce: p.region.SetWorking, Call: p.region.Call,
		AllowLinkLocal: c.Health.AllowLinkLocal, Own: p.ownAddresses(), Log: t.Log().With("part", "health"), Meter: t.Meter("health"),
	})
	if err := p.makeXDS(); err != nil {
		return err
	}
	if p.limits, err = limits.New(limits.Config{
		Node: c.Node, Nodes: p.region, View: p.live.View, Caller: server.Caller, Meter: t.Meter("limits"),
	}); err != nil {
		return err
	}
	p.region.Handle(limits.Method, p.limits.Handle)
	p.makeRollouts()
	trusted, _ := c.DNS.TrustedNetworks() // Check has rejected an invalid list
	p.dns = dns.New(dns.Config{
		View: p.live.View, Reach: p.reaches().Reach, Region: c.Region, Domain: c.DNS.Domain, Aliases: c.DNS.Aliases, Addr: c.Listen.DNS,
		Consul: c.DNS.Consul, ConsulDomain: c.DNS.ConsulDomain, Tenants: c.DNS.Tenants,
		TTL: c.DNS.TTL, RatePerSource: c.DNS.Rate, Trusted: trusted, Ages: p.ages, Log: t.Log().With("part", "dns"), Meter: t.Meter("dns"),
	})
	if err := p.dns.Listen(); fault.Is(err, fault.Invalid) {
		return err // of the domains, not of the port
	} else if err != nil {
		return portFault(err, "listen.dns", "--dns", c.Listen.DNS)
	}
	if err := errors.Join(p.makeSecrets(), p.makeFederation(), p.makeSecretReplicas(), p.makeSchedules(), p.makeWebhooks(), p.makeRotation(), p.makeDiscovery(), p.makeIssuers(), p.makeAudit()); err != nil {
		return err
	}
	p.drains = newDrains(p)
	p.region.Handle(noderpc.DrainSample, p.drains.HandleSample)
	p.region.Handle(health.HeartbeatMethod, p.health.HandleHeartbeat)
	p.region.Handle(server.MethodProxies, p.byAPI((*server.Server).HandleProxies))
	p.region.Handle(server.MethodTraffic, p.byAPI((*server.Server).HandleTraffic))
	p.region.Handle(noderpc.TrafficHistory, p.byAPI((*server.Server).HandleTrafficHistory))
	p.mesh.Calls = p.xds.Calls()
	p.region.Handle(noderpc.ServiceGraph, p.mesh.Calls.Handle)
	p.region.Handle(server.MethodApplied, p.byAPI((*server.Server).HandleApplied))
	p.region.Handle(server.MethodFirewall, p.byAPI((*server.Server).HandleFirewall))
	p.region.Handle(server.MethodPreview, p.byAPI((*server.Server).HandlePreview))
	p.handleTenantLoad()
	p.region.Handle(noderpc.Survey, p.byAPI((*server.Server).HandleSurvey))
	p.region.Handle(server.MethodAsk, p.byAPI((*server.Server).HandleAsk))
	p.region.Handle(server.MethodCertificate, p.byAPI((*server.Server).HandleCertificate))
	return nil
}

// makeAPI makes the API while the region starts: the rules of its messages take as long to compile as the region
// takes to elect a leader, and a start should cost the longer of the two and not their sum.
func (p *process) makeAPI(ctx context.Context) (err error) {
	c, t := p.config, p.telemetry
	p.api, err = server.New(server.Config{
		Region: p.apiRegion(), Views: p.live, Proxies: p.xds, Heartbeats: p.health, Sources: p.sources(), Federation: p.exchange(),
		Reach: p.reaches().Reach, ReachChanged: p.reaches().ReachChanged,
		Rollouts: p.rollouts, Members: p.region.Members(), Homes: p.homes(), ForwardedRole: p.forwardedRole(), Schedules: p.schedules, Webhooks: p.webhooks, Adopter: p.federation.Adopter(),
		SharedNamespaces: p.federation.SharedNamespaces, Drains: p.drains, AllowLinkLocal: c.Health.AllowLinkLocal, IsServer: p.health.IsServer,
		Principal: p.principal(), Issuers: p.issuers, NotReady: p.notReady, RegionName: c.Region, Node: c.Node, Version: p.version, Dev: p.dev,
		TLS: p.openTLS(), Certificates: p.describeCertificates, Secrets: p.secrets, Metrics: t.Metrics(), ServerOptions: xds.ServerOptions(), Codec: xds.Codec(), Connections: p.connections,
		Limits: server.Limits{Limits: core.Limits{
			ReadRate: float64(c.Limits.ReadRate), WriteRate: float64(c.Limits.WriteRate), OpenRate: float64(c.Limits.OpenRate),
			Watches: c.Limits.Watches,
		}, BlockingQueries: c.Consul.BlockingQueries, DeadNodeTimeout: c.Consul.DeadNodeTimeout},
		Hosts: c.HTTP.Hosts, Names: ownNames(c), OFREPOrigins: c.OFREP.Origins, UI: c.UI.Enabled, UIDir: c.UI.Dir, UIRegions: c.UI.Regions, Consul: c.Consul.Enabled, DNS: p.dns,
		Audit: p.apiAudit(), SecretParts: p.secret, Mesh: p.mesh, Discovery: p.discovery, Timeline: p.timeline,
		Log: t.Log().With("part", "api"), Meter: t.Meter("api"), Tracer: t.Tracer("api"),
	})
	if err != nil {
		return err
	}
	p.xds.Register(p.api)
	p.limits.Register(p.api)
	close(p.assembled)
	<-ctx.Done()
	return nil
}

// byAPI makes a method of the API a handler of the node channel. A node that asks before the API is made waits for it.
func (p *process) byAPI(handle func(*server.Server, context.Context, string, []byte) ([]byte, error)) func(context.Context, string, []byte) ([]byte, error) {
	return func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		select {
		case <-p.assembled:
			return handle(p.api, ctx, from, payload)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// synced reports whether the view holds what the region had when this node joined it.
func (p *process) synced() bool { return len(p.notReady()) == 0 }

// recent is what the view holds once it shows every write that was acknowledged in the region before the call. A node that
// cannot learn of those in time goes by what it has.
func (p *process) recent(ctx context.Context) record.Positions {
	if at, err := p.region.Linearize(ctx); err == nil {
		_ = p.live.Wait(ctx, at) // fails only with ctx
	}
	return p.live.Notified()
}

// notReady lists what this node still waits for.
func (p *process) notReady() []string {
	var waits []string
	for _, one := range []struct {
		what  string
		ready <-chan struct{}
	}{{"the region has not caught up", p.region.Ready()}, {"the registry view is not built", p.live.Ready()}} {
		select {
		case <-one.ready:
		default:
			waits = append(waits, one.what)
		}
	}
	return waits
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
