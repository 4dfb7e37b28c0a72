package subscribe

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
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
	return s.cfg.Core.CheckMirror(s.namespace)
}
