package agent

import (
	"encoding/json"
	"strings"

	"github.com/spiffe/go-spiffe/v2/bundle/spiffebundle"
	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// localRoots returns the roots of this region in PEM format.
func localRoots(r *pb.GetTrustBundleResponse) (roots []byte) {
	for _, b := range r.GetBundles() {
		if b.GetLocal() {
			roots = append(roots, strings.TrimSpace(b.GetRoots())+"\n"...)
		}
	}
	return roots
}

// bundleMap returns the roots of all trust domains as a SPIFFE bundle map.
func bundleMap(r *pb.GetTrustBundleResponse) ([]byte, error) {
	domains := map[string]json.RawMessage{}
	for _, b := range r.GetBundles() {
		var err error
		if domains[b.GetTrustDomain()], err = spiffeBundle(b); err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "the roots of the trust domain %q are not valid", b.GetTrustDomain())
		}
	}
	text, err := json.MarshalIndent(map[string]any{"trust_domains": domains}, "", "  ")
	return append(text, '\n'), err
}

func spiffeBundle(b *pb.TrustBundle) ([]byte, error) {
	domain, err := spiffeid.TrustDomainFromString(b.GetTrustDomain())
	if err != nil {
		return nil, err
	}
	roots, err := x509bundle.Parse(domain, []byte(b.GetRoots()))
	if err != nil {
		return nil, err
	}
	return spiffebundle.FromX509Bundle(roots).Marshal()
}
