package subscribe

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

// secretEntry returns the entry of a secret's metadata, which is a deletion unless the current version
// is active. It depends only on the record: the leader writes each expiry to it.
func secretEntry(rec *record.Record) *pb.TargetEntry {
	e, m := &pb.TargetEntry{Name: rec.Key.Name, Revision: rec.ModifyRevision}, &pb.Secret{}
	switch err := proto.Unmarshal(rec.Value, m); {
	case err != nil:
		e.Format, e.Error = "json", "cannot decode the stored secret"
	case secretspec.Version(m, 0).GetState() == secretspec.Active:
		e.Format, e.Value = "json", fmt.Sprintf(`{"version":%d}`, m.GetStatus().GetVersion())
	default:
		e.Deleted = true
	}
	return e
}

// checkSecrets ends a stream whose secrets are not in this region, or no longer. They would otherwise seem to be deleted.
func (s *subscription) checkSecrets() error {
	if !s.secrets {
		return nil
	}
	if v := s.cfg.Views.View(); v.MovedTo(s.namespace) != "" && !s.hasCopies(v) {
		_, err := s.cfg.Core.StoreOf(s.namespace)
		return err
	}
	return s.cfg.Core.CheckMirror(s.namespace)
}

// hasCopies reports whether all secrets of the stream are named, and are in the store of this region.
func (s *subscription) hasCopies(v *registry.View) bool {
	missing := func(n name) bool { return !v.HasOwn(record.KindSecret, s.namespace, n.stored) }
	return !slices.ContainsFunc(s.targets, func(t *target) bool {
		return t.kind == record.KindSecret && (len(t.names) == 0 || slices.ContainsFunc(t.names, missing))
	})
}
