package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/node/config"
	"supercluster/node/devmode"
	"supercluster/region/record"
	"supercluster/registry"
)

// devRegions runs several regions of one node each in this process, over real QUIC on loopback, with faults between them
// on demand.
type devRegions struct {
	version string
	delay   time.Duration
	logs    io.Writer
	all     []*devRegion

	mu  sync.Mutex
	cut map[[2]int]bool
}

// devRegion is one region, running or not.
type devRegion struct {
	number int // from 0
	config config.Server
	ports  devPorts

	mu      sync.Mutex
	process *devmode.Node // nil while it does not run
	stop    context.CancelFunc
	ended   chan struct{}
	failed  error
}

func newDevRegions(flags map[string][]string, regions, offset int, delay time.Duration, dir string, logs io.Writer) (*devRegions, error) {
	if regions < 1 || regions > devmode.MaxRegions {
		return nil, fault.Field("--regions", "is %d; must be between 1 and %d", regions, devmode.MaxRegions)
	}
	if delay < 0 || delay > 5*time.Second {
		return nil, fault.Field("--delay", "is %s; must be between 0 and 5s", delay)
	}
	for _, f := range []string{"http", "grpc", "dns", "raft", "federation", "probe"} {
		if len(flags[f]) > 0 {
			return nil, fault.Field("--"+f, "cannot be used with --regions, where region n uses the default ports + 10 x (n-1)").
				WithHint("use --port-offset to shift all ports")
		}
	}
	if err := requireFixedPorts(flags); err != nil {
		return nil, err
	}
	d := &devRegions{delay: delay, logs: logs, cut: map[[2]int]bool{}}
	for n := range regions {
		c, err := devConfigOf(flags, fmt.Sprintf("dc%d", n+1), offset+10*n, shift(config.Default().Listen.Admin, offset))
		if err != nil {
			return nil, err
		}
		c.DataDir = filepath.Join(dir, c.Region)
		if err := os.MkdirAll(c.DataDir, 0o700); err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "cannot create the data directory of region %s", c.Region)
		}
		if err := errors.Join(devIdentity(&c, time.Now()), devSecretsKey(&c)); err != nil {
			return nil, err
		}
		ports := configureDevPorts(&c, flags, offset, n)
		ports.skipTaken(&c)
		d.all = append(d.all, &devRegion{number: n, config: c, ports: ports})
	}
	d.linkUIs()
	return d, nil
}

// linkUIs gives the UI of each region the addresses of the others, unless a flag has set them.
func (d *devRegions) linkUIs() {
	for _, r := range d.all {
		if !r.config.UI.Enabled || len(r.config.UI.Regions) > 0 {
			continue
		}
		for _, other := range d.all {
			if other != r {
				r.config.UI.Regions = append(r.config.UI.Regions, other.config.Region+"=http://"+other.config.Listen.HTTP)
			}
		}
	}
}

// run runs the regions until ctx ends, or until one fails that nobody killed.
func (d *devRegions) run(ctx context.Context, admin net.Listener, ready func()) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer func() {
		for _, r := range d.all {
			r.end()
		}
	}()
	served := make(chan error, 1)
	go func() { served <- serveAdmin(ctx, admin, d.handle) }()
	g, starting := errgroup.WithContext(ctx)
	for _, r := range d.all {
		g.Go(func() error { return d.start(starting, ctx, r, cancel) })
	}
	if err := g.Wait(); err != nil {
		return cmp.Or(failureOf(ctx), err)
	}
	if err := d.federate(ctx); err != nil {
		return cmp.Or(failureOf(ctx), err)
	}
	ready()
	select {
	case <-ctx.Done():
		return failureOf(ctx)
	case err := <-served:
		return err
	}
}

// failureOf returns the error of the region that has ended ctx. It is nil if ctx is live or was interrupted.
func failureOf(ctx context.Context) error {
	if cause := context.Cause(ctx); !fault.Is(cause, fault.Canceled) && !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// start starts a region and waits until it serves. life bounds the region, ctx the start.
func (d *devRegions) start(ctx, life context.Context, r *devRegion, fail context.CancelCauseFunc) error {
	r.mu.Lock()
	if r.process != nil {
		r.mu.Unlock()
		return fault.New(fault.Conflict, "region %s is already running", r.config.Region)
	}
	run, stop := context.WithCancel(life)
	ready, ended := make(chan struct{}), make(chan struct{})
	r.stop, r.ended = stop, ended
	r.mu.Unlock()
	go func() {
		defer close(ended)
		err := serve(run, start{
			config: r.config, dev: true, version: d.version, logs: d.logs, noAdmin: true,
			shape: d.shapeOf(r.number), probing: d.probingOf(r.number),
			beside: d.addresses(), followable: d.followableBy(r), optionalPorts: r.ports.optional,
			made:  func(n *devmode.Node, _ *listeners) { r.set(n) },
			ready: func() { close(ready) },
		})
		r.set(nil)
		stop()
		if err != nil && life.Err() == nil && fail != nil {
			fail(fmt.Errorf("region %s: %w", r.config.Region, err))
		}
		r.mu.Lock()
		r.failed = err
		r.mu.Unlock()
	}()
	select {
	case <-ready:
		return nil
	case <-ended:
		r.mu.Lock()
		defer r.mu.Unlock()
		return fmt.Errorf("region %s: %w", r.config.Region, r.failed)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// addresses lists where the regions listen, and their admin listener.
func (d *devRegions) addresses() (all []string) {
	for _, r := range d.all {
		for _, l := range r.config.Listeners() {
			all = append(all, l.Addr)
		}
	}
	return all
}

// followableBy lists where the regions other than one listen, without the admin listener that they share.
func (d *devRegions) followableBy(own *devRegion) (all []string) {
	for _, r := range d.all {
		for _, l := range r.config.Listeners() {
			if r != own && l.Addr != r.config.Listen.Admin {
				all = append(all, l.Addr)
			}
		}
	}
	return all
}

func (r *devRegion) set(p *devmode.Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process = p
}

func (r *devRegion) running() *devmode.Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.process
}

// end stops a region and waits until it has ended.
func (r *devRegion) end() {
	r.mu.Lock()
	stop, ended := r.stop, r.ended
	r.mu.Unlock()
	if stop != nil {
		stop()
		<-ended
	}
}

// shapeOf decides the fate of what region n sends and receives.
func (d *devRegions) shapeOf(n int) func(peer net.Addr) (bool, time.Duration) {
	ports := map[int]int{}
	for k, r := range d.all {
		ports[devmode.Port(r.config.Listen.Federation)] = k
	}
	return func(peer net.Addr) (bool, time.Duration) {
		u, ok := peer.(*net.UDPAddr)
		if !ok {
			return false, 0
		}
		k, known := ports[u.Port]
		if !known {
			return false, 0
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.cut[pair(n, k)], d.delay
	}
}

// probingOf decides the fate of what region n probes: a cut loses it, and it takes as long as a packet there and back.
func (d *devRegions) probingOf(n int) func(ctx context.Context, address string) (time.Duration, error) {
	ports := map[int]int{}
	for k, r := range d.all {
		ports[devmode.Port(r.config.Listen.Probe)] = k
	}
	return func(ctx context.Context, address string) (time.Duration, error) {
		d.mu.Lock()
		k, known := ports[devmode.Port(address)]
		lost := known && d.cut[pair(n, k)]
		wait := time.After(2 * d.delay)
		d.mu.Unlock()
		if lost {
			wait = nil
		}
		if !lifecycle.Await(ctx, wait) {
			return 0, ctx.Err()
		}
		return 2 * d.delay, nil
	}
}

func pair(a, b int) [2]int { return [2]int{min(a, b), max(a, b)} }

// federate has the first region share its tenant `default` with the others. Regions that joined in an
// earlier run stay as they are.
func (d *devRegions) federate(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second+time.Duration(20*len(d.all))*d.delay)
	defer cancel()
	first := d.all[0].running()
	tenant, _, err := first.DefaultIDs(ctx) // the same number in every region
	if err != nil {
		return err
	}
	if len(d.all) == 1 {
		return first.Place(ctx, "", first.Identity.RegionID)
	}
	var added []*devmode.Node
	for _, r := range d.all[1:] {
		p := r.running()
		doc, revision, err := p.Federation.Admin().StoredSelf()
		phase, _ := p.Federation.Gate().Phase()
		if hadPeers(r.config) && (revision == 0 || phase.Incomplete()) {
			continue // it was wiped, and rejoins by itself
		}
		if err == nil && len(doc.GetSharedTenants()) == 0 {
			err = joinDevRegion(ctx, first, p)
		}
		switch isNew := revision == 0; {
		case err != nil && isNew:
			return fmt.Errorf("region %s: %w", r.config.Region, err)
		case err != nil:
			p.Telemetry.Log().Warn("the region keeps its peers, but cannot join the federation", "error", err)
		case isNew:
			added = append(added, p)
		}
	}
	for _, p := range added {
		for _, r := range d.all {
			other := r.running()
			for first.Federation.SharedWith(other.Identity.RegionID, tenant) && other != p &&
				!other.Federation.SharedWith(p.Identity.RegionID, tenant) {
				if !lifecycle.Sleep(ctx, 10*time.Millisecond) {
					return fault.Wrap(fault.Unavailable, ctx.Err(), "region %s was not introduced to region %s", p.Name, r.config.Region)
				}
			}
		}
	}
	return d.markFederated()
}

// markFederated lets the regions notice a later loss of their data.
func (d *devRegions) markFederated() (err error) {
	for _, r := range d.all {
		if peers, _ := r.running().Federation.Homes().List(); len(peers) > 0 {
			err = errors.Join(err, os.WriteFile(federatedFile(r.config), nil, 0o600))
		}
	}
	return err
}

// joinDevRegion makes a region a member of the default tenant.
func joinDevRegion(ctx context.Context, inviter, p *devmode.Node) error {
	w := record.Writer{Time: time.Now().UnixNano(), Actor: "dev"}
	invited, err := inviter.Federation.Admin().InviteMember(ctx, &pb.InviteMemberRequest{Tenants: []string{registry.DefaultTenant}}, w)
	if err != nil {
		return err
	}
	_, err = p.Federation.Admin().JoinFederation(ctx, &pb.JoinFederationRequest{Invitation: invited.GetInvitation()}, w)
	return err
}
