package node

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/node/devmode"
)

// DevOptions are the settings of NewDev.
type DevOptions struct {
	// Flags has configuration values by their flag names. Without data-dir, the data is in a temporary directory.
	Flags map[string][]string
	// PortOffset is added to every default port.
	PortOffset int
	// Federated runs the given number of Regions with a shared default tenant, and with a one-way Delay between them.
	// Otherwise, one region runs on its own.
	Federated bool
	Regions   int
	Delay     time.Duration
	// Version and Logs are as in Options.
	Version string
	Logs    io.Writer
}

// Dev is a set of single-node regions on loopback, without access control. It can run once.
type Dev struct {
	regions   *devRegions
	federated bool
	dir       string
	temporary bool
}

// NewDev validates the options, and creates the data directories, identities and keys. The caller must call Close.
func NewDev(o DevOptions) (*Dev, error) {
	d := &Dev{federated: o.Federated}
	prepare := d.prepareOne
	if o.Federated {
		prepare = d.prepareFederated
	}
	if err := prepare(o); err != nil {
		d.Close()
		return nil, err
	}
	d.regions.version = o.Version
	return d, nil
}

func (d *Dev) prepareOne(o DevOptions) error {
	c, err := devConfig(o.Flags, o.PortOffset)
	if err != nil {
		return err
	}
	ports := configureDevPorts(&c, o.Flags, o.PortOffset, 0)
	if c.DataDir == "" {
		if c.DataDir, err = d.makeTemporaryDir(); err != nil {
			return err
		}
	}
	if err := errors.Join(devIdentity(&c, time.Now()), devSecretsKey(&c)); err != nil {
		return err
	}
	d.regions = &devRegions{logs: o.Logs, all: []*devRegion{{config: c, ports: ports}}}
	return nil
}

func (d *Dev) prepareFederated(o DevOptions) (err error) {
	if len(o.Flags["data-dir"]) == 0 {
		_, err = d.makeTemporaryDir()
	} else {
		var named config.Server
		named, _, err = config.Load(config.Sources{Flags: o.Flags})
		d.dir = named.DataDir
	}
	if err != nil {
		return err
	}
	d.regions, err = newDevRegions(o.Flags, o.Regions, o.PortOffset, o.Delay, d.dir, o.Logs)
	return err
}

func (d *Dev) makeTemporaryDir() (string, error) {
	dir, err := os.MkdirTemp("", "supercluster-dev-")
	if err != nil {
		return "", fault.Wrap(fault.Invalid, err, "cannot create a temporary directory")
	}
	d.dir, d.temporary = dir, true
	return dir, nil
}

// Close removes the data directory if it is temporary.
func (d *Dev) Close() {
	if d.temporary {
		_ = os.RemoveAll(d.dir)
	}
}

// Run runs the regions until ctx ends or one fails. It calls ready when all of them serve.
func (d *Dev) Run(ctx context.Context, ready func()) error {
	first := d.regions.all[0]
	if d.federated {
		admin, err := new(net.ListenConfig).Listen(context.WithoutCancel(ctx), "tcp", first.config.Listen.Admin)
		if err != nil {
			return portFault(err, "listen.admin", "--admin", first.config.Listen.Admin)
		}
		defer admin.Close()
		return d.regions.run(ctx, admin, ready)
	}
	defer first.set(nil)
	return serve(ctx, start{
		config: first.config, dev: true, version: d.regions.version, logs: d.regions.logs, ready: ready,
		optionalPorts: first.ports.optional,
		made: func(n *devmode.Node, open *listeners) {
			first.ports.opened(&first.config, open)
			first.set(n)
		},
	})
}

// Configs returns the configuration of each region. Call it before Run, or when the regions are ready.
func (d *Dev) Configs() (all []config.Server) {
	for _, r := range d.regions.all {
		all = append(all, r.config)
	}
	return all
}

// PrintBanner prints the addresses of regions that are ready, and how long their start took.
// next, if not empty, replaces the suggested commands.
func (d *Dev) PrintBanner(w io.Writer, next string, took time.Duration) {
	if d.federated {
		printRegionsReady(w, d.regions, d.dir, d.temporary, next, took)
		return
	}
	first := d.regions.all[0]
	printReady(w, first.config, &first.ports, d.temporary, next, took)
}

// Internals is for the tests of this module. Its result can change in any release.
func (d *Dev) Internals() *devmode.Regions {
	regions := &devmode.Regions{SetCut: d.regions.setCut, Kill: d.regions.kill}
	for _, r := range d.regions.all {
		regions.All = append(regions.All, &devmode.Region{
			Config: &r.config, Running: r.running, Stop: r.end,
			Start: func(ctx context.Context) error { return d.regions.start(ctx, context.WithoutCancel(ctx), r, nil) },
		})
	}
	return regions
}
