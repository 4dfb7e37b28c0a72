package xds

import (
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Short names of the types.
const (
	cds = resources.Cluster
	eds = resources.Endpoint
	lds = resources.Listener
	rds = resources.Route
	vhs = resources.VirtualHost
	sds = resources.Secret
)

// bench is a publisher with its cache but without a server: requests and responses are function calls, and time is a
// variable.
type bench struct {
	t        failer
	registry *registryOf
	cache    *cache
	pub      *publisher
	attach   func(*client) (*audience, error)
	limits   Limits
	now      time.Time
}

func newBench(t failer, r *registryOf) *bench {
	t.Helper()
	b := &bench{t: t, registry: r, cache: newCache(), limits: Limits{}.withDefaults(), now: time.Unix(1000, 0)}
	b.limits.Linger = 0 // the clock stands still
	log := slog.New(slog.DiscardHandler)
	b.pub = newPublisher(b.cache, "dc1", log, newStats(nil, &Server{log: log}))
	b.attach = b.pub.attach
	b.pub.apply(r.View(), registry.Changes{All: true})
	r.TakeChanges()
	return b
}

// publish publishes the changes of the registry.
func (b *bench) publish() {
	b.t.Helper()
	c := b.registry.TakeChanges()
	b.pub.apply(b.registry.View(), c)
}

// driver is a client that exchanges messages with a session directly.
type driver struct {
	*bench
	s     *session
	delta bool
	seed  maphash.Seed
	nonce [resources.Types]string   // of the last response received
	said  [resources.Types]string   // of the last response answered
	names [resources.Types][]string // what the client wants, in the state of the world
	// resumes is set if the client has resources of an earlier stream.
	resumes bool
	led     string // clusters that the received routes lead to
	hosts   map[string]*routev3.VirtualHost
	// clusters are those that it got last, by name.
	clusters map[string]proto.Message
}

// connect connects a client that gets its virtual hosts inside the route configuration.
func (b *bench) connect(role ir.Role, delta bool) *driver {
	b.t.Helper()
	return b.connectNode(testxds.Node(role), delta)
}

// connectEnvoy connects an Envoy that subscribes to its virtual hosts.
func (b *bench) connectEnvoy(role ir.Role) *driver {
	b.t.Helper()
	n := testxds.Node(role)
	n.UserAgentName = "envoy"
	n.UserAgentVersionType = &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: &corev3.BuildVersion{
		Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 40},
	}}
	return b.connectNode(n, true)
}

func (b *bench) connectNode(n *corev3.Node, delta bool) *driver {
	b.t.Helper()
	c, err := identify(n, access.Principal{}, &b.limits)
	if err != nil {
		b.t.Fatalf("identify: %v", err)
	}
	a, err := b.attach(c)
	if err != nil {
		b.t.Fatalf("attach: %v", err)
	}
	return &driver{
		bench: b, delta: delta, seed: maphash.MakeSeed(), hosts: map[string]*routev3.VirtualHost{}, clusters: map[string]proto.Message{},
		s: newSession(b.pub, a, c, delta, &b.limits, controlField(delta, "dc1/n1"), b.now),
	}
}

func (d *driver) disconnect() {
	d.s.close()
	d.s.release()
}

// answer is a decoded response.
type answer struct {
	typ     resources.Type
	url     string
	names   []string
	removed []string
	nonce   string
	version string
	bodies  map[string]proto.Message
	// versions are the versions of the resources, in the delta protocol.
	versions map[string]string
}

// String returns the type, the names, and the removed names after a dash.
func (a *answer) String() string {
	if a == nil {
		return "nothing"
	}
	text := a.typ.String() + " [" + strings.Join(a.names, " ") + "]"
	if len(a.removed) > 0 {
		text += " -[" + strings.Join(a.removed, " ") + "]"
	}
	return text
}

// next returns the next response, or nil.
func (d *driver) next() *answer {
	d.t.Helper()
	r, _ := d.s.next(d.now)
	for r == nil && d.s.startBuild() {
		d.cache.partial.build(context.Background(), d.s.hostsNeeded)
		d.s.buildDone()
		r, _ = d.s.next(d.now)
	}
	if r == nil {
		return nil
	}
	if got := r.data.Len(); got != r.bytes {
		d.t.Fatalf("a response of %d bytes says that it has %d", got, r.bytes)
	}
	var a *answer
	if d.delta {
		a = d.decodeDelta(r.data.Materialize())
	} else {
		a = d.decodeSotW(r.data.Materialize())
	}
	if t, ok := resources.TypeOf(a.url); ok {
		a.typ = t
		d.nonce[t] = a.nonce
	}
	if rc, ok := a.bodies[edgeRoutes].(*routev3.RouteConfiguration); ok && rc.GetVhds() == nil {
		d.led = leadsTo(rc.GetVirtualHosts())
	}
	if a.typ == cds && a.url != "" {
		maps.Copy(d.clusters, a.bodies)
	}
	if a.typ == vhs && a.url != "" {
		for name, m := range a.bodies {
			d.hosts[name] = m.(*routev3.VirtualHost)
		}
		for _, name := range a.removed {
			delete(d.hosts, name)
		}
		d.led = leadsTo(slices.Collect(maps.Values(d.hosts)))
	}
	slices.Sort(a.names)
	slices.Sort(a.removed)
	if len(slices.Compact(slices.Clone(a.names))) != len(a.names) {
		d.t.Fatalf("a resource twice in one response: %v", a.names)
	}
	return a
}

func (d *driver) decodeDelta(b []byte) *answer {
	d.t.Helper()
	var m discoveryv3.DeltaDiscoveryResponse
	if err := proto.Unmarshal(b, &m); err != nil {
		d.t.Fatalf("response: %v", err)
	}
	if m.GetControlPlane().GetIdentifier() != "dc1/n1" {
		d.t.Fatalf("control plane %v", m.GetControlPlane())
	}
	a := &answer{
		url: m.GetTypeUrl(), nonce: m.GetNonce(), version: m.GetSystemVersionInfo(),
		removed: m.GetRemovedResources(), bodies: map[string]proto.Message{}, versions: map[string]string{},
	}
	for _, r := range m.GetResources() {
		a.names = append(a.names, r.GetName())
		if r.GetResource() == nil && len(r.GetAliases()) > 0 { // an answer to the loader of a sidecar
			a.versions[r.GetName()] = r.GetVersion()
			continue
		}
		body, err := r.GetResource().UnmarshalNew()
		if err != nil || r.GetResource().GetTypeUrl() != a.url || r.GetVersion() == "" || nameOf(body) != r.GetName() {
			d.t.Fatalf("resource %v: %v", r, err)
		}
		a.bodies[r.GetName()] = body
		a.versions[r.GetName()] = r.GetVersion()
	}
	return a
}

func (d *driver) decodeSotW(b []byte) *answer {
	d.t.Helper()
	var m discoveryv3.DiscoveryResponse
	if err := proto.Unmarshal(b, &m); err != nil {
		d.t.Fatalf("response: %v", err)
	}
	if m.GetControlPlane().GetIdentifier() != "dc1/n1" {
		d.t.Fatalf("control plane %v", m.GetControlPlane())
	}
	a := &answer{url: m.GetTypeUrl(), nonce: m.GetNonce(), version: m.GetVersionInfo(), bodies: map[string]proto.Message{}}
	for _, r := range m.GetResources() {
		body, err := r.UnmarshalNew()
		if err != nil || r.GetTypeUrl() != a.url { // a Resource wrapper would have another type
			d.t.Fatalf("resource %v: %v", r, err)
		}
		a.names = append(a.names, nameOf(body))
		a.bodies[nameOf(body)] = body
	}
	return a
}

func nameOf(m proto.Message) string {
	switch m := m.(type) {
	case interface{ GetClusterName() string }:
		return m.GetClusterName()
	case interface{ GetName() string }:
		return m.GetName()
	default:
		return fmt.Sprintf("%T", m)
	}
}

// expect checks the next response.
func (d *driver) expect(want string) *answer {
	d.t.Helper()
	a := d.next()
	if got := a.String(); got != want {
		d.t.Fatalf("got %s, want %s", got, want)
	}
	return a
}

func (d *driver) nothing() {
	d.t.Helper()
	d.expect("nothing")
}

// expectAcked checks the next response and acknowledges it.
func (d *driver) expectAcked(want string) *answer {
	d.t.Helper()
	a := d.expect(want)
	d.ack(a.typ)
	return a
}

// deltaOption edits a delta request.
type deltaOption func(*discoveryv3.DeltaDiscoveryRequest)

func add(names ...string) deltaOption {
	return func(r *discoveryv3.DeltaDiscoveryRequest) { r.ResourceNamesSubscribe = names }
}

func drops(names ...string) deltaOption {
	return func(r *discoveryv3.DeltaDiscoveryRequest) { r.ResourceNamesUnsubscribe = names }
}

func has(versions map[string]string) deltaOption {
	return func(r *discoveryv3.DeltaDiscoveryRequest) { r.InitialResourceVersions = versions }
}

func nonce(n string) deltaOption {
	return func(r *discoveryv3.DeltaDiscoveryRequest) { r.ResponseNonce = n }
}

// send sends a delta request.
func (d *driver) send(t resources.Type, options ...deltaOption) {
	d.t.Helper()
	if err := d.trySend(t, options...); err != nil {
		d.t.Fatalf("request: %v", err)
	}
}

func (d *driver) trySend(t resources.Type, options ...deltaOption) error {
	req := &discoveryv3.DeltaDiscoveryRequest{TypeUrl: t.URL()}
	for _, o := range options {
		o(req)
	}
	return d.s.handleDelta(req, d.now)
}

// want sends a state-of-the-world request for exactly these names.
func (d *driver) want(t resources.Type, names ...string) {
	d.t.Helper()
	d.names[t] = names
	version := ""
	if d.resumes {
		version = "1"
	}
	d.sotw(&discoveryv3.DiscoveryRequest{TypeUrl: t.URL(), ResourceNames: names, ResponseNonce: d.said[t], VersionInfo: version})
}

// sotw sends a request through the server's decoder.
func (d *driver) sotw(req *discoveryv3.DiscoveryRequest) {
	d.t.Helper()
	if err := d.trySotW(req); err != nil {
		d.t.Fatalf("request: %v", err)
	}
}

func (d *driver) trySotW(req *discoveryv3.DiscoveryRequest) error {
	d.t.Helper()
	b, err := proto.Marshal(req)
	if err != nil {
		d.t.Fatalf("marshal: %v", err)
	}
	r := &sotwRequest{limit: 1 << 20, seed: d.seed, known: func(url string) (uint64, bool) {
		t, ok := resources.TypeOf(url)
		return d.s.subscriptions[t].digest, ok && d.s.subscriptions[t].requested
	}}
	if err := r.read(mem.BufferSlice{mem.SliceBuffer(b)}); err != nil {
		d.t.Fatalf("decode: %v", err)
	}
	return d.s.handleSotW(r, d.now)
}

// ack acknowledges the last response of a type, nack rejects it.
func (d *driver) ack(t resources.Type) { d.t.Helper(); d.reply(t, nil) }

func (d *driver) nack(t resources.Type) {
	d.t.Helper()
	d.reply(t, &statuspb.Status{Code: 13, Message: "no good"})
}

func (d *driver) reply(t resources.Type, failure *statuspb.Status) {
	d.t.Helper()
	d.said[t] = d.nonce[t]
	if d.delta {
		d.send(t, nonce(d.nonce[t]), func(r *discoveryv3.DeltaDiscoveryRequest) { r.ErrorDetail = failure })
		return
	}
	d.sotw(&discoveryv3.DiscoveryRequest{
		TypeUrl: t.URL(), ResourceNames: d.names[t], ResponseNonce: d.nonce[t], ErrorDetail: failure,
	})
}

// settle receives and acknowledges everything that is due.
func (d *driver) settle() {
	d.t.Helper()
	for a := d.next(); a != nil; a = d.next() {
		if _, ok := resources.TypeOf(a.url); ok {
			d.ack(a.typ)
		}
	}
}
