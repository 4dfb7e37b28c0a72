package meshca

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// rotation is one attempt to apply a request to the record.
type rotation struct {
	*Authority
	req  *pb.RotateMeshCARequest
	resp *pb.RotateMeshCAResponse
	ca   *pb.StoredMeshCA
	now  time.Time
}

// Rotate starts a rotation, or changes the one that is in progress. The leader completes it. A request
// whose ID has already been applied changes nothing.
func (a *Authority) Rotate(ctx context.Context, req *pb.RotateMeshCARequest, w record.Writer) (*pb.RotateMeshCAResponse, error) {
	if err := checkRequest(req); err != nil {
		return nil, err
	}
	var resp *pb.RotateMeshCAResponse
	by := writeOf(req, w)
	after, err := a.update(ctx, by, func(ca *pb.StoredMeshCA, now time.Time) error {
		resp = &pb.RotateMeshCAResponse{}
		if err := (&rotation{a, req, resp, ca, now}).apply(ctx); err != nil {
			return cmp.Or(a.checkFirstRun(ctx, by), err) // the first run may be the cause
		}
		return nil
	})
	if first := (repeatedError{}); errors.As(err, &first) {
		if after, err = a.refresh(); err == nil {
			resp.Id = a.firstID(ctx, req, first.revision, after.ca)
		}
	}
	if err != nil {
		return nil, err
	}
	resp.Status = a.describe(ctx, after)
	return resp, nil
}

func checkRequest(req *pb.RotateMeshCARequest) error {
	others := req.GetCertificate() != "" || req.GetForce() || req.GetDistrust()
	switch {
	case req.GetKey() != "" && req.GetCertificate() == "":
		return fault.Field("key", "requires certificate")
	case req.GetCancel() && (others || req.GetCsr()):
		return fault.Field("cancel", "cannot be combined with other options")
	case req.GetCsr() && others:
		return fault.Field("csr", "cannot be combined with other options")
	case req.GetDistrust() && req.GetCertificate() != "" && !req.GetForce():
		return fault.Field("distrust", "requires force when it is combined with certificate")
	default:
		return nil
	}
}

func (r *rotation) apply(ctx context.Context) (err error) {
	switch {
	case r.req.GetCancel():
		return r.cancel()
	case r.req.GetCsr():
		return r.prepare(ctx)
	case r.req.GetDistrust() && !r.req.GetForce():
		if !removeState(r.ca, retired) {
			return fault.New(fault.Conflict, "the workload CA has no retired certificate").WithHint("to replace the active one and stop trusting it, add --force")
		}
		return nil
	case r.req.GetDistrust():
		removeState(r.ca, retired) // makes room
		if r.req.GetCertificate() == "" {
			removeState(r.ca, published)
		}
	}
	if r.req.GetCertificate() != "" {
		err = r.install(ctx)
	} else {
		err = r.start(ctx)
	}
	if s := withID(r.ca, r.resp.GetId()); err == nil && r.req.GetForce() && s.GetAuthority().GetState() == published {
		if from := validFrom(s); r.now.Before(from) {
			return fault.New(fault.Conflict, "the published workload CA is not valid until %s, and the clock of this node shows %s", stamp(from), stamp(r.now)).
				WithHint("synchronize the clocks of the nodes, discard it with --cancel, and rotate again")
		}
		activate(r.ca, false, r.now)
	}
	if r.req.GetDistrust() { // all keys were stored together, so any of them may have leaked
		remove(r.ca, func(d *pb.Authority) bool { return d.GetState() != active })
	}
	return err
}

func (r *rotation) cancel() error {
	for _, state := range []pb.AuthorityState{published, prepared} {
		if s := inState(r.ca, state); s != nil {
			r.resp.Id = s.GetAuthority().GetId()
			removeState(r.ca, state)
			return nil
		}
	}
	return fault.New(fault.Conflict, "no rotation of the workload CA is in progress").WithHint("an active certificate can only be replaced by another rotation")
}

// prepare returns the signing request for the prepared key, which it creates if necessary.
func (r *rotation) prepare(ctx context.Context) (err error) {
	var key crypto.Signer
	s := inState(r.ca, prepared)
	if s != nil {
		if key, err = r.open(ctx, s); err != nil && !errors.Is(err, errLostKey) {
			return err
		}
	}
	if key == nil {
		if key, err = generateKey(); err != nil {
			return err
		}
		if s, err = r.seal(ctx, key, ""); err != nil {
			return err
		}
		removeState(r.ca, prepared)
		enter(s, prepared, r.now)
		r.ca.Authorities = append(r.ca.Authorities, s)
	}
	s.Authority.TrustDomain, r.resp.Id = r.domain(r.ca), s.GetAuthority().GetId()
	r.resp.Csr, err = signingRequest(s, key)
	return err
}

// start publishes a self-signed CA, unless a rotation is in progress.
func (r *rotation) start(ctx context.Context) error {
	if inState(r.ca, published) == nil {
		if err := r.checkRoom(); err != nil {
			return err
		}
		if err := r.publishRoot(ctx, r.ca, r.now); err != nil {
			return err
		}
	}
	s := inState(r.ca, published)
	if s == nil { // the first CA
		s = inState(r.ca, active)
	}
	r.resp.Id = s.GetAuthority().GetId()
	return nil
}

func (r *rotation) checkRoom() error {
	if inState(r.ca, published) == nil && len(trusted(r.ca)) >= maxRoots {
		return fault.New(fault.Conflict, "the workload CA already has %d trusted certificates", maxRoots).
			WithHint("wait until the leaves of the retired ones have expired, or remove them with --distrust")
	}
	return nil
}

// install publishes an intermediate.
func (r *rotation) install(ctx context.Context) error {
	all, err := parseCertificates(r.req.GetCertificate())
	if err != nil {
		return err
	}
	for _, s := range trusted(r.ca) { // a repeated request
		if d := s.GetAuthority(); d.GetExternal() && d.GetState() != retired && r.req.GetKey() == "" && inState(r.ca, prepared) == nil {
			if i := slices.IndexFunc(all, certifies(s.GetPublicKey())); i >= 0 && slices.Equal(all[i].Raw, s.GetChain()[0]) {
				r.resp.Id = d.GetId()
				return nil
			}
		}
	}
	key, err := r.intermediateKey(ctx)
	if err != nil {
		return err
	}
	s, err := r.seal(ctx, key, r.domain(r.ca))
	if err != nil {
		return err
	}
	if err := certify(s, key, all, r.now); err != nil {
		return err
	}
	r.resp.Id = s.GetAuthority().GetId()
	if old := withID(r.ca, r.resp.GetId()); old.GetAuthority().GetState() >= published {
		if old.GetAuthority().GetState() != retired && slices.Equal(old.GetChain()[0], s.GetChain()[0]) {
			return nil // a repeated request
		}
		return fault.New(fault.Conflict, "the workload CA %s already has this key", r.resp.GetId()).WithHint("each intermediate needs a new key; create one with --csr")
	}
	for _, p := range r.current.Load().peers {
		if slices.ContainsFunc(p.roots, certifies(s.GetPublicKey())) {
			return fault.New(fault.Conflict, "region %q already uses this key, and could issue the identities of this region", p.region.Name).
				WithHint("sign a separate intermediate for each region")
		}
	}
	if err := r.checkRoom(); err != nil {
		return err
	}
	publish(r.ca, s, r.now)
	return nil
}

func (r *rotation) intermediateKey(ctx context.Context) (crypto.Signer, error) {
	if r.req.GetKey() != "" {
		return parseKey(r.req.GetKey())
	}
	s := inState(r.ca, prepared)
	if s == nil {
		return nil, fault.Field("key", "is required, because no key is prepared").WithHint("specify --key, or start with `supercluster mesh ca rotate --csr`")
	}
	key, err := r.open(ctx, s)
	if errors.Is(err, errLostKey) {
		return nil, fault.New(fault.Conflict, "the prepared key was lost when the key ring was replaced").WithHint("start again with `supercluster mesh ca rotate --csr`")
	}
	return key, err
}
