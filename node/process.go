package node

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/lni/dragonboat/v4"
	"go.opentelemetry.io/otel/metric"

	"supercluster/federation/link/shaper"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/telemetry"
	"supercluster/node/config"
	"supercluster/node/devmode"
	"supercluster/secrets/ca"
	"supercluster/secrets/tlsfiles"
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

// process has what exists before any feature: the settings, telemetry, open ports, and the content of key files.
type process struct {
	start
	telemetry *telemetry.Telemetry
	listeners listeners
	tlsFiles  *tlsfiles.Identity // nil without TLS
	identity  *ca.Identity       // nil without one
	keys      keySource
}

func (p *process) log(part string) *slog.Logger { return p.telemetry.Log().With("part", part) }

func (p *process) meter(name string) metric.Meter { return p.telemetry.Meter(name) }

// serve runs a server until ctx ends or a part fails.
func serve(ctx context.Context, s start) error {
	p := &process{start: s}
	defer p.listeners.close()
	if err := p.open(); err != nil {
		return err
	}
	parts, err := assemble(p)
	if err != nil {
		return err
	}
	group := lifecycle.Group{Log: p.telemetry.Log(), OnReady: s.ready}
	return group.Run(ctx, parts...)
}

// assemble creates the features, connects them to the node channel and the API, and returns their parts in start order.
func assemble(p *process) (parts []lifecycle.Part, err error) {
	api := &pendingAPI{assembled: make(chan struct{}), serving: make(chan struct{})}
	features, n, err := newFeatures(p, api)
	if err != nil {
		return nil, err
	}
	for _, f := range features {
		if f.err != nil {
			return nil, f.err
		}
		for method, handler := range f.rpcs {
			n.Region.Handle(method, unlessHeld(n.Region, handler))
		}
		parts = append(parts, f.parts...)
	}
	api.features = features
	if p.made != nil {
		p.made(n, &p.listeners)
	}
	return parts, p.listeners.release()
}

// open reads the files and opens the ports, so that a port in use is found before anything runs.
func (p *process) open() (err error) {
	c := p.config
	p.telemetry, err = telemetry.New(telemetry.Config{
		Level: c.Log.Level, Format: c.Log.Format, Output: cmp.Or[io.Writer](p.logs, os.Stderr),
		Endpoint: c.OTLP.Endpoint, Sample: c.OTLP.Sample,
		Version: p.version, Region: c.Region, Node: c.Node, Further: dragonboat.WriteHealthMetrics,
	})
	if err != nil {
		return err
	}
	if err := p.loadFiles(time.Now()); err != nil {
		return err
	}
	if err := p.listeners.open(c, p.noAdmin); err != nil {
		return err
	}
	return p.listeners.openCompat(c.Listen, p.optionalPorts)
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
