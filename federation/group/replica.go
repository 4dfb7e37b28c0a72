package group

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/api/authn"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/secrets"
	"supercluster/api/server"
	"supercluster/api/vault/vaultengines"
	"supercluster/federation"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/region/roster"
	"supercluster/registry/access"
	"supercluster/registry/live"
	"supercluster/secrets/ca"
	"supercluster/secrets/keyring"
	"supercluster/xds/rollouts"
)

const (
	// electionTimeout is four round trips of 200 ms. An election starts after one to two timeouts, so writes resume within
	// 5 s even after two split votes.
	electionTimeout = 800 * time.Millisecond
	// replaceAfter is longer than the restart of a server, which should not change the voters.
	replaceAfter = 30 * time.Second
	returnAfter  = time.Minute
	// maxAddresses is the limit of a region document.
	maxAddresses = 32
)

var errStopping = fault.New(fault.Unavailable, "the replica of the group is stopping; nothing was changed")

// replica is this server's node of the group.
type replica struct {
	host       *Host
	doc        *pb.Region
	store      *region.Region
	views      *live.Runner
	federation *federation.Federation
	// history is the number of the replica's history.
	history int64
	// api is nil until the replica has caught up, and after it has begun to stop.
	api   atomic.Pointer[server.Server]
	parts []lifecycle.Part

	roots    rootKeys
	ring     *keyring.Ring
	data     transfer.Store
	services Services
	// engines is set before api.
	engines *vaultengines.Engines

	stored   atomic.Pointer[storedMembers]
	settings atomic.Pointer[settings]
	// loading serializes the updates of settings.
	loading sync.Mutex
}

func (h *Host) storeConfig(doc *pb.Region, t transport, dir string) region.Config {
	name := roster.InZone(h.cfg.Node, h.self)
	return region.Config{
		Region: doc.GetName(), ID: idOf(doc.GetId()), Node: name, Members: map[string]string{name: h.cfg.Address}, DataDir: dir,
		Listener: t, Federation: h.cfg.Address, Etcd: h.cfg.Etcd, Replica: h.cfg.NeverVotes, ElectionTimeout: electionTimeout,
		Group: &region.GroupConfig{
			Dial: t.dial, ReplaceAfter: replaceAfter, ReturnAfter: returnAfter, StepsOut: h.space.stepsOut,
			ShownAs: roster.InZone(h.cfg.Node, h.name(h.self)),
		},
		Log: h.cfg.Log,
	}
}

// loadIdentity reads the identity files, and checks that they have the key by which this region knows the group.
func (h *Host) loadIdentity(doc *pb.Region) (*ca.Identity, error) {
	id, err := ca.Load(ca.In(h.folderOf(doc.GetId()).identityDir()), time.Now())
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "cannot load the identity of the group")
	}
	if key := id.Feed.Public(); id.RegionID != idOf(doc.GetId()) || doc.GetFeedKey() != nil && !bytes.Equal(key[:], doc.GetFeedKey()) {
		return nil, fault.New(fault.Unavailable, "the identity files belong to another group")
	}
	return id, nil
}

// newReplica assembles a node with a store, a view, federation and an API without listeners. It starts nothing.
func (h *Host) newReplica(doc *pb.Region, t transport, dir string, bootstrap bool) (*replica, error) {
	id, err := h.loadIdentity(doc)
	if err != nil {
		return nil, err
	}
	r := &replica{host: h, doc: doc, history: t.history.number}
	cfg := h.storeConfig(doc, t, dir)
	cfg.Bootstrap, cfg.Group.Preferred = bootstrap, func() string { return r.current().preferred }
	cfg.Group.Zones, cfg.Group.RegionLevel = r.zones, func() uint32 { return h.cfg.Region.Status().FeatureLevel }
	if cfg.Group.Identity, err = h.folderOf(doc.GetId()).packIdentity(); err != nil {
		return nil, err
	}
	if r.store, err = region.New(cfg); err != nil {
		return nil, err
	}
	meter := noop.NewMeterProvider().Meter("") // the metrics of a server describe its own region
	r.views = live.New(live.Config{Source: r.store, Region: doc.GetName(), Imports: r.store, Log: h.cfg.Log, Meter: meter})
	issuer, err := r.federate(id, cfg.Node)
	if err != nil {
		return nil, err
	}
	if err := r.addServices(); err != nil {
		return nil, err
	}
	ready, keyed := make(chan struct{}), make(chan struct{})
	r.parts = []lifecycle.Part{
		{Name: "group certificates", Run: issuer.Run},
		{Name: "group store", Run: r.store.Run, Ready: r.store.Ready(), StopWithin: 20 * time.Second},
		{Name: "group view", Run: r.views.Run, Ready: r.views.Ready()},
		{Name: "group key ring", Run: func(ctx context.Context) error { return r.runRing(ctx, keyed) }, Ready: keyed},
		{Name: "group api", Run: func(ctx context.Context) error { return r.serve(ctx, ready) }, Ready: ready},
		{Name: "group federation", Run: r.federation.Run},
		{Name: "group duties", Run: func(ctx context.Context) error {
			leading.While(ctx, r.store.Leads, r.lead)
			return nil
		}},
	}
	r.parts = append(r.parts, r.services.Parts...)
	return r, nil
}

func (r *replica) federate(id *ca.Identity, node string) (*ca.Issuer, error) {
	cfg := federation.Config{
		Store: r.store, Node: node, Host: r.host.cfg.Federation, CanCommit: r.store.CanCommit, Log: r.host.cfg.Log,
		Addresses: r.addresses, AddressOf: r.addressOf, Survival: r.answer,
		Operator: func(c *federation.ForwardedCall) bool { return r.federation.SharedWith(c.Origin, c.Tenant) },
		Forward: func(ctx context.Context, c *federation.ForwardedCall) ([]byte, error) {
			if api := r.api.Load(); api != nil {
				return api.Forwarded(ctx, c)
			}
			return nil, errStopping
		},
	}
	issuer, err := r.host.cfg.Credentials(id, &cfg)
	if err != nil {
		return nil, err
	}
	cfg.Identity.Group = r.doc.GetGroup()
	f, err := federation.New(cfg)
	if err != nil {
		return nil, err
	}
	r.federation = f
	r.store.Handle(noderpc.GroupAdmin, r.handleAdmin)
	r.store.Handle(noderpc.GroupAccess, r.host.access.HandleGroup)
	r.store.Handle(rollouts.MethodStatus, r.host.cfg.Rollouts.HandleCopyStatus)
	r.store.Handle(noderpc.Ages, f.HandleAges)
	r.store.Handle(noderpc.Reach, f.HandleReach)
	r.store.Handle(noderpc.Forward, f.HandleForward)
	r.store.Handle(noderpc.Recovery, f.Gate().Handle)
	r.store.Handle(noderpc.Load, f.HandleLoad)
	r.store.Handle(noderpc.Unimported, f.HandleUnimported)
	return issuer, nil
}

// serve creates the API server. It has no clients of its own: the hosts authorize theirs, and forward the calls as members of
// the tenant.
func (r *replica) serve(ctx context.Context, ready chan<- struct{}) error {
	f := r.federation
	cfg := server.Config{
		Region: r.store, Views: r.views, RegionName: r.doc.GetName(), Node: r.host.cfg.Node, Version: r.host.cfg.Version,
		Federation: f.Admin(), Homes: f.Homes(), Sources: f, Adopter: f.Adopter(), SharedNamespaces: f.SharedNamespaces,
		ForwardedRole: authn.ForwardedAs(nil, nil), InGroup: true, Log: r.host.cfg.Log,
		Rollouts: rollouts.OfGroup{Replicas: r.store, Judge: r.judge},
		Principal: func(context.Context) (access.Principal, error) {
			return access.Principal{}, fault.New(fault.Unauthenticated, "a group accepts calls only from its peers")
		},
		Spread: r.spread, Secrets: r.data.Envelope, SecretParts: secrets.Parts{Ring: r.ring, Store: r.data.Secrets},
	}
	r.services.Configure(&cfg)
	api, err := server.New(cfg)
	if err != nil {
		return err
	}
	r.engines = cfg.SecretParts.Engines
	r.api.Store(api)
	close(ready)
	api.RunWithoutListeners(ctx)
	r.api.Store(nil)
	return nil
}

// addresses lists the federation ports of all replicas.
func (r *replica) addresses() []string {
	var all []string
	for _, n := range r.views.View().Nodes() {
		all = append(all, n.GetFederationAddress())
	}
	if len(all) == 0 {
		all = []string{r.host.cfg.Address}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	return all[:min(len(all), maxAddresses)]
}

func (r *replica) addressOf(node string) string {
	for _, n := range r.views.View().Nodes() {
		if n.GetName() == node {
			return n.GetFederationAddress()
		}
	}
	return ""
}
