package transfer

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// This file adapts the secrets and certificates that name other regions to their new place.

// AtHome returns a Copy.Adapt for the region with an ID, which no longer needs a copy of what it now stores itself.
func AtHome(self string) func(*Item) bool {
	return func(x *Item) bool {
		if x.Kind == record.KindCertificate {
			change(x, func(m *pb.TLSCertificate) {
				m.Regions = slices.DeleteFunc(m.Regions, func(id string) bool { return id == self })
			})
		}
		if x.Kind == record.KindSecret {
			change(x, func(m *pb.Secret) {
				replicas := m.GetStatus().GetReplicas()
				if at := slices.IndexFunc(replicas, func(r *pb.SecretReplicaStatus) bool { return r.GetRegionId() == self }); at >= 0 {
					m.Regions = slices.DeleteFunc(m.Regions, func(name string) bool { return name == replicas[at].GetRegion() })
					m.Status.Replicas = slices.Delete(replicas, at, at+1)
				}
			})
		}
		return true
	}
}

// AsCopies returns a Copy.Adapt that keeps only the certificates which name a region, as copies from their home. Its gateways then
// serve them without a pause.
func AsCopies(self, home string) func(*Item) bool {
	return func(x *Item) (keeps bool) {
		change(x, func(m *pb.TLSCertificate) {
			keeps = m.GetOrigin() != "" || slices.Contains(m.GetRegions(), self)
			if !keeps || m.GetOrigin() != "" {
				return
			}
			if m.GetAcme() != nil {
				secrets := new(pb.StoredACMESecrets)
				keeps = proto.Unmarshal(x.Secret, secrets) == nil && m.GetChain() != ""
				x.Secret = []byte(secrets.GetKey())
			}
			m.Origin, m.Regions, m.Acme, m.Status, m.Automatic = home, nil, nil, nil, false
		})
		return keeps
	}
}

// WithoutCopiesFrom returns a Copy.Adapt that leaves out the copies which the space has from some regions.
func (s *Space) WithoutCopiesFrom(regions []string) func(*Item) bool {
	return func(x *Item) bool {
		id := x.ID
		if id.Kind == record.KindSecretValue {
			id = secretOf(id.Name)
		} else if id.Kind != record.KindSecret && id.Kind != record.KindCertificate {
			return true
		}
		rec, _ := s.get(id) // the copy reads that record too, and reports the error
		return rec == nil || !slices.Contains(regions, s.followed(rec))
	}
}

// change edits the value of an item, unless it is damaged.
func change[M any, P interface {
	*M
	proto.Message
}](x *Item, fn func(P)) {
	if value, err := edit(x.Value, func(m P) error { fn(m); return nil }); err == nil {
		x.Value = value
	}
}
