package meshca

import (
	"bytes"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/state"
)

// A region that was rebuilt or restored can lack the CA that signed the certificates of its running workloads. Its healing
// recovers the roots that it had published. They stay trusted, without their keys, until those certificates have expired.

// recovered returns what the document of this region says about the CA, if that is newer than the CA's own record.
func (a *Authority) recovered(ca *pb.StoredMeshCA) *pb.MeshTrust {
	self, ok := a.cfg.Views.View().RegionAt(state.AliasSelf)
	if !ok || self.Region.GetMesh().GetSequence() <= ca.GetSequence() {
		return nil
	}
	return self.Region.GetMesh()
}

// inherit adds the recovered roots as retired ones, and a CA that can sign if there is none.
func (a *Authority) inherit(ctx context.Context, ca *pb.StoredMeshCA, now time.Time) error {
	mesh := a.recovered(ca)
	if mesh == nil {
		return nil
	}
	if inState(ca, active) == nil {
		if err := a.publishRoot(ctx, ca, now); err != nil {
			return err
		}
	}
	ca.Sequence = mesh.GetSequence() + 1
	for _, d := range mesh.GetDomains() {
		for _, der := range d.GetRoots() {
			root, err := parseRoot(der, d.GetName())
			known := slices.ContainsFunc(ca.GetAuthorities(), func(s *pb.StoredAuthority) bool { return bytes.Equal(s.GetAnchor(), der) })
			if err != nil || known || len(trusted(ca)) >= maxRoots {
				continue
			}
			s := &pb.StoredAuthority{Anchor: der, PublicKey: root.RawSubjectPublicKeyInfo, Authority: &pb.Authority{
				Id: keyID(root.RawSubjectPublicKeyInfo), TrustDomain: d.GetName(), Issuer: root.Subject.String(),
				NotBefore: timestamppb.New(root.NotBefore), NotAfter: timestamppb.New(root.NotAfter),
				TrustedUntil: timestamppb.New(earlier(now.Add(a.cfg.LeafTTL+min(a.cfg.LeafTTL, leafBackdate)), root.NotAfter)),
			}}
			enter(s, retired, now)
			ca.Authorities = slices.Insert(ca.Authorities, 0, s)
		}
	}
	return nil
}

// inherited returns the IDs of the roots that inherit has added. Only those have no chain.
func inherited(ca *pb.StoredMeshCA) (ids []string) {
	for _, s := range trusted(ca) {
		if len(s.GetChain()) == 0 {
			ids = append(ids, s.GetAuthority().GetId())
		}
	}
	return ids
}
