package heal

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/state"
	"supercluster/registry"
)

// costsChangedHere returns the peers whose cost an operator has set or removed since the start from old
// data. The last writer of the document does not show that, because the region also updates it by itself.
func (s *lostSetup) costsChangedHere(r state.Reader) (map[string]bool, error) {
	key, changed := registry.RegionRecordKey(s.f.here.Identity.RegionID), map[string]bool{}
	versions, err := state.History(r, key, 0)
	for i := range versions {
		now, was := new(pb.Region), s.shared // stands in for a version that is compacted
		change, err := state.ChangeAt(r, key.Shard, versions[i].ModifyRevision)
		if i+1 < len(versions) {
			was = new(pb.Region)
			err = cmp.Or(err, proto.Unmarshal(versions[i+1].Value, was))
		}
		if err := cmp.Or(err, proto.Unmarshal(versions[i].Value, now)); err != nil {
			return nil, err
		}
		writer := cmp.Or(change.Writer, versions[i].Attributes.Writer)
		if newer, known := s.from.order(key, change.Revision, 0); known && !newer {
			break
		} else if !known && !s.from.seemsLater(key, change.Revision, writer.Time) {
			continue
		}
		if writer.Recovers() || isMerge(writer) || was == nil && writer.Actor == "federation" {
			continue
		}
		for _, c := range slices.Concat(now.GetCosts(), was.GetCosts()) {
			same := func(o *pb.RegionCost) bool { return proto.Equal(c, o) }
			if slices.ContainsFunc(now.GetCosts(), same) != slices.ContainsFunc(was.GetCosts(), same) {
				changed[c.GetRegion()] = true
			}
		}
	}
	return changed, err
}

// mergeCosts gives a document the costs of the copy, except for the peers whose cost was changed here.
func (s *lostSetup) mergeCosts(doc *pb.Region) error {
	return s.f.here.Read(func(r state.Reader) error {
		changed, err := s.costsChangedHere(r)
		doc.Costs = slices.DeleteFunc(doc.Costs, func(c *pb.RegionCost) bool { return !changed[c.GetRegion()] })
		for _, lost := range s.doc.GetCosts() {
			if !changed[lost.GetRegion()] && len(doc.Costs) < peering.MaxCosts {
				doc.Costs = append(doc.Costs, lost)
			}
		}
		return err
	})
}
