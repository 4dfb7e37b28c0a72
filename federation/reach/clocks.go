package reach

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"

	"supercluster/federation/peering"
)

// clocks holds the offsets of the clocks of other regions, and of the other nodes of this region, to this node's clock. They are only shown, so that
// operators correct a wrong clock; nothing depends on them.
type clocks struct {
	regions map[[16]byte]time.Duration
	nodes   map[string]time.Duration
}

func newClocks() clocks {
	return clocks{regions: map[[16]byte]time.Duration{}, nodes: map[string]time.Duration{}}
}

// ahead estimates the offset of a clock that was read between before and after. The error is at most half of the time between these.
func ahead(shown, before, after time.Time) time.Duration {
	return shown.Sub(before.Add(after.Sub(before) / 2))
}

// ofRegion stores the offset of a region.
func (c *clocks) ofRegion(id [16]byte, asked, answered time.Time, shown *timestamppb.Timestamp) {
	if shown.IsValid() {
		c.regions[id] = ahead(shown.AsTime(), asked, answered)
	}
}

// ofNode stores the offset of another node of this region.
func (c *clocks) ofNode(node string, asked, answered time.Time, shown []byte) {
	if len(shown) == clockBytes {
		c.nodes[node] = ahead(time.Unix(0, int64(binary.BigEndian.Uint64(shown))), asked, answered)
	}
}

const clockBytes = 8

// encodeClock encodes a node's time for the leader: Unix nanoseconds, big endian.
func encodeClock(now time.Time) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(now.UnixNano()))
}

// offset returns the offset of a region, or nil if it is unknown.
func (c *clocks) offset(id [16]byte) *durationpb.Duration {
	d, known := c.regions[id]
	if !known {
		return nil
	}
	return durationpb.New(d)
}

// message returns the offsets of the nodes, sorted by name.
func (c *clocks) message() (all []*pb.NodeClock) {
	for _, node := range slices.Sorted(maps.Keys(c.nodes)) {
		all = append(all, &pb.NodeClock{Node: node, Offset: durationpb.New(c.nodes[node])})
	}
	return all
}

// clocksOf decodes the offsets of regions. Those of nodes are relative to the clock of the leader, so the next leader measures them again.
func clocksOf(m *pb.Reachability) clocks {
	c := newClocks()
	for _, g := range m.GetRegions() {
		if id, ok := peering.ParseID(g.GetRegionId()); ok && g.GetClockOffset() != nil {
			c.regions[id] = g.GetClockOffset().AsDuration()
		}
	}
	return c
}
