package heal

import (
	"context"
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"sync"

	"supercluster/federation/feed"
	"supercluster/federation/imports"
	"supercluster/federation/rpc"
	"supercluster/region/record"
	"supercluster/region/state"
)

// source is a peer's offer of one channel of this region.
type source struct {
	u *imports.Uplink
	// head is the newest that the peer has seen. Its copy can be older.
	head     record.FeedHead
	document *record.Channel // nil if this region did not sign it
}

// survey is what the peers have of this region.
type survey struct {
	sources   map[uint32][]source // by channel, newest first
	responded map[[16]byte]bool
	relayed   map[[16]byte]bool // the other regions whose channels they offer
}

// survey asks all connected peers for their offers. ranUnfenced is set if this region may have signed
// heads since it started from old data.
func (f *Healer) survey(ctx context.Context, ranUnfenced bool) *survey {
	ctx, cancel := context.WithTimeout(ctx, f.here.Tuning.HealWithin/10)
	defer cancel()
	links := f.links.Up()
	offers, errs := make([][]feed.Offer, len(links)), make([]error, len(links))
	var calls sync.WaitGroup
	for i, u := range links {
		calls.Go(func() {
			var body []byte
			if body, errs[i] = u.Call(ctx, rpc.Offers, nil); errs[i] == nil {
				offers[i], errs[i] = feed.DecodeOffers(body)
			}
			if errs[i] == nil && ranUnfenced {
				errs[i] = f.replaceEchoes(ctx, u, offers[i])
			}
		})
	}
	calls.Wait()
	s := &survey{sources: map[uint32][]source{}, responded: map[[16]byte]bool{}, relayed: map[[16]byte]bool{}}
	for i, u := range links {
		s.responded[u.Peer.ID] = errs[i] == nil
		if errs[i] != nil {
			continue
		}
		for _, o := range offers[i] {
			switch head, err := record.DecodeFeedHead(o.Head); {
			case err != nil:
			case head.Region != f.here.Identity.RegionID:
				s.relayed[head.Region] = true
			default: // a head with a wrong signature is kept, and fails when its copy is read
				s.sources[head.Channel] = append(s.sources[head.Channel], source{u, head, f.ownDocument(head.Channel, o.Document)})
			}
		}
	}
	for _, all := range s.sources {
		slices.SortStableFunc(all, func(a, b source) int {
			if a.head.Position.After(b.head.Position) {
				return -1
			}
			return 1
		})
	}
	return s
}

// replaceEchoes replaces the offered heads that this region knows by those of the peer's copies. A
// peer offers the highest head that it has seen. If this region has written more on its old data
// than it has lost, that can be a new head, which hides that the copy has the lost records.
func (f *Healer) replaceEchoes(ctx context.Context, u *imports.Uplink, offers []feed.Offer) error {
	echoes := map[uint32]*feed.Offer{}
	if err := f.here.Read(func(r state.Reader) error {
		for i := range offers {
			head, err := record.DecodeFeedHead(offers[i].Head)
			if err != nil || head.Region != f.here.Identity.RegionID {
				continue
			}
			if relation, err := state.RelateHead(r, &head); err != nil {
				return err
			} else if !relation.Foreign() {
				echoes[head.Channel] = &offers[i]
			}
		}
		return nil
	}); err != nil || len(echoes) == 0 {
		return err
	}
	s, err := u.OpenStream(ctx, record.ClassControl, f.here.Tuning.HealWithin)
	if err != nil {
		return err
	}
	defer s.Close()
	for channel := range echoes { // the refusal of a pull from beyond the end has the head of the copy
		pull := &feed.Pull{Cursor: record.FeedPosition{Incarnation: math.MaxUint64}, Credit: 1}
		if err := f.send(ctx, s, &record.Channel{ID: channel}, &feed.Message{Type: feed.TypePull, Pull: pull}); err != nil {
			return err
		}
	}
	for range echoes {
		m, err := f.receive(ctx, s)
		if err != nil {
			return err
		}
		if o := echoes[m.Channel]; o != nil && m.Refuse != nil && len(m.Refuse.Head) > 0 {
			o.Head = m.Refuse.Head
		}
	}
	return nil
}

// has reports whether a peer offers at least a given head. A nil head counts as offered.
func (s *survey) has(head *record.FeedHead) bool {
	return head == nil || slices.ContainsFunc(s.sources[head.Channel], func(from source) bool { return !head.Position.After(from.head.Position) })
}

// await blocks the healing for each peer that has not responded. Any of them may have the last copy
// of a record. The peers are read from the store, because this round may have changed them.
func (h *healing) await(s *survey) error {
	asked := map[string]bool{}
	maps.Copy(asked, h.Asked)
	h.Asked = asked
	return h.f.here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		for _, region := range regions {
			if region.Removed || region.ID == h.f.here.Identity.RegionID {
				continue
			}
			id, name := hex.EncodeToString(region.ID[:]), h.f.peers.Name(region.ID)
			if asked[id] = asked[id] || s.responded[region.ID]; !s.responded[region.ID] {
				h.found.Awaited = append(h.found.Awaited, name)
				h.blocked(name, reviewLoss, "region %s has not responded, and may have records that this region has lost; "+
					"repair the link (`supercluster federation links`), or accept the loss", name)
			}
		}
		return err
	})
}
