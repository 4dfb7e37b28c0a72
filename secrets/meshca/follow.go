package meshca

import (
	"context"
	"encoding/hex"
	"reflect"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
)

const (
	// followPause keeps a stream of unrelated writes from occupying the follower.
	followPause = 20 * time.Millisecond
	// refreshEvery picks up the changes of links that have no revision.
	refreshEvery = 5 * time.Second
)

// snapshot is what a node knows of the CA and of its peers. It is immutable.
type snapshot struct {
	ca *pb.StoredMeshCA
	// The other fields are empty until a certificate is active.
	trust *workload.Trust
	peers []*peer
	// document is what the document of this region has now, and tenants are the names that belong in it.
	document *pb.MeshTrust
	tenants  map[string]string
}

// follow refreshes the snapshot after each change of a system record, until ctx ends.
func (a *Authority) follow(ctx context.Context) {
	tick := time.NewTicker(refreshEvery)
	defer tick.Stop()
	var seen uint64
	for due := true; lifecycle.Sleep(ctx, followPause); {
		changed := a.cfg.Region.Changed()
		at, err := a.systemRevision()
		if err == nil && (due || at != seen) {
			if err = a.cfg.Views.Wait(ctx, record.Positions{System: at}); err == nil {
				_, err = a.refresh()
			}
		}
		if due = err != nil; !due { // reads fail while the store is replaced by a snapshot
			seen = at
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-tick.C:
			due = true
		}
	}
}

func (a *Authority) systemRevision() (uint64, error) {
	rows, release, err := a.cfg.Region.Pin()
	if err != nil {
		return 0, err
	}
	defer release()
	at, err := state.PositionsOf(rows)
	return at.System, err
}

// refresh reads the state of this node, and returns it.
func (a *Authority) refresh() (*snapshot, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	rows, release, err := a.cfg.Region.Pin()
	if err != nil {
		return nil, err
	}
	defer release()
	rec, _, err := state.Get(rows, recordKey, 0)
	if err != nil {
		return nil, err
	}
	before, next := a.current.Load(), &snapshot{}
	if next.ca, err = decode(rec); err != nil {
		return nil, err
	}
	if inState(next.ca, active) != nil {
		if err := a.readTrust(rows, a.cfg.Views.View(), before, next); err != nil {
			return nil, err
		}
	}
	if reflect.DeepEqual(before.trust, next.trust) {
		next.trust = before.trust
	}
	a.current.Store(next)
	if next.trust != before.trust {
		close(a.changed)
		a.changed = make(chan struct{})
	}
	return next, nil
}

// readTrust completes a snapshot that has an active certificate.
func (a *Authority) readTrust(rows state.Reader, v *registry.View, before, next *snapshot) error {
	next.trust, next.tenants = &workload.Trust{Authority: inState(next.ca, active).GetAuthority().GetId()}, map[string]string{}
	next.trust.Inherited = inherited(next.ca)
	for _, d := range ownDomains(next.ca) {
		next.trust.Domains = append(next.trust.Domains, workload.Domain{
			Name: d.GetName(), RegionID: a.cfg.RegionID, Region: v.Region(), Local: true, Sequence: next.ca.GetSequence(), Roots: rootsText(d.GetRoots()),
		})
	}
	for region := range v.Regions() {
		if region.IsLocal() {
			next.document = region.Region.GetMesh()
			continue
		}
		p := a.readPeer(region, before.peers)
		next.peers = append(next.peers, p)
		tenants, err := readLinks(rows, v, region, next.tenants)
		if err != nil {
			return err
		}
		for _, d := range p.domains {
			if !slices.ContainsFunc(next.trust.Domains, func(o workload.Domain) bool { return o.Name == d.Name }) {
				d.Region, d.Tenants = region.Name, tenants
				next.trust.Domains = append(next.trust.Domains, d)
			}
		}
	}
	slices.SortFunc(next.trust.Domains, func(x, y workload.Domain) int { return strings.Compare(x.Name, y.Name) })
	if len(next.peers) == 0 {
		return nil
	}
	return readFederated(rows, v, next.tenants)
}

// ownDomains groups the trusted roots by domain.
func ownDomains(ca *pb.StoredMeshCA) (all []*pb.TrustDomain) {
	for _, s := range trusted(ca) {
		name := s.GetAuthority().GetTrustDomain()
		i := slices.IndexFunc(all, func(d *pb.TrustDomain) bool { return d.GetName() == name })
		if i < 0 {
			i, all = len(all), append(all, &pb.TrustDomain{Name: name})
		}
		all[i].Roots = append(all[i].Roots, s.GetAnchor())
	}
	return all
}

func rootsText(roots [][]byte) string {
	var text strings.Builder
	for _, der := range roots {
		text.WriteString(pemText("CERTIFICATE", der))
	}
	return text.String()
}

// readLinks maps each linked local tenant to its name in a peer, and adds it to own. A link names the
// remote tenant by UID, so a tenant that is created again under the same name is not linked.
func readLinks(rows state.Reader, v *registry.View, region *registry.RegionView, own map[string]string) (map[string]string, error) {
	links, err := state.Links(rows, region.Alias)
	names := map[string]string{}
	for _, l := range links {
		local, exists := v.TenantName(l.Tenant)
		if !exists {
			continue
		}
		tenant, _ := v.Tenant(local)
		own[tenant.GetUid()] = local
		if remote := region.Region.GetMesh().GetTenants()[hex.EncodeToString(l.Remote[:])]; valid.Label("", remote) == nil {
			names[local] = remote
		}
	}
	return names, err
}

// readFederated adds the tenants that have a federated namespace to own, since a peer may link them
// without a link in return.
func readFederated(rows state.Reader, v *registry.View, own map[string]string) error {
	found, err := state.ReadRange(rows, record.Range{Shard: record.ShardSystem, Kind: record.KindPlacement, Scope: record.ScopeRegion, KeysOnly: true}, 0)
	federated := map[string]bool{}
	for _, rec := range found.Records {
		uid, _, _ := strings.Cut(rec.Key.Name, "/")
		federated[uid] = true
	}
	for tenant := range v.Tenants() {
		if federated[tenant.GetUid()] {
			own[tenant.GetUid()] = tenant.GetName()
		}
	}
	return err
}
