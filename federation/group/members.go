package group

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/internal/base/atomicfile"
	"supercluster/region/roster"
	"supercluster/region/state"
	"supercluster/registry"
)

// The members are stored in the group's own region document. Regions import that like the document of any peer, and so learn
// that they have joined or left. Each server also keeps the members in a file, which a restore of its region leaves alone.

const membersFile = "members"

// storedMembers has the members in the store of a replica at one system revision. They are nil until the group has a document.
type storedMembers struct {
	revision uint64
	group    *pb.Group
}

// members returns the member regions and the witness. They include a region as soon as it begins to join, and omit one as soon as
// it begins to leave. The result must not be modified.
func (r *replica) members() *pb.Group {
	stored := r.loadMembers()
	if stored != nil && r.raised() {
		return stored
	}
	return newer(stored, r.host.heardOf(r.doc)) // a backup may be older than the last change
}

func (r *replica) loadMembers() *pb.Group {
	revision, last := r.store.Freshness().Positions.System, r.stored.Load()
	if last != nil && last.revision >= revision {
		return last.group
	}
	doc := &pb.Region{}
	err := state.Read(r.store, func(rows state.Reader) error {
		rec, _, err := state.Get(rows, registry.RegionRecordKey(idOf(r.doc.GetId())), 0)
		return cmp.Or(err, proto.Unmarshal(rec.Value, doc))
	})
	if err != nil {
		return nil
	}
	r.stored.Store(&storedMembers{revision, doc.GetGroup()})
	return doc.GetGroup()
}

func (r *replica) zones() roster.Zones {
	g := r.members()
	return roster.Zones{All: g.GetMembers(), Witness: g.GetWitness()}
}

// newer returns the later of two versions. Either can be nil.
func newer(a, b *pb.Group) *pb.Group {
	if a == nil || b.GetVersion() > a.GetVersion() {
		return b
	}
	return a
}

// heardOf returns the latest members of a group that this server knows without its replica.
func (h *Host) heardOf(doc *pb.Region) *pb.Group {
	imported := h.groupDocument(idOf(doc.GetId())).GetGroup()
	return newer(newer(doc.GetGroup(), imported), h.recordedMembers(doc.GetId()))
}

// latestMembers returns the members of a group, preferably those in a replica that is in contact with the leader.
func (h *Host) latestMembers(doc *pb.Region) *pb.Group {
	if r := h.replica.Load(); r != nil && r.doc.GetId() == doc.GetId() && r.api.Load() != nil && r.store.Leaderless() == 0 {
		return r.members()
	}
	return h.heardOf(doc)
}

// withMembers returns the document of a peer, with the latest members if it is a group.
func (h *Host) withMembers(doc *pb.Region) *pb.Region {
	if doc.GetGroup() == nil {
		return doc
	}
	if latest := h.latestMembers(doc); latest.GetVersion() != doc.GetGroup().GetVersion() {
		doc = proto.CloneOf(doc)
		doc.Group = latest
	}
	return doc
}

// hostsOf returns the IDs of the regions whose servers may run replicas of a group.
func (h *Host) hostsOf(doc *pb.Region) []string { return peering.HostsOf(h.latestMembers(doc)) }

// hasLeft reports whether a change has taken this region out of a group.
func (h *Host) hasLeft(group string) bool {
	doc := h.groupDocument(idOf(group))
	return doc != nil && h.latestMembers(doc).GetVersion() > 0 && !slices.Contains(h.hostsOf(doc), h.self)
}

func (h *Host) recordedMembers(group string) *pb.Group {
	known, ok := h.recorded.Load(group)
	if !ok {
		g := &pb.Group{}
		data, err := os.ReadFile(filepath.Join(string(h.folderOf(group)), membersFile))
		if err != nil || proto.Unmarshal(data, g) != nil { // the replica writes it again
			g = nil
		}
		known, _ = h.recorded.LoadOrStore(group, g)
	}
	return known.(*pb.Group)
}

// recordMembers updates the file of a replica's group.
func (h *Host) recordMembers(r *replica) {
	id, g := r.doc.GetId(), r.members()
	if g.GetVersion() <= h.recordedMembers(id).GetVersion() {
		return
	}
	data, err := proto.Marshal(g)
	if err == nil {
		err = atomicfile.Write(filepath.Join(string(h.folderOf(id)), membersFile), data)
	}
	if err != nil {
		h.cfg.Log.Debug("cannot record the members of the group; retrying", "error", err)
		return
	}
	h.recorded.Store(id, g)
}

// storeMembers replaces the members, unless they have changed since they were read as before.
func (r *replica) storeMembers(ctx context.Context, before, after *pb.Group, actor string) error {
	after.Version = max(before.GetVersion()+1, uint64(time.Now().UnixMicro()))
	w := writer(actor)
	w.Message = "members of the group"
	return r.federation.ChangeGroup(ctx, w, func(stored *pb.Group) (*pb.Group, error) {
		if stored.GetVersion() > before.GetVersion() {
			return nil, errChanged
		}
		return after, nil
	})
}

// keepMembers gives a restored group the latest members that this server knows, under a version that all regions accept.
func (r *replica) keepMembers(ctx context.Context) error {
	g := r.members()
	return r.storeMembers(ctx, g, proto.CloneOf(g), "federation")
}

func changing(g *pb.Group) bool { return len(g.GetJoining())+len(g.GetLeaving()) > 0 }

// pending says what a change of the members is waiting for. It is empty if there is none, or if the leader can end it.
func (r *replica) pending(g *pb.Group) string {
	return cmp.Or(r.pendingReplicas(g), r.pendingProof(g))
}

// pendingReplicas is pending for the replicas that join and leave.
func (r *replica) pendingReplicas(g *pb.Group) string {
	if !changing(g) {
		return ""
	}
	var voting, left []string
	unsettled := false
	for _, n := range r.store.Nodes() {
		_, zone := roster.SplitZone(n.Name)
		switch {
		case !slices.Contains(g.GetMembers(), zone):
			left = append(left, zone)
		case n.Role == roster.Voter:
			voting = append(voting, zone)
		case n.Role == roster.Joining:
			unsettled = true
		}
	}
	absent := without(g.GetJoining(), voting)
	if len(left) > 0 { // after a restore, other members can lack a voter too
		absent = without(g.GetMembers(), voting)
	}
	slices.Sort(left)
	switch {
	case len(absent) > 0:
		return fmt.Sprintf("the servers of %s are joining the group", r.host.names(absent))
	case unsettled:
		return "new replicas are catching up"
	case len(left) > 0:
		return fmt.Sprintf("the replicas in %s leave as soon as a majority of the other voters responds", r.host.names(slices.Compact(left)))
	}
	return ""
}

// endChange ends a change of the members whose replicas have joined and left. It runs on the leader.
func (r *replica) endChange(ctx context.Context) error {
	g := r.members()
	if !changing(g) || r.pending(g) != "" {
		return nil
	}
	after := proto.CloneOf(g)
	after.Joining, after.Leaving = nil, nil
	if err := r.storeMembers(ctx, g, after, "federation"); err != nil {
		return err
	}
	r.host.cfg.Log.Info("the members of the group have changed", "members", r.host.names(after.GetMembers()))
	return nil
}
