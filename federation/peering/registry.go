package peering

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/state"
)

// Peer is another region that this one exchanges records with. It is immutable: a change makes a new Peer.
type Peer struct {
	ID [16]byte
	// Alias is the number that stands for the region in the keys of this region's store.
	Alias uint32
	// Doc is the newest document of the region: name, addresses, feed key and CA certificates.
	Doc *pb.Region
	// joined is the name that the region had when it joined; kept reports whether the store has that name.
	joined string
	kept   bool
	// stored is this region's record of the peer. imported is the document from its control channel,
	// or nil if there is no valid one.
	stored, imported *pb.Region
	// outdated is true if stored differs from Doc.
	outdated bool
	// revision is that of stored, and announced that of the announced addresses, or 0.
	revision, announced uint64
}

// Config is what a Registry needs.
type Config struct {
	Here *local.Region
	// Addresses returns the host:port of this region's federation listeners, ProbeAddresses that of its probe listeners. The latter may be nil.
	Addresses, ProbeAddresses func() []string
	// Parted is called for each region that was removed from the peers or has new keys, after its
	// certificates lost their trust. It may be nil.
	Parted func(region [16]byte)
	// GroupsLoaded is called after each change of the peers, if one of them is a group. It may be nil.
	GroupsLoaded func()
}

// Registry holds the documents of this region and its peers, and the home of each name. Run loads them from the store whenever they change, so
// that the other methods answer from memory.
type Registry struct {
	cfg  Config
	here *local.Region
	self [16]byte
	key  ed25519.PublicKey

	read chan struct{} // closed after the regions were loaded for the first time

	healingSince atomic.Pointer[int64] // nil unless the region is healing

	mu     sync.RWMutex
	peers  map[[16]byte]*Peer
	own    *pb.Region
	former []formerKey
	// removedNames has the last names of removed peers.
	removedNames map[[16]byte]string
	// shared maps each name that several regions have to their ids, sorted.
	shared  map[string][]string
	changed chan struct{} // closed and replaced when peers or spaces change
	// spaces are the federated namespaces with their homes. The map is replaced, never modified.
	spaces      map[spaceName]*placedSpace
	incarnation uint64
	ended       chan struct{} // closed and replaced when the incarnation changes
}

// New returns a Registry without peers. Run loads them.
func New(cfg Config) *Registry {
	id := &cfg.Here.Identity
	return &Registry{
		cfg: cfg, here: cfg.Here, self: id.RegionID, key: id.FeedKey, read: make(chan struct{}),
		peers: map[[16]byte]*Peer{}, changed: make(chan struct{}), ended: make(chan struct{}),
		own: &pb.Region{Id: hex.EncodeToString(id.RegionID[:]), Name: id.Name},
	}
}

// Signed reports whether a signature of a message is by the feed key of a region: this one or a peer.
func (g *Registry) Signed(region [16]byte, message []byte, signature [64]byte) bool {
	key := g.key
	if region != g.self {
		p := g.Find(region)
		if p == nil {
			return false
		}
		key = p.Doc.GetFeedKey()
	}
	return len(key) == ed25519.PublicKeySize && ed25519.Verify(key, message, signature[:]) ||
		region == g.self && signedByAny(g.formerKeysThat(true), message, signature)
}

// Find returns a peer, or nil.
func (g *Registry) Find(region [16]byte) *Peer {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.peers[region]
}

// List returns the peers in the order in which they joined, and a channel that is closed when peers or homes change.
func (g *Registry) List() ([]*Peer, <-chan struct{}) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	all := make([]*Peer, 0, len(g.peers))
	for _, p := range g.peers {
		all = append(all, p)
	}
	slices.SortFunc(all, func(x, y *Peer) int { return int(x.Alias) - int(y.Alias) })
	return all, g.changed
}

// Locations is List without the groups, which have no instances, clients or secrets. In a group it lists nothing, because the
// hosts watch each other.
func (g *Registry) Locations() ([]*Peer, <-chan struct{}) {
	all, changed := g.List()
	return slices.DeleteFunc(all, func(p *Peer) bool { return p.Doc.GetGroup() != nil || g.here.Identity.Group != nil }), changed
}

// IsGroup reports whether a region is a group: this one or a peer.
func (g *Registry) IsGroup(region [16]byte) bool {
	if region == g.self {
		return g.here.Identity.Group != nil
	}
	p := g.Find(region)
	return p != nil && p.Doc.GetGroup() != nil
}

// knows reports whether a region is this one or a peer, and returns a channel that is closed when the peers change.
func (g *Registry) knows(region [16]byte) (bool, <-chan struct{}) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return region == g.self || g.peers[region] != nil, g.changed
}

// Known returns a channel that is closed after the peers were loaded for the first time. Before that, an empty list does not mean that there
// are none.
func (g *Registry) Known() <-chan struct{} { return g.read }

// ownDocument returns a copy of this region's document as the store has it.
func (g *Registry) ownDocument() *pb.Region { return proto.CloneOf(g.sharedDocument()) }

// sharedDocument is ownDocument without the copy. The caller must not modify the result.
func (g *Registry) sharedDocument() *pb.Region {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.own
}

// AwaitRegion waits until a region is a peer (known) or is none any more. It fails only with ctx.
func (g *Registry) AwaitRegion(ctx context.Context, region [16]byte, known bool) error {
	for {
		knows, changed := g.knows(region)
		if knows == known {
			return nil
		}
		if !lifecycle.Await(ctx, changed) {
			return ctx.Err()
		}
	}
}

// Run loads the regions again after each change of a system record, until ctx ends.
func (g *Registry) Run(ctx context.Context) error {
	if !lifecycle.Await(ctx, g.here.Store.Ready()) {
		return nil
	}
	last, incarnation := ^uint64(0), uint64(0)
	for {
		changed := g.here.Store.Changed()
		err := g.here.Read(func(r state.Reader) error {
			at, err := state.PositionsOf(r)
			if err != nil {
				return err
			}
			row, _, err := state.ReadFederation(r)
			if err != nil {
				return err
			}
			if row.Incarnation != incarnation {
				incarnation = row.Incarnation
				g.setIncarnation(incarnation)
			}
			g.setHealing(&row)
			if at.System == last {
				return nil
			}
			if err := g.load(r); err != nil {
				return err
			}
			g.noteGroups()
			if last == ^uint64(0) {
				close(g.read)
			}
			last = at.System
			return nil
		})
		if err != nil && fault.KindOf(err) == fault.Corrupt {
			return err
		}
		if !lifecycle.Await(ctx, changed) {
			return nil
		}
	}
}

// load reads the document of each region. The one that a region replicates in its control channel replaces the one that was exchanged when it
// joined.
func (g *Registry) load(r state.Reader) error {
	regions, err := state.Regions(r)
	if err != nil {
		return err
	}
	peers := map[[16]byte]*Peer{}
	own := g.ownDocument()
	for i, region := range regions {
		alias := uint32(i + 1)
		if region.Removed {
			continue
		}
		switch p, err := readPeer(r, region.ID, alias); {
		case err != nil:
			return err
		case p != nil && alias == state.AliasSelf:
			own = p.stored
		case p != nil:
			peers[region.ID] = p
		}
	}
	former, err := g.readFormerKeys(r, own)
	if err != nil {
		return err
	}
	spaces, err := readSpaces(r, regions)
	if err != nil {
		return err
	}
	removedNames, err := readFormerNames(r, regions)
	if err != nil {
		return err
	}
	g.trust(peers)
	before, _ := g.List()
	for _, p := range before {
		if now := peers[p.ID]; (now == nil || !bytes.Equal(now.Doc.GetFeedKey(), p.Doc.GetFeedKey())) && g.cfg.Parted != nil {
			g.cfg.Parted(p.ID)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.peers, g.own, g.spaces, g.former = peers, own, spaces, former
	g.shared = sharedNames(own, peers)
	g.removedNames = removedNames
	close(g.changed)
	g.changed = make(chan struct{})
	return nil
}

// trust makes the CAs of exactly these peers trusted for connections.
func (g *Registry) trust(peers map[[16]byte]*Peer) {
	set := g.here.Identity.SetRoots
	if set == nil {
		return
	}
	before, _ := g.List()
	for _, p := range before {
		if peers[p.ID] == nil {
			_ = set(p.ID, nil) // removing certificates cannot fail
		}
	}
	for _, p := range peers {
		if err := set(p.ID, p.Doc.GetCaCertificates()); err != nil {
			g.here.Log.Warn("a peer's certificates are not usable; rejecting its servers", "region", p.Doc.GetName(), "error", err)
		}
	}
}
