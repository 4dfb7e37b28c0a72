package federation

import (
	"context"
	"encoding/hex"
	"slices"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/guests"
	"supercluster/federation/peering"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// HasCopy reports whether this region has all of a peer's configuration and instances in a namespace. f can be nil.
func (f *Federation) HasCopy(v *registry.View, in registry.NamespaceKey, peer [16]byte) (bool, error) {
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	if f == nil || !ok {
		return false, nil
	}
	self, _ := v.RegionAt(record.ScopeRegion)
	member := slices.ContainsFunc(self.Region.GetSharedTenants(), func(t *pb.SharedTenant) bool {
		return t.GetName() == in.Tenant && t.GetMembers()[hex.EncodeToString(peer[:])] != ""
	})
	return f.adopter.ServesProxies(adoption.Space{Tenant: tenant, Namespace: namespace}, in.Tenant, peer, member)
}

// SameHomes reports whether a peer has followed all moves and takeovers of a namespace. f can be nil.
func (f *Federation) SameHomes(v *registry.View, in registry.NamespaceKey, peer [16]byte) (bool, error) {
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	if f == nil || !ok {
		return false, nil
	}
	return f.adopter.SameHomes(adoption.Space{Tenant: tenant, Namespace: namespace}, peer)
}

// HasWrites reports whether this region has all that the homes of a namespace had written by some time. f can be nil.
func (f *Federation) HasWrites(v *registry.View, in registry.NamespaceKey, by time.Time) (bool, error) {
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	if f == nil || !ok {
		return true, nil
	}
	ageOf := f.Ages()
	homes, err := f.adopter.RemoteHomes(adoption.Space{Tenant: tenant, Namespace: namespace})
	return !slices.ContainsFunc(homes, func(home [16]byte) bool {
		age, known := ageOf(home)
		return !known || age >= time.Since(by)
	}), err
}

// AwaitedHome names a home that can have mesh policies or intentions of a namespace, and whose configuration has never arrived.
// It is empty if there is none. f can be nil.
func (f *Federation) AwaitedHome(v *registry.View, in registry.NamespaceKey) (string, error) {
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	if f == nil || !ok || !f.peers.Federated(tenant, namespace) {
		return "", nil
	}
	homes, err := f.adopter.PolicyHomes(adoption.Space{Tenant: tenant, Namespace: namespace})
	if err != nil {
		return "", err
	}
	for _, home := range homes {
		if has, err := f.hasConfigOf(home); err != nil || !has {
			return f.peers.Name(home), err
		}
	}
	return "", nil
}

// hasConfigOf falls back on the stored channels, because the age of a region is unknown after a start until it responds.
func (f *Federation) hasConfigOf(home [16]byte) (bool, error) {
	if _, confirmed := f.Age(home); confirmed {
		return true, nil
	}
	var channels, config, empty int
	err := f.here.Read(func(r state.Reader) error {
		alias, _, _, err := state.FindRegion(r, home)
		if err != nil {
			return err
		}
		return state.EachFeedState(r, alias, func(_ uint32, s *record.FeedState) error {
			doc, err := record.DecodeChannelDocument(s.Document)
			channels++
			if err == nil && doc.Channel.Class == record.ClassConfig && doc.Channel.MayHave(f.here.Identity.RegionID) {
				config++
				if len(s.Head) == 0 {
					empty++
				}
			}
			return nil
		})
	})
	_, linked := f.Silence(home) // a channel may be about to arrive; otherwise the home has none for this region
	return err == nil && empty == 0 && (config > 0 || channels > 0 && !linked), err
}

// Missed returns for how long a peer may have worked without reaching this region. known is false if nothing has
// arrived from it since the start. f can be nil.
func (f *Federation) Missed(peer [16]byte) (d time.Duration, known bool) {
	if f == nil {
		return 0, true
	}
	_, known = f.Age(peer)
	return f.reach.Outlived(peer), known
}

// Stuck reports whether a disk alarm keeps this region from importing the changes of a peer. That lasts while the peer is
// down, because proxies may have received them there. f can be nil.
func (f *Federation) Stuck() (stuck bool) {
	return f != nil && f.isBehind() && f.here.Read(func(r state.Reader) (err error) {
		stuck, err = hasAlarm(r)
		return err
	}) == nil && stuck
}

// isBehind reports whether a peer has announced changes that this region has not imported in time.
func (f *Federation) isBehind() bool {
	const behindAfter = 3 * time.Second
	peers, _ := f.peers.List()
	return slices.ContainsFunc(peers, func(p *peering.Peer) bool {
		silence, heard := f.Silence(p.ID)
		age, known := f.Age(p.ID)
		return heard && (!known || age-silence > behindAfter)
	})
}

func hasAlarm(r state.Reader) (bool, error) {
	summary, err := state.Summarize(r)
	return len(summary.Alarms) > 0, err
}

// Removed reports whether this region reaches no peer, and one of them has removed it as lost, or after its retirement.
// It requires WatchRemoval. f can be nil.
func (f *Federation) Removed() bool { return f != nil && f.removed.Load() }

// WatchRemoval asks the peers whether they have removed this region, while none of them responds. It returns when ctx ends.
func (f *Federation) WatchRemoval(ctx context.Context) error {
	for turn := 0; lifecycle.Sleep(ctx, time.Second); turn++ {
		peers, _ := f.peers.Locations()
		reached := slices.ContainsFunc(peers, func(p *peering.Peer) bool { return !f.Reach().Of(p.ID).Frozen() })
		if len(peers) == 0 || reached && !f.gate.Unverified() {
			f.removed.Store(false)
			continue
		}
		var asking sync.WaitGroup
		for i := 0; i < len(peers) && !f.removed.Load(); i++ {
			asking.Go(func() {
				if f.admission.WasReplacedBy(ctx, peers[i], turn) && !f.removed.Swap(true) {
					f.here.Log.Warn("a peer has removed this region, so proxies that list other regions are sent there",
						"region", f.peers.Name(peers[i].ID))
				}
			})
		}
		asking.Wait()
	}
	return nil
}

// PublishSelfContained updates self_contained_tenants in this region's document, unless the region is healing.
func (f *Federation) PublishSelfContained(ctx context.Context, v *registry.View) error {
	self, _ := v.RegionAt(record.ScopeRegion)
	tenants := guests.SelfContained(v, f.peers.Federated)
	if slices.Equal(tenants, self.Region.GetSelfContainedTenants()) || f.rejectWhileHealing() != nil {
		return nil
	}
	_, err := f.peers.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(doc *pb.Region) error {
		doc.SelfContainedTenants = tenants
		return nil
	})
	return err
}
