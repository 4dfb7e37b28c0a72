package recovery

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A wiped region that hosts the group rejoins without an invitation. Its former peers return the list of peers that it
// has signed. A peer that was removed has an older list, so the region trusts nobody until every peer in the newest
// list has shown up, and none of them has a newer one. A single peer cannot confirm itself. If a peer stays away, the
// group and a majority of its members can stand in for it: a member cannot be removed while the group is in use.

const (
	// witnessesWithin is how long a region waits for former peers, which call about once a second.
	witnessesWithin = 5 * time.Second
	// absenteesWithin is how long it waits for the other listed peers if the group vouches for the list.
	absenteesWithin = 20 * time.Second
)

// testimony is what a wiped region has learned from its former peers.
type testimony struct {
	// List is the newest signed list of peers, and Since the time at which it was first shown.
	List  []byte    `json:"list,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// Witnesses has the documents of the listed peers that have called, by their IDs.
	Witnesses map[string][]byte `json:"witnesses,omitempty"`
	// Head is the newest head of this region that a witness has shown.
	Head []byte `json:"head,omitempty"`
}

// listOf returns nil if there is no list.
func (g *Gate) listOf(t *testimony) *peering.PeerList {
	if len(t.List) == 0 {
		return nil
	}
	list, _ := g.cfg.Peers.OpenPeerList(t.List) // it fails only after the feed key was replaced
	return list
}

// Listed returns the list of peers by which the region is rejoining, or nil.
func (g *Gate) Listed(r state.Reader) (*peering.PeerList, error) {
	f, _, err := g.readFounding(r)
	return g.listOf(&f.testimony), err
}

// WantsWitnesses implements peering.Rejoiner.
func (g *Gate) WantsWitnesses() bool {
	if !g.cfg.HostGroup || g.cfg.History == nil {
		return false
	}
	select {
	case <-g.cfg.Peers.Known():
		f, err := g.read()
		return err != nil || !f.peered && !f.founding.Accepted
	default:
		return true
	}
}

// Hear implements peering.Rejoiner. It also applies after the probation, since the region may have been cut off.
func (g *Gate) Hear(ctx context.Context, w peering.Witness) {
	doc, err := local.Encode(w.Doc)
	if err != nil {
		return
	}
	select {
	case <-g.loaded:
	default:
		g.mu.Lock()
		defer g.mu.Unlock()
		g.addWitness(&g.early, w, doc)
		return
	}
	g.logFailure(g.edit(ctx, func(f *founding, _ bool) bool {
		changed := g.WantsWitnesses() && !f.Accepted && g.addWitness(&f.testimony, w, doc)
		if changed { // a list with peers proves a loss of data
			f.markEmpty(g.cfg.History())
		}
		return changed
	}))
}

// addWitness notes a witness with its encoded document, and reports whether that has changed anything.
func (g *Gate) addWitness(t *testimony, w peering.Witness, doc []byte) (changed bool) {
	if changed = w.List.After(g.listOf(t)); changed {
		t.List, t.Since = w.List.Signed, time.Now()
		maps.DeleteFunc(t.Witnesses, func(_ string, encoded []byte) bool { return !w.List.Has(decodeWitness(encoded)) })
	}
	if !g.listOf(t).Has(w.Doc) {
		return changed
	}
	stored, _ := record.DecodeFeedHead(t.Head) // zero if there is none
	if w.Head != nil && w.Head.Position.After(stored.Position) {
		t.Head, changed = record.AppendFeedHead(nil, w.Head), true
	}
	if t.Witnesses == nil {
		t.Witnesses = map[string][]byte{}
	}
	changed = changed || !bytes.Equal(t.Witnesses[w.Doc.GetId()], doc)
	t.Witnesses[w.Doc.GetId()] = doc
	return changed
}

// decodeWitness returns an empty document if there is none.
func decodeWitness(encoded []byte) *pb.Region {
	doc := &pb.Region{}
	if proto.Unmarshal(encoded, doc) != nil {
		return &pb.Region{}
	}
	return doc
}

// awaited says what keeps the region from trusting its witnesses. It is empty if nothing does.
func (g *Gate) awaited(t *testimony) string {
	var missing []string
	list := g.listOf(t)
	for _, p := range list.Peers() {
		if p.GetReturnsPeers() && t.Witnesses[p.GetId()] == nil {
			missing = append(missing, p.GetName())
		}
	}
	switch waited := time.Since(t.Since).Abs(); {
	case len(missing) > 0 && (waited < absenteesWithin || !g.groupVouches(t)):
		return fmt.Sprintf("it rejoins by itself when these former peers have reached it: %s", strings.Join(missing, ", "))
	case len(t.Witnesses) == 0 || len(t.Witnesses) == 1 && !g.cfg.Wiped:
		return "it does not rejoin by itself, because no second former peer confirms its list of peers"
	case waited < witnessesWithin:
		return "it rejoins in a few seconds, unless another former peer has a newer list of peers"
	}
	return ""
}

// groupVouches reports whether the witnesses include a group of which this region is a member, and a majority of its members.
func (g *Gate) groupVouches(t *testimony) bool {
	self := hex.EncodeToString(g.here.Identity.RegionID[:])
	for _, encoded := range t.Witnesses {
		members, present := decodeWitness(encoded).GetGroup().GetMembers(), 0
		for _, id := range members {
			if t.Witnesses[id] != nil {
				present++
			}
		}
		if slices.Contains(members, self) && 2*present > len(members) {
			return true
		}
	}
	return false
}

// rejoin fences the region and adds the witnesses as peers, once it can trust them. The healing does the rest.
func (g *Gate) rejoin(ctx context.Context) error {
	leads, _ := g.here.Store.Leads()
	if !g.cfg.HostGroup || !leads || g.keysOpen.Load() {
		return nil
	}
	f, err := g.read()
	t := &f.founding.testimony
	if err != nil || f.peered || g.awaited(t) != "" {
		return err
	}
	if err := g.cfg.Peers.DescribeSelf(ctx); err != nil { // a region without a document cannot be fenced
		return err
	}
	g.cfg.Judge(ctx, t.Head)
	if f, err = g.read(); err != nil || !f.fenced || g.awaited(t) != "" {
		return err
	}
	list := g.listOf(t)
	for _, p := range list.Peers() {
		if t.Witnesses[p.GetId()] == nil {
			continue
		}
		if err := g.cfg.Peers.Readmit(ctx, decodeWitness(t.Witnesses[p.GetId()]), list); err != nil {
			return err
		}
		g.here.Log.Warn("rejoined a former peer without an invitation", "region", p.GetName(), "id", p.GetId())
	}
	return nil
}
