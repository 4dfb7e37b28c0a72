package recovery

import (
	"bytes"
	"context"
	"fmt"
	"maps"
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
// list has shown up, and none of them has a newer one. A single peer cannot confirm itself.

// witnessesWithin is how long a region waits after its start for former peers, which call about once a second.
const witnessesWithin = 5 * time.Second

// testimony is what a wiped region has learned from its former peers.
type testimony struct {
	// List is the newest signed list of peers. Kept is set if a node had that list in its own file.
	List []byte `json:"list,omitempty"`
	Kept bool   `json:"kept,omitempty"`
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
	select {
	case <-g.loaded:
	default:
		return
	}
	doc, err := local.Encode(w.Doc)
	if err != nil {
		return
	}
	g.logFailure(g.edit(ctx, func(f *founding, _ bool) bool {
		if !g.WantsWitnesses() || f.Accepted {
			return false
		}
		changed := g.takeList(f, w.List)
		if !g.listOf(&f.testimony).Has(w.Doc) {
			return changed
		}
		stored, _ := record.DecodeFeedHead(f.Head) // zero if there is none
		if w.Head != nil && w.Head.Position.After(stored.Position) {
			f.Head, changed = record.AppendFeedHead(nil, w.Head), true
		}
		if f.Witnesses == nil {
			f.Witnesses = map[string][]byte{}
		}
		changed = changed || !bytes.Equal(f.Witnesses[w.Doc.GetId()], doc)
		f.Witnesses[w.Doc.GetId()] = doc
		return changed
	}))
}

// takeList stores a list if it is the newest, and reports whether it is. A list with peers proves a loss of data.
func (g *Gate) takeList(f *founding, list *peering.PeerList) bool {
	if !list.After(g.listOf(&f.testimony)) {
		return false
	}
	f.History, f.List, f.Kept = g.cfg.History(), list.Signed, false
	if len(list.Peers()) > 0 {
		f.Empty, f.Clients = true, nil
	}
	maps.DeleteFunc(f.Witnesses, func(_ string, encoded []byte) bool { return !list.Has(decodeWitness(encoded)) })
	return true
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
	switch {
	case len(missing) > 0:
		return fmt.Sprintf("it rejoins by itself when these former peers have reached it: %s", strings.Join(missing, ", "))
	case len(t.Witnesses) == 0 || len(t.Witnesses) == 1 && !t.Kept:
		return "it does not rejoin by itself, because no second former peer confirms its list of peers"
	}
	return ""
}

// rejoin fences the region and adds the witnesses as peers, once it can trust them. The healing does the rest.
func (g *Gate) rejoin(ctx context.Context) error {
	leads, _ := g.here.Store.Leads()
	if !g.cfg.HostGroup || !leads || g.keysOpen.Load() || time.Since(g.began) < witnessesWithin {
		return nil
	}
	f, err := g.read()
	t := &f.founding.testimony
	if err != nil || f.peered || g.awaited(t) != "" {
		return err
	}
	var level uint32
	if err := g.here.Read(func(r state.Reader) (err error) {
		level, err = state.AppliedLevel(r)
		return err
	}); err != nil || level < record.LevelSurvival { // the lost records may need that level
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
