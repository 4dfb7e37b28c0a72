package adoption

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// listForeignSecrets names the secrets that the lost region has sent only to other regions.
func (t *takeover) listForeignSecrets() error {
	lost := t.cfg.Peers.Find(t.Region)
	if lost == nil {
		return nil
	}
	return t.cfg.Here.Read(func(r state.Reader) error {
		return state.EachHead(r, record.Range{Kind: record.KindTenant}, func(tenant *record.Record) error {
			left := &pb.SharedRecords{Tenant: tenant.Key.Name, Kind: record.KindSecret.Name(), Reason: fmt.Sprintf(
				"region %s has no copy; run `supercluster secret adopt` in a region that has one", t.self())}
			spaces := record.Range{Tenant: uint32(tenant.Attributes.Flags), Kind: record.KindNamespace}
			err := state.EachHead(r, spaces, func(ns *record.Record) error {
				in := Space{ns.Key.Tenant, uint32(ns.Attributes.Flags)}
				return state.EachRecord(r, in.records(record.KindSecretReplica, lost.Alias, ""), 0, func(rec *record.Record) bool {
					if t.isForOthers(rec) {
						left.Count++
						if len(left.Names) < maxNames {
							left.Names = append(left.Names, ns.Key.Name+"/"+rec.Key.Name)
						}
					}
					return true
				})
			})
			if left.GetCount() > 0 {
				t.progress.AccessLeft = append(t.progress.AccessLeft, left)
			}
			return err
		})
	})
}

// isForOthers reports whether a replica is the metadata of a secret whose regions do not include this one.
func (t *takeover) isForOthers(replica *record.Record) bool {
	m := &pb.StoredSecretReplica{}
	isSelf := func(to *pb.StoredSecretRecipient) bool {
		return bytes.Equal(to.GetRegion(), t.cfg.Here.Identity.RegionID[:])
	}
	return proto.Unmarshal(replica.Value, m) == nil && m.GetRevision() > 0 &&
		len(m.GetRecipients()) > 0 && !slices.ContainsFunc(m.GetRecipients(), isSelf)
}
