package group

import (
	"context"
	"encoding/hex"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/federation"
	"supercluster/federation/adoption"
	"supercluster/federation/peering"
	"supercluster/federation/sharedaccess"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/registry/rbac"
	"supercluster/secrets/ca"
	"supercluster/secrets/keyring"
	"supercluster/xds/rollouts"
)

const (
	// reviewEvery is how often a host checks which group it should run, and the pause before it starts a replica again.
	reviewEvery = 500 * time.Millisecond
	// askWithin bounds one question to another region or node.
	askWithin = 5 * time.Second
)

// Config has the dependencies of a Host.
type Config struct {
	// Dir holds the replicas.
	Dir string
	// Consent is the setting federation.host-group.
	Consent bool
	// Node is the name of this server, and Address that of its federation port.
	Node, Address string
	// Etcd is the URL of this server's etcd API, or empty if it has none.
	Etcd string
	// NeverVotes is set for a server with the role replica.
	NeverVotes bool
	Version    string
	Identity   *ca.Identity
	Region     *region.Region
	Views      *live.Runner
	Federation *federation.Federation
	Rollouts   *rollouts.Runner
	// Ring is the key ring of the region, and Data its store with those keys.
	Ring *keyring.Ring
	Data transfer.Store
	// Ancestry is the method VaultAncestry of the region's API server.
	Ancestry func(ctx context.Context, in registry.NamespaceKey, all *rbac.Policy, parent *rbac.Token, demand []byte) (rbac.Ancestry, error)
	// Services creates those of a replica.
	Services func(Base) (Services, error)
	// Credentials adds the identity and the TLS settings of a group to the configuration of its federation.
	Credentials func(id *ca.Identity, cfg *federation.Config) (*ca.Issuer, error)
	Log         *slog.Logger
}

// Host is the part of a server that takes part in a group.
type Host struct {
	cfg  Config
	self string // the ID of this region
	// replica is nil unless one runs. It may not have caught up yet.
	replica atomic.Pointer[replica]
	// remembered has the namespaces that the files of this server list as served by a group.
	remembered atomic.Pointer[namespaceSet]
	// sightings has the last sighting of each namespace, by a record.Hold without an epoch.
	sightings sync.Map
	// kept has the kept replicas of this server. finding serializes its updates, and keeping those of the group's list.
	kept             atomic.Pointer[keptSet]
	finding, keeping sync.Mutex
	// lastCommits has the []region.LastCommit of each replica that waits for its deletion, by its directory.
	lastCommits sync.Map
	// recorded has the *pb.Group in the file of each group, by its ID.
	recorded sync.Map
	// founding serializes the creation of groups.
	founding sync.Mutex
	space    shortage
	access   *sharedaccess.Sender
	// hasDependents says for an outsideKey whether anything in that namespace depends on a token of this region.
	hasDependents sync.Map

	mu sync.Mutex
	// founded is a group that this server has created, and that is not a peer yet.
	founded *pb.Region
	// running is the ID of the group that was last run, and failure why its replica is not running.
	running string
	failure error
}

// New returns a Host. It starts nothing.
func New(cfg Config) *Host {
	h := &Host{cfg: cfg, self: idText(cfg.Identity.RegionID)}
	h.cfg.Log = slog.New(namingHandler{cfg.Log.Handler(), h.name})
	h.recall()
	h.findKept()
	return h
}

func idText(id [16]byte) string { return hex.EncodeToString(id[:]) }

func idOf(text string) [16]byte {
	id, _ := peering.ParseID(text)
	return id
}

func (h *Host) name(id string) string { return h.cfg.Federation.Homes().Name(idOf(id)) }

// Run hosts the replica, and ends the holds that no group needs, until ctx ends.
func (h *Host) Run(ctx context.Context) error {
	if !lifecycle.Await(ctx, h.cfg.Federation.Homes().Known()) {
		return nil
	}
	var tidying sync.WaitGroup
	defer tidying.Wait()
	tidying.Go(func() { leading.While(ctx, h.cfg.Region.Leads, h.tidy) })
	tidying.Go(func() { leading.While(ctx, h.cfg.Region.Leads, h.copyRollouts) })
	tidying.Go(func() { leading.While(ctx, h.cfg.Region.Leads, h.tendData) })
	tidying.Go(func() { h.watchFormerDependents(ctx) })
	for ctx.Err() == nil {
		_, changed := h.cfg.Federation.Homes().List()
		h.removeFolders(ctx)
		if doc := h.chosen(); doc != nil && h.cfg.Consent {
			h.noteFailure(ctx, h.host(ctx, doc))
			h.awaitSpace(ctx, doc)
		} else if !h.cfg.Consent && !lifecycle.Await(ctx, changed) {
			break
		}
		lifecycle.Sleep(ctx, reviewEvery)
	}
	return nil
}

func (h *Host) noteFailure(ctx context.Context, err error) {
	err = h.withNames(err)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil && ctx.Err() == nil && (h.failure == nil || fault.KindOf(err) != fault.KindOf(h.failure)) {
		h.cfg.Log.Warn("the replica of the group is not running; retrying", "error", err)
	}
	h.failure = err
}

// groups lists the groups of which this region is a member, or which it is leaving.
func (h *Host) groups() (all []*pb.Region) {
	peers, _ := h.cfg.Federation.Homes().List()
	for _, p := range peers {
		if doc := h.withMembers(p.Doc); slices.Contains(peering.HostsOf(doc.GetGroup()), h.self) && h.joined(doc.GetId(), "") {
			all = append(all, doc)
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.ContainsFunc(all, func(doc *pb.Region) bool { return doc.GetId() == h.founded.GetId() }) {
		h.founded = nil
	}
	if h.founded != nil {
		all = append(all, h.founded)
	}
	return all
}

// chosen returns the group that this region hosts, or nil. There are several only if commands have raced, or one has replaced
// a group that never stored anything.
func (h *Host) chosen() *pb.Region {
	all := h.groups()
	if len(all) < 2 {
		return first(all)
	}
	for _, doc := range all {
		if h.inUse(doc) {
			return doc
		}
	}
	return slices.MaxFunc(all, func(a, b *pb.Region) int {
		return a.GetGroup().GetCreated().AsTime().Compare(b.GetGroup().GetCreated().AsTime())
	})
}

func first(all []*pb.Region) *pb.Region {
	if len(all) == 0 {
		return nil
	}
	return all[0]
}

// inUse reports whether a group is the home of anything, or may be about to be. It is true if the store cannot be read.
func (h *Host) inUse(doc *pb.Region) bool {
	h.mu.Lock()
	running := h.running == doc.GetId()
	h.mu.Unlock()
	homes, used := h.cfg.Federation.Homes(), false
	err := state.Read(h.cfg.Region, func(r state.Reader) error {
		return state.EachHold(r, func(uint32, uint32, uint64) error {
			used = running
			return nil
		})
	})
	view := h.cfg.Views.View()
	for tenant := range view.Tenants() {
		for ns := range view.Namespaces(tenant.GetName()) {
			for _, home := range homes.Homes(tenant.GetId(), ns.GetId(), "") {
				used = used || home.Region == idOf(doc.GetId())
			}
		}
	}
	return used || err != nil
}

// serving returns the replica once it has caught up with the group, or why this server has none.
func (h *Host) serving() (*replica, error) {
	if r := h.replica.Load(); r != nil && r.api.Load() != nil && r.raised() {
		return r, nil
	}
	switch doc := h.chosen(); {
	case doc == nil:
		return nil, h.errNoMember()
	case !h.cfg.Consent:
		return nil, fault.New(fault.Unavailable, "server %q does not host a replica of the group", h.cfg.Node).
			WithHint("set federation.host-group: true on every server of the region")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failure != nil {
		return nil, fault.New(fault.Unavailable, "the replica of the group on server %q is not running: %v", h.cfg.Node, h.failure).
			WithRetryAfter(time.Second)
	}
	return nil, fault.New(fault.Unavailable, "the replica of the group on server %q has not caught up yet", h.cfg.Node).
		WithHint("a majority of the group's voters must be reachable; see `supercluster federation status`").WithRetryAfter(time.Second)
}

// ServerFor returns the server of the replica for a namespace that this region's store does not serve.
func (h *Host) ServerFor(ns registry.NamespaceKey) (*server.Server, error) {
	if h.cfg.Views.View().Hold(ns) == adoption.RetirementHold {
		return nil, fault.Wrap(fault.Unavailable, record.ErrHeld, "region %s retires, and no longer serves the data of namespace %q",
			h.name(h.self), ns.Namespace).WithHint("use its new home; if the retirement is abandoned, this region resumes within a minute")
	}
	if to := h.cfg.Views.View().MovedTo(ns); to != "" {
		return nil, h.refuseMoved(ns, to)
	}
	if err := h.checkSettled(ns); err != nil {
		return nil, err
	}
	r, err := h.serving()
	if fault.Is(err, fault.NotHome) {
		return nil, h.refuseOutside()
	} else if err != nil {
		return nil, err
	}
	api, serves := r.api.Load(), r.serves(ns)
	switch {
	case !h.joined(r.doc.GetId(), ns.Tenant), !serves && r.inOtherGroup(ns):
		return nil, h.refuseOutside()
	case api == nil:
		return nil, errStopping
	case !serves && r.hasForgotten(ns):
		return nil, errForgotten(ns)
	case !serves:
		return nil, fault.Wrap(fault.Unavailable, record.ErrHeld,
			"namespace %q is moving to or from the group; nothing was changed", ns.Namespace).
			WithHint("try again; `supercluster federation status` shows what the change is waiting for").WithRetryAfter(200 * time.Millisecond)
	}
	return api, nil
}

// Store returns this server's replica of the group's store, or why it has none.
func (h *Host) Store() (*region.Region, error) {
	r, err := h.serving()
	if err != nil {
		return nil, err
	}
	return r.store, nil
}
