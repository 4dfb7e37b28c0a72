package xds

import (
	"context"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// hostSource is what a virtual host was built from. It is kept to build partial ones.
type hostSource struct {
	writer   *resources.HostWriter
	host     ir.Host
	clusters []string // clusters that routes lead to, by their names in Envoy, sorted
	// invalid is set if the host cannot be built, and returns 503 instead.
	invalid *rejection

	partial []partialHost // the newest last; guarded by the lock of partialHosts
}

func newHostSource(w *resources.HostWriter, h ir.Host) *hostSource {
	s := &hostSource{writer: w, host: h}
	for _, r := range h.Routes {
		r.EachCluster(func(name string) { s.clusters = append(s.clusters, envoyconf.EnvoyName(name)) })
		for _, name := range r.ImplicitFilters() {
			s.clusters = append(s.clusters, envoyconf.EnvoyName(name))
		}
	}
	slices.Sort(s.clusters)
	s.clusters = slices.Clip(slices.Compact(s.clusters))
	return s
}

// Partial virtual hosts are built for clients that lack clusters. The last maxPartialHosts of each host are kept, since
// proxies of the same version usually reject the same clusters. One client's are built at a time, and then none for
// buildPauseFactor times as long as that took. So they use at most a quarter of a core, however many clients reject
// resources.
const (
	maxPartialHosts  = 16
	buildPauseFactor = 3
)

// partialHosts builds the virtual hosts of clients that lack clusters.
type partialHosts struct {
	building chan struct{} // holds a token while some are built

	mu    sync.Mutex
	next  time.Time // earliest start of the next build
	built int       // hosts built since the start
}

// partialHost is a virtual host in which the routes to some clusters answer 503. base is the full one.
type partialHost struct {
	base    *encoded
	host    *hostSource
	without []string // sorted
	// fallback is set for a client that rejects base; accepted is then an earlier version, or nil.
	fallback resources.Fallback
	accepted *encoded
	reached  resources.Fallback // the step of res, which skips those that change nothing
	res      *encoded
}

func newPartialHosts() *partialHosts { return &partialHosts{building: make(chan struct{}, 1)} }

// find returns a partial host that was built, or nil.
func (p *partialHosts) find(want partialHost) *partialHost {
	p.mu.Lock()
	defer p.mu.Unlock()
	for n, h := range want.host.partial {
		if h.base == want.base && slices.Equal(h.without, want.without) && h.fallback == want.fallback && h.accepted == want.accepted {
			return &want.host.partial[n]
		}
	}
	return nil
}

// build builds the hosts that needed returns, which is called as late as possible: the client's needs may have changed, or
// another client may have caused the same to be built.
func (p *partialHosts) build(ctx context.Context, needed func() []partialHost) {
	select {
	case p.building <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-p.building }()
	if len(needed()) == 0 || !p.pause(ctx) {
		return
	}
	began := time.Now()
	for _, h := range needed() {
		p.store(h.built())
	}
	p.done(time.Now(), time.Since(began))
}

// built returns the host with its resource: the full one if that without the clusters is not valid.
func (h partialHost) built() partialHost {
	h.res = h.base
	host := h.host.host
	if h.fallback != resources.NoFallback { // whether it may leave out a route depends on all that follow
		host = host.Whole()
	}
	r, err := h.host.writer.VirtualHost(host, func(cluster string) bool {
		_, omitted := slices.BinarySearch(h.without, envoyconf.EnvoyName(cluster))
		return !omitted
	})
	if err == nil && h.fallback != resources.NoFallback {
		var accepted []byte
		if h.accepted != nil {
			accepted = h.accepted.expanded().message
		}
		r, h.reached, err = resources.FallbackHost(r.Message, accepted, h.fallback)
	}
	if err == nil {
		h.res = encodedOf(r)
	}
	return h
}

// pause waits until the next hosts may be built.
func (p *partialHosts) pause(ctx context.Context) bool {
	p.mu.Lock()
	wait := time.Until(p.next)
	p.mu.Unlock()
	return lifecycle.Sleep(ctx, wait)
}

func (p *partialHosts) store(h partialHost) {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := h.host.partial
	if len(kept) == maxPartialHosts {
		kept = kept[1:]
	}
	h.host.partial = append(slices.Clone(kept), h) // find returned pointers into the old list
	p.built++
}

func (p *partialHosts) done(now time.Time, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = now.Add(buildPauseFactor * took)
}

// startBuild reports whether partial hosts have to be built for the client. If so, the caller builds those that hostsNeeded
// returns and then calls buildDone.
func (s *session) startBuild() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	wants := len(s.hostForms.needed) > 0 && !s.hostForms.building
	s.hostForms.building = s.hostForms.building || wants
	return wants
}

func (s *session) buildDone() {
	s.mu.Lock()
	s.hostForms.building = false
	s.mu.Unlock()
	s.wake()
}

// hostsNeeded returns the partial hosts that the client needs and that do not exist yet.
func (s *session) hostsNeeded() []partialHost {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	return slices.DeleteFunc(slices.Clone(s.hostForms.needed), func(h partialHost) bool { return s.cache.partial.find(h) != nil })
}
