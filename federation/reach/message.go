package reach

import (
	"encoding/hex"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/liveness"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/registry/plan"
)

// maxRows bounds the regions in one message of a peer.
const maxRows = 1024

// Message returns the complete state. `federation status` prints it, and the leader sends it to the other nodes of the region.
func (r *Monitor) Message() *pb.Reachability {
	r.mu.Lock()
	defer r.mu.Unlock()
	picture := r.machine.Picture(r.stamp())
	out := &pb.Reachability{Island: picture.Island, For: durationpb.New(picture.For)}
	for i := range picture.Regions {
		m := statusMessage(&picture.Regions[i])
		m.ProbeError = r.failures[picture.Regions[i].ID]
		m.ClockOffset = r.clocks.offset(picture.Regions[i].ID)
		out.Regions = append(out.Regions, m)
	}
	for _, row := range picture.Rows {
		m := rowMessage(row.Seen, row.Age, r.cfg.Peers.Name)
		m.Region, m.RegionId = r.cfg.Peers.Name(row.From), hex.EncodeToString(row.From[:])
		out.Rows = append(out.Rows, m)
	}
	out.Nodes = r.clocks.message()
	return out
}

func statusMessage(s *liveness.RegionStatus) *pb.RegionReach {
	return &pb.RegionReach{
		Region: s.Name, RegionId: hex.EncodeToString(s.ID[:]), State: pb.ReachState(s.State) + pb.ReachState_REACH_STATE_UP,
		For: durationpb.New(s.For), Why: s.Why, Cost: known(s.Shown), CostSet: s.Peer.Cost >= 0, RoundTrip: optional(s.RoundTrip),
		Probed: known(s.Probed), Heard: known(s.Heard), Feed: known(s.Feed), Falls: uint32(s.Falls), Confirmed: s.Confirmed,
		Known: durationpb.New(s.Known), Fell: known(s.Fell), Steady: known(s.Steady),
		Frozen: s.Frozen, FrozenFor: known(s.Froze), Freezes: uint32(s.Freezes),
		CannotCommit: s.Condition.CannotCommit, Fenced: s.Condition.Fenced,
	}
}

func rowMessage(seen []liveness.Seen, age time.Duration, name func([16]byte) string) *pb.ReachRow {
	m := &pb.ReachRow{Age: durationpb.New(age)}
	for _, s := range seen {
		m.Seen = append(m.Seen, &pb.ReachSeen{
			Region: name(s.ID), RegionId: hex.EncodeToString(s.ID[:]), Reached: s.Reached, RoundTrip: optional(s.RoundTrip),
		})
	}
	return m
}

// known encodes a duration that is absent if negative; optional encodes one that is absent if 0.
func known(d time.Duration) *durationpb.Duration {
	if d < 0 {
		return nil
	}
	return durationpb.New(d)
}

func optional(d time.Duration) *durationpb.Duration {
	if d == 0 {
		return nil
	}
	return durationpb.New(d)
}

// ageIn decodes the result of known.
func ageIn(d *durationpb.Duration) time.Duration {
	if d == nil {
		return -1
	}
	return max(d.AsDuration(), 0)
}

// seenOf decodes which regions another one reaches. Entries without a valid id are skipped.
func seenOf(row *pb.ReachRow) (all []liveness.Seen) {
	for _, s := range row.GetSeen()[:min(len(row.GetSeen()), maxRows)] {
		if id, ok := peering.ParseID(s.GetRegionId()); ok {
			all = append(all, liveness.Seen{ID: id, Reached: s.GetReached(), RoundTrip: max(s.GetRoundTrip().AsDuration(), 0)})
		}
	}
	return all
}

// told is the state that the leader sent.
type told struct {
	picture  liveness.Picture
	failures map[[16]byte]string
	clocks   clocks
}

// decodeReachability decodes a Message.
func decodeReachability(b []byte) (t told, err error) {
	m := &pb.Reachability{}
	if proto.Unmarshal(b, m) != nil {
		return t, fault.New(fault.Invalid, "the leader sent a malformed reachability report")
	}
	t.failures, t.clocks = map[[16]byte]string{}, clocksOf(m)
	p := &t.picture
	p.Island, p.For = m.GetIsland(), m.GetFor().AsDuration()
	for _, g := range m.GetRegions() {
		id, ok := peering.ParseID(g.GetRegionId())
		if !ok {
			continue
		}
		t.failures[id] = g.GetProbeError()
		p.Regions = append(p.Regions, statusOf(id, g))
	}
	for _, row := range m.GetRows() {
		if id, ok := peering.ParseID(row.GetRegionId()); ok {
			p.Rows = append(p.Rows, liveness.Row{From: id, Age: ageIn(row.GetAge()), Seen: seenOf(row)})
		}
	}
	return t, nil
}

func statusOf(id [16]byte, g *pb.RegionReach) liveness.RegionStatus {
	s := liveness.RegionStatus{
		Peer: liveness.Peer{ID: id, Name: g.GetRegion(), Cost: -1}, State: stateOf(g.GetState()), Why: g.GetWhy(),
		For: g.GetFor().AsDuration(), Known: g.GetKnown().AsDuration(), Confirmed: g.GetConfirmed(),
		Probed: ageIn(g.GetProbed()), Heard: ageIn(g.GetHeard()), Feed: ageIn(g.GetFeed()),
		RoundTrip: g.GetRoundTrip().AsDuration(), Shown: ageIn(g.GetCost()), Falls: int(g.GetFalls()), Fell: ageIn(g.GetFell()), Steady: ageIn(g.GetSteady()),
		Frozen: g.GetFrozen(), Froze: ageIn(g.GetFrozenFor()), Freezes: int(g.GetFreezes()),
		Condition: liveness.Condition{CannotCommit: g.GetCannotCommit(), Fenced: g.GetFenced()},
	}
	if g.GetCostSet() {
		s.Peer.Cost = g.GetCost().AsDuration()
	}
	return s
}

func stateOf(s pb.ReachState) plan.State {
	switch s {
	case pb.ReachState_REACH_STATE_SUSPECT:
		return plan.StateSuspect
	case pb.ReachState_REACH_STATE_AWAY:
		return plan.StateAway
	default:
		return plan.StateUp
	}
}
