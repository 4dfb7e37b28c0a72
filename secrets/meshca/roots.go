package meshca

import (
	"context"
	"crypto/x509"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// Root is a certificate that the workloads of this region trust.
type Root struct {
	*x509.Certificate
	TrustDomain string
	// Active is set for the root that signs new certificates.
	Active bool
}

// Roots returns the roots of this region, and a number that increases when they change. It creates the
// CA if necessary.
func (a *Authority) Roots(ctx context.Context) (roots []Root, sequence uint64, err error) {
	ca := a.current.Load().ca
	if inState(ca, active) == nil {
		if _, err := a.ensureActive(ctx); err != nil {
			return nil, 0, err
		}
		ca = a.current.Load().ca
	}
	for _, d := range ownDomains(ca) {
		for _, der := range d.GetRoots() {
			certificate, err := x509.ParseCertificate(der)
			if err != nil {
				return nil, 0, fault.Wrap(fault.Internal, err, "cannot read a root of the workload CA")
			}
			roots = append(roots, Root{Certificate: certificate, TrustDomain: d.GetName(), Active: isActive(ca, certificate)})
		}
	}
	return roots, ca.GetSequence(), nil
}

func isActive(ca *pb.StoredMeshCA, root *x509.Certificate) bool {
	return root.Equal(&x509.Certificate{Raw: inState(ca, active).GetAnchor()})
}
