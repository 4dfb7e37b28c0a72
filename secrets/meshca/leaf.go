package meshca

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	mathrand "math/rand/v2"
	"net/url"
	"time"

	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/workload"
)

const (
	// leafBackdate is how long a leaf is valid before it is issued.
	leafBackdate = 5 * time.Minute
	// createWithin limits the creation of the CA, and extendWithin the write of a longer lifetime.
	createWithin, extendWithin = 10 * time.Second, time.Second
)

// automatic is the writer of the changes that no operator has requested.
var automatic = write{Writer: record.Writer{Actor: "mesh-ca"}}

// Issue generates a key for a workload and signs it. It creates the CA if necessary.
func (a *Authority) Issue(ctx context.Context, name workload.Name) (workload.Leaf, error) {
	key, err := generateKey()
	if err != nil {
		return workload.Leaf{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return workload.Leaf{}, fault.Wrap(fault.Internal, err, "cannot encode the key of a workload")
	}
	leaf, err := a.Sign(ctx, name, key.Public())
	if err == nil {
		leaf.Key = pemText("PRIVATE KEY", der)
	}
	return leaf, err
}

// Sign returns a certificate for the public key of a workload. It creates the CA if necessary. Once
// the CA exists, it needs no other node.
func (a *Authority) Sign(ctx context.Context, name workload.Name, public crypto.PublicKey) (workload.Leaf, error) {
	if !supported(public) {
		return workload.Leaf{}, fault.Field("csr", "its key must be %s", supportedKeys)
	}
	leaf, err := a.sign(ctx, name, public)
	a.metrics.countIssue(ctx, err)
	return leaf, err
}

func (a *Authority) sign(ctx context.Context, name workload.Name, public crypto.PublicKey) (workload.Leaf, error) {
	s, err := a.ensureActive(ctx)
	if err != nil {
		return workload.Leaf{}, err
	}
	by, err := a.signerOf(ctx, s)
	if err != nil {
		return workload.Leaf{}, err
	}
	now := time.Now()
	if err := checkValid(by.anchor, now); err != nil {
		return workload.Leaf{}, err
	}
	// A certificate has whole seconds. Rounding up keeps a short lifetime from shrinking.
	end := now.Add(min(a.cfg.LeafTTL, s.GetLongestLeaf().AsDuration()) + time.Second - 1).Truncate(time.Second)
	leaf := workload.Leaf{
		ID: name.ID(s.GetAuthority().GetTrustDomain()), Authority: by.id,
		NotBefore: now.Add(-leafBackdate).Truncate(time.Second), NotAfter: earlier(end, expiry(s)),
	}
	half := min(leaf.NotAfter.Sub(now), a.cfg.LeafTTL) / 2
	if early := time.Duration(a.renewAfter.Load()); early > 0 {
		half = min(half, early)
	}
	leaf.RenewAt = now.Add(max(half-mathrand.N(half/10+1), 100*time.Millisecond)) //nolint:gosec // jitter
	id, err := spiffeid.FromString(leaf.ID)
	if _, parsed, _ := workload.ParseID(leaf.ID); err != nil || parsed != name {
		return workload.Leaf{}, fault.New(fault.Invalid, "%q is not a valid workload identity", leaf.ID)
	}
	der, err := signLeaf(by.anchor, by.key, id.URL(), public, leaf.NotBefore, leaf.NotAfter)
	if err != nil {
		return workload.Leaf{}, err
	}
	leaf.Chain = pemText("CERTIFICATE", der) + by.chain
	return leaf, nil
}

// RenewAfter makes new leaves due for renewal before their half-life, so that a load test can rotate
// them often without making them expire. Zero restores the default.
func (a *Authority) RenewAfter(d time.Duration) { a.renewAfter.Store(int64(d)) }

// signLeaf returns an X.509-SVID.
func signLeaf(parent *x509.Certificate, key crypto.Signer, id *url.URL, public crypto.PublicKey, from, until time.Time) ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		NotBefore: from, NotAfter: until, URIs: []*url.URL{id}, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, parent, public, key)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot sign a workload certificate")
	}
	return der, nil
}

func checkValid(anchor *x509.Certificate, now time.Time) error {
	switch {
	case now.Before(anchor.NotBefore):
		return fault.New(fault.Unavailable, "the workload CA is not valid until %s, and the clock of this node shows %s", stamp(anchor.NotBefore), stamp(now)).
			WithHint("synchronize the clocks of the nodes; the leader replaces a CA that is not valid yet")
	case !now.Before(anchor.NotAfter):
		return fault.New(fault.Unavailable, "the workload CA expired at %s, and the clock of this node shows %s", stamp(anchor.NotAfter), stamp(now)).
			WithHint("check the clock of this node; the leader replaces an expired CA")
	default:
		return nil
	}
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// ensureActive returns the certificate that signs. It first records the lifetime of this node's leaves
// if that is the longest, because it decides how long the root is trusted after its retirement.
func (a *Authority) ensureActive(ctx context.Context) (*pb.StoredAuthority, error) {
	s := inState(a.current.Load().ca, active)
	if s.GetLongestLeaf().AsDuration() >= a.cfg.LeafTTL {
		return s, nil
	}
	within := createWithin
	if s != nil {
		within = extendWithin
	}
	ctx, cancel := context.WithTimeout(ctx, election.Of(a.cfg.Region).Extend(within, 0.5))
	defer cancel()
	next, err := a.createOrExtend(ctx)
	switch {
	case err == nil:
		return next, nil
	case s != nil:
		return s, nil // the leaf gets the shorter lifetime
	case fault.Is(err, fault.OutcomeUnknown) || ctx.Err() != nil:
		return nil, fault.Wrap(fault.Unavailable, err, "the region did not confirm the creation of the workload CA").WithHint("retry")
	default:
		return nil, err
	}
}

func (a *Authority) createOrExtend(ctx context.Context) (*pb.StoredAuthority, error) {
	select {
	case a.creating <- struct{}{}:
		defer func() { <-a.creating }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if s := inState(a.current.Load().ca, active); s.GetLongestLeaf().AsDuration() >= a.cfg.LeafTTL {
		return s, nil
	}
	after, err := a.update(ctx, automatic, func(ca *pb.StoredMeshCA, now time.Time) error {
		s := inState(ca, active)
		if s == nil {
			return a.publishRoot(ctx, ca, now)
		}
		s.LongestLeaf = durationpb.New(max(s.GetLongestLeaf().AsDuration(), a.cfg.LeafTTL))
		return nil
	})
	if err != nil {
		return nil, err
	}
	return inState(after.ca, active), nil
}

// publishRoot adds a new self-signed CA.
func (a *Authority) publishRoot(ctx context.Context, ca *pb.StoredMeshCA, now time.Time) error {
	s, err := a.newRoot(ctx, a.domain(ca), now)
	if err == nil {
		publish(ca, s, now)
	}
	return err
}
