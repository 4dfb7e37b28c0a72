package standalone

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"supercluster/api/document"
	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/secrets/envelope"
	"supercluster/xds"
)

const (
	// RegionName is the name of the embedded region.
	RegionName = "local"
	// Address stands for the region in the proxy's list of servers. Only Dial reaches it.
	Address = "embedded:1"

	nodeName   = "embedded"
	pipeBuffer = 256 << 10
	// retryRejected is when the proxy is asked again to open a port that was in use.
	retryRejected = 5 * time.Second
)

// Config configures a Region.
type Config struct {
	// ReadFile reads the files of Paths.
	ReadFile docfile.ReadFile
	// Remark receives the warnings that are not part of a Report.
	Remark docfile.Remark
	// Paths are files and directories, as for `apply`.
	Paths []string
	Proxy Proxy
	// DataDir keeps the last valid configuration, and the certificates that are ordered with ACME.
	DataDir string
	// SurviveInvalid lets the proxy start with the saved configuration if the files are invalid, or their ports cannot be opened.
	SurviveInvalid bool
	// CheckOnly is set if Run will not be called. Paths can then include pipes.
	CheckOnly bool
	// Reload makes the region read the files at once.
	Reload <-chan struct{}
	// Reloaded is called after each reload. After an error, the previous configuration is still served.
	Reloaded func(Report, error)
	// Consumers, if set, returns those that the proxy has at the moment.
	Consumers func() []*pb.Consumer
	Log       *slog.Logger
}

// Report describes a valid version of the files.
type Report struct {
	Documents int
	Warnings  []string
	// Problems are the warnings about protections and certificates that are missing until the files change.
	Problems []string
	// Gateway is the one that the proxy serves, if any.
	Gateway string
	// Rejected is the error of the files if the proxy starts with the saved configuration instead.
	Rejected error
	// Listeners is the number of listeners of the proxy's gateway.
	Listeners int
	// Changed is the number of records that a reload wrote or deleted.
	Changed int
	// Rejections are the warnings about what the proxy does not serve after a reload.
	Rejections []string
}

// Region serves the documents of some files.
type Region struct {
	cfg      Config
	key      *envelope.Key
	store    *store
	xds      *xds.Server
	listener *bufconn.Listener
	ready    chan struct{}
	// read is the state of the files when they were last read, and current their last valid version.
	read    snapshot
	current *configuration
	reloads reloads
	// incomplete is true if the last version was rejected for documents that are not read, which read does not cover.
	incomplete bool
	// copy is the content that the saved configuration should have, or nil if none is needed.
	copy []byte
	// opened has the sockets of the last version that the proxy accepted entirely.
	opened []socket
	// awaited has the ports for want of which the proxy serves the saved configuration.
	awaited []port
	// confirmed is closed once the proxy has started. Until then, the files are not followed.
	confirmed chan struct{}
}

// New reads and validates the files. It starts nothing.
func New(cfg Config) (*Region, Report, error) {
	key, err := envelope.Parse(envelope.NewKey(randomID))
	if err != nil {
		return nil, Report{}, err
	}
	r := &Region{
		cfg: cfg, key: key, store: newStore(), listener: bufconn.Listen(pipeBuffer), ready: make(chan struct{}),
		confirmed: make(chan struct{}),
		read:      examineWritten(context.Background(), cfg.Paths), current: &configuration{view: registry.Empty(RegionName)},
	}
	if r.current, err = r.first(); err != nil {
		return nil, Report{}, err
	}
	r.cfg.Proxy.Gateway = r.current.Gateway
	r.reloads.note(r.current.Report, nil)
	r.cfg.Reloaded = func(report Report, err error) {
		r.reloads.note(report, err)
		cfg.Reloaded(report, err)
	}
	r.xds = xds.New(xds.Config{
		Views: r.store.served, Region: RegionName, Node: nodeName, Secrets: key, Log: cfg.Log,
		Limits: xds.Limits{TryAgain: retryRejected},
		Recent: func(context.Context) record.Positions { return r.store.served.View().At() },
		Authorize: func(context.Context) access.Principal {
			return access.Principal{Name: cfg.Proxy.ID, Role: access.RoleDev}
		},
	})
	return r, r.current.Report, nil
}

// load reads and validates the files. It rejects the hazards that they add to a configuration that is being served.
func (r *Region) load(files snapshot) (*configuration, error) {
	r.incomplete = false
	if err := files.check(r.cfg.CheckOnly); err != nil {
		return nil, err
	}
	texts, err := docfile.ReadTexts(r.cfg.Paths, r.cfg.ReadFile)
	if err != nil {
		return nil, err
	}
	err = docfile.RequireAllRead(r.cfg.Paths)
	if r.incomplete = err != nil; r.incomplete {
		return nil, err
	}
	if c := r.edited(texts); c != nil {
		return c, nil
	}
	c, err := r.compile(texts, nil, r.cfg.Remark)
	if err != nil || !r.started() {
		return c, err
	}
	c.Warnings, c.Problems = append(c.hazards.warnings(), c.Warnings...), append(c.hazards.warnings(), c.Problems...)
	return c, c.judge(r.current)
}

func (r *Region) started() bool { return r.current.texts != nil }

// compile validates the contents of the files. If only is set, the gateway has no other sockets.
func (r *Region) compile(texts []docfile.Text, only []socket, remark docfile.Remark) (*configuration, error) {
	docs, err := docfile.Read(texts, r.options(), remark)
	switch p := &r.cfg.Proxy; {
	case err != nil:
	case p.Site != nil:
		docs, err = r.withSite(docs)
	case p.LoneGateway && r.started():
		_, err = p.loneGateway(docs, p.Gateway)
	case p.LoneGateway:
		p.Gateway, err = p.loneGateway(docs, "")
	}
	if err != nil {
		return nil, err
	}
	for _, d := range docs {
		if g, ok := d.Message.(*pb.Gateway); ok && only != nil && d.NamespaceKey == r.cfg.Proxy.Namespace && d.Name == r.cfg.Proxy.Gateway {
			confine(g, only)
		}
	}
	c, err := compile(docs, r.cfg.Proxy, r.key, r.current)
	if err != nil {
		return nil, err
	}
	c.texts, c.confined = texts, only != nil
	if r.cfg.CheckOnly {
		c.Warnings = append(c.Warnings, logWarnings(docs)...)
	}
	if r.cfg.Proxy.Site != nil {
		c.Documents--
	}
	return c, acmeRegion{r}.check(c)
}

func (r *Region) options() docfile.Options {
	p := r.cfg.Proxy
	return docfile.Options{Scope: document.Scope{Tenant: p.Namespace.Tenant, Namespace: p.Namespace.Namespace}, Adjust: p.adjust}
}

// Ready is closed when the health checks have their first results, and the proxy can connect.
func (r *Region) Ready() <-chan struct{} { return r.ready }

// Dial connects to the xDS server.
func (r *Region) Dial(ctx context.Context, _ string) (net.Conn, error) {
	return r.listener.DialContext(ctx)
}

// Run serves the files and follows their changes until ctx ends.
func (r *Region) Run(ctx context.Context) error {
	checks := r.healthChecks()
	server := grpc.NewServer(xds.ServerOptions()...)
	r.xds.Register(server)
	g, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{r.serveLimits(server), r.serveACME(server)} {
		if run != nil {
			g.Go(func() error { return run(ctx) })
		}
	}
	g.Go(func() error { return checks.Run(ctx) })
	g.Go(func() error { return r.xds.Run(ctx) })
	g.Go(func() error {
		if err := server.Serve(r.listener); !errors.Is(err, grpc.ErrServerStopped) {
			return err
		}
		return nil
	})
	r.follow(ctx)
	server.Stop()
	return g.Wait()
}

func (r *Region) healthChecks() *health.Runner {
	return health.New(health.Config{Views: r.store.latest, Propose: r.store.writeHealth, Node: nodeName, Sockets: true, Log: r.cfg.Log})
}
