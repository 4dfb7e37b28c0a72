package channels

import (
	"context"
	"encoding/hex"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/progress"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// ChannelList returns the status of this region's channels and of the imported ones.
func (cs *Set) ChannelList() ([]*pb.ChannelStatus, error) {
	var all []*pb.ChannelStatus
	err := cs.here.Read(func(r state.Reader) error {
		docs, err := state.Channels(r)
		if err != nil {
			return err
		}
		own := map[uint32]*record.Channel{}
		for i := range docs {
			own[docs[i].ID] = &docs[i]
		}
		steps, err := channelStates(r)
		if err != nil {
			return err
		}
		for i := range steps {
			s := &steps[i]
			doc := own[s.channel]
			if s.region != cs.here.Identity.RegionID {
				d, err := record.DecodeChannelDocument(s.state.Document)
				if err != nil {
					continue // its first snapshot has not arrived
				}
				doc = &d.Channel
			}
			if doc == nil {
				continue
			}
			m, err := cs.channelMessage(r, s, doc)
			if err != nil {
				return err
			}
			all = append(all, m)
		}
		return nil
	})
	return all, err
}

func (cs *Set) channelMessage(r state.Reader, s *heldChannel, doc *record.Channel) (*pb.ChannelStatus, error) {
	p := s.state.Position
	m := &pb.ChannelStatus{
		Region: cs.peers.Name(s.region), RegionId: hex.EncodeToString(s.region[:]), Own: s.region == cs.here.Identity.RegionID,
		Channel: cs.channelDoc(doc), Incarnation: p.Incarnation, Sequence: p.Sequence, Chain: hex.EncodeToString(p.Chain[:]),
		Digest: hex.EncodeToString(s.state.Digest[:]), Records: s.state.Records, Revision: s.state.Revision,
		LogFrom: s.state.FloorSequence + 1, LogBytes: s.state.LogBytes, Quarantined: s.state.Quarantined, Walking: s.state.Backfilling,
		HeadSequence: p.Sequence,
	}
	if m.Own {
		return m, nil
	}
	name := feed.ChannelID{Region: s.region, Channel: s.channel}
	if via, ok := cs.links.Via(name); ok {
		m.Via = cs.peers.Name(via)
	}
	m.Withdrawn = !doc.MayHave(cs.here.Identity.RegionID)
	if newest := cs.links.Newest(name); newest.After(p) && !m.Withdrawn {
		m.HeadSequence = newest.Sequence
	}
	if age := cs.ages.Of(name); age < progress.NeverHeard {
		m.Age = durationpb.New(age)
	}
	alias, _, _, err := state.FindRegion(r, s.region)
	if err != nil {
		return nil, err
	}
	_, m.Resyncing, err = state.ReadResync(r, alias, s.channel)
	return m, err
}

func (cs *Set) channelDoc(c *record.Channel) *pb.Channel {
	m := &pb.Channel{Id: c.ID, Name: c.Name, Class: c.Class.Name(), Projection: projectionName(c.Projection), Generation: c.Generation}
	for _, t := range c.Selector {
		m.Selector = append(m.Selector, &pb.Term{Namespace: t.Namespace, Kind: kindName(t.Kind), Name: t.Name, Exact: t.Exact})
	}
	for _, a := range c.ConfiguredAudience() {
		m.Audience = append(m.Audience, cs.peers.Name(a))
	}
	return m
}

// Quarantine lists imported records that are stored but not shown, with the reason. A limit of 0 means 100.
func (cs *Set) Quarantine(limit int) (*pb.ListQuarantineResponse, error) {
	if limit <= 0 {
		limit = 100
	}
	out := &pb.ListQuarantineResponse{}
	known, _ := cs.peers.List()
	err := cs.here.Read(func(r state.Reader) error {
		for _, p := range known {
			err := state.EachFeedState(r, p.Alias, func(channel uint32, s *record.FeedState) error {
				if out.Total += s.Quarantined; s.Quarantined == 0 || len(out.Records) >= limit {
					return nil
				}
				return state.EachQuarantined(r, p.Alias, channel, func(k *record.FeedKey, row *record.Imported) bool {
					out.Records = append(out.Records, &pb.QuarantinedRecord{
						Region: cs.peers.Name(p.ID), Channel: channel, Namespace: k.Namespace, Kind: kindName(k.Kind), Name: k.Name,
						Reason: quarantineName(row.Quarantine), Sequence: row.Sequence,
					})
					return len(out.Records) < limit
				})
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return out, err
}

func quarantineName(q record.Quarantine) string {
	switch q {
	case record.QuarantineCollision:
		return "collision"
	case record.QuarantineNotHome:
		return "not-home"
	default:
		return "malformed"
	}
}

// Import sets which records of a peer are shown here. Without terms all are.
func (cs *Set) Import(ctx context.Context, region string, terms []*pb.Term, w record.Writer) error {
	id, err := cs.peers.PeerNamed(region)
	if err != nil {
		return err
	}
	selector, err := ParseSelector(terms)
	if err != nil {
		return err
	}
	_, err = cs.here.Propose(ctx, record.Op{Type: record.OpTake, Take: &record.Take{RegionID: id, Selector: selector, Writer: w}})
	return err
}

// ParseChannel validates a channel and resolves the names in it.
func (cs *Set) ParseChannel(c *pb.Channel) (*record.Channel, error) {
	doc := record.Channel{ID: c.GetId(), Name: c.GetName(), Projection: record.ProjectionFull}
	var known []string
	for _, class := range record.Classes() {
		if known = append(known, class.Name()); class.Name() == c.GetClass() {
			doc.Class = class
		}
	}
	if doc.Class == 0 {
		return nil, fault.Field("channel.class", "%q is not a valid class; valid classes are %s", c.GetClass(), strings.Join(known, ", "))
	}
	if doc.Class == record.ClassSummaries {
		doc.Projection = record.ProjectionSummary
	}
	if p := c.GetProjection(); p != "" && p != projectionName(doc.Projection) {
		return nil, fault.Field("channel.projection", "is %q; a channel of class %s has the projection %s", p, c.GetClass(), projectionName(doc.Projection)).
			WithHint("summaries are a separate class: create a summaries channel for the region, and remove the region from the audience of the endpoints channel")
	}
	var err error
	if doc.Selector, err = ParseSelector(c.GetSelector()); err != nil {
		return nil, err
	}
	for _, a := range c.GetAudience() {
		id, err := cs.peers.RegionID(a)
		if err != nil {
			return nil, err
		}
		doc.Audience = append(doc.Audience, id)
	}
	return &doc, nil
}

// SetChannel creates or changes a channel of this region.
func (cs *Set) SetChannel(ctx context.Context, c *pb.Channel, w record.Writer) (*pb.Channel, error) {
	if _, healing := cs.peers.HealingSince(); healing { // a newer document from a peer would undo the change
		return nil, fault.New(fault.Unavailable, "channels cannot be changed while the region is fenced and healing from its peers").
			WithHint("`supercluster federation status` shows the progress")
	}
	doc, err := cs.ParseChannel(c)
	if err != nil {
		return nil, err
	}
	r, err := cs.here.Propose(ctx, record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: *doc, Writer: w}})
	if err != nil {
		return nil, err
	}
	var out *pb.Channel
	err = cs.here.Read(func(rows state.Reader) error {
		docs, err := state.Channels(rows)
		for i := range docs {
			if docs[i].ID == r.ID {
				out = cs.channelDoc(&docs[i])
			}
		}
		return err
	})
	return out, err
}

func projectionName(p record.Projection) string {
	if p == record.ProjectionSummary {
		return "summary"
	}
	return "full"
}

// kindName returns the name of a kind in selectors. A kind that this version does not export has its number there.
func kindName(k record.Kind) string {
	switch {
	case k == 0:
		return ""
	case k.Row().Class == record.NeverLeaves:
		return strconv.Itoa(int(k))
	default:
		return k.Name()
	}
}

func kindNamed(name string) (record.Kind, error) {
	if name == "" {
		return 0, nil
	}
	if k := record.KindNamed(name); k.Row().Class != record.NeverLeaves {
		return k, nil
	}
	n, err := strconv.ParseUint(name, 10, 16)
	if err != nil || n == 0 {
		var known []string
		for _, k := range record.Kinds() {
			if k >= record.FirstDataKind {
				known = append(known, k.Name())
			}
		}
		return 0, fault.Field("kind", "%q is not a valid record kind", name).WithHint("use one of %s, or a number", strings.Join(known, ", "))
	}
	return record.Kind(n), nil
}

// ParseSelector validates the terms of a selector.
func ParseSelector(terms []*pb.Term) (record.Selector, error) {
	var s record.Selector
	for _, t := range terms {
		k, err := kindNamed(t.GetKind())
		if err != nil {
			return nil, err
		}
		s = append(s, record.Term{Namespace: t.GetNamespace(), Kind: k, Name: t.GetName(), Exact: t.GetExact()})
	}
	return s, nil
}
