package sso

import (
	"context"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

const (
	// loginBatch is the number of logins that one transaction ends.
	loginBatch = record.MaxOps / 2
	// probeTimeout limits how long PutIssuer waits for the keys of the issuer.
	probeTimeout = 3 * time.Second
)

func authorize(ctx context.Context, verb access.Verb, name string) error {
	return core.CallFrom(ctx).Decide(access.Request{Verb: verb, Kind: access.KindIssuer, Name: name})
}

func notFound(name string) error {
	return fault.New(fault.NotFound, "there is no issuer %s", valid.Quote(name)).WithHint("`supercluster issuer list` shows the issuers")
}

func (s *service) ListIssuers(ctx context.Context, _ *pb.ListIssuersRequest) (*pb.ListIssuersResponse, error) {
	if err := authorize(ctx, access.VerbList, ""); err != nil {
		return nil, err
	}
	set, err := s.currentIssuers(ctx)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListIssuersResponse{}
	for _, i := range set.all {
		resp.Issuers = append(resp.Issuers, i.Issuer)
	}
	return resp, nil
}

func (s *service) GetIssuer(ctx context.Context, req *pb.GetIssuerRequest) (*pb.GetIssuerResponse, error) {
	if err := authorize(ctx, access.VerbGet, req.GetName()); err != nil {
		return nil, err
	}
	set, err := s.currentIssuers(ctx)
	if err != nil {
		return nil, err
	}
	i := set.named(req.GetName())
	if i == nil {
		return nil, notFound(req.GetName())
	}
	return &pb.GetIssuerResponse{Issuer: i.Issuer}, nil
}

func (s *service) PutIssuer(ctx context.Context, req *pb.PutIssuerRequest) (*pb.PutIssuerResponse, error) {
	if err := authorize(ctx, access.VerbPut, req.GetIssuer().GetName()); err != nil {
		return nil, err
	}
	i, err := normalize(req.GetIssuer())
	if err != nil {
		return nil, err
	}
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(i)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot encode the issuer")
	}
	op := record.TxnOp{Type: record.TxnPut, Key: rbac.SettingKey(settingPrefix + i.GetName()), Value: value}
	res, err := s.write(ctx, req.GetOptions(), i.GetName(), op, func(set *issuerSet, old *issuer) (bool, error) {
		switch {
		case old == nil && len(set.all) >= maxIssuers:
			return false, fault.New(fault.Exhausted, "the region has %d issuers, which is the limit", maxIssuers).WithHint("delete an unused issuer")
		case old != nil && req.GetCreate() && !proto.Equal(old.Issuer, i): // a retry finds the same settings
			return false, fault.New(fault.Exists, "issuer %q already exists with other settings", i.GetName())
		}
		return old == nil || !sameUsers(old.Issuer, i), nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.PutIssuerResponse{Header: core.WriteHeader(res), Issuer: i, Warnings: s.probe(ctx, i)}, nil
}

// probe returns a warning if this node cannot get the keys of an issuer. That is not an error,
// because the provider may be down only for the moment.
func (s *service) probe(ctx context.Context, i *pb.Issuer) []string {
	if i.GetKeys() != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	switch p, err := s.verifier.providers.Get(ctx, sourceOf(i), keepKeys, ""); {
	case err != nil:
		return []string{"logins fail until the servers can fetch its keys: " + err.Error()}
	case !p.HasKeys():
		return []string{"logins fail, because its key set has no usable signing key"}
	}
	return nil
}

func (s *service) DeleteIssuer(ctx context.Context, req *pb.DeleteIssuerRequest) (*pb.DeleteIssuerResponse, error) {
	if err := authorize(ctx, access.VerbDelete, req.GetName()); err != nil {
		return nil, err
	}
	op := record.TxnOp{Type: record.TxnDelete, Key: rbac.SettingKey(settingPrefix + req.GetName())}
	res, err := s.write(ctx, req.GetOptions(), req.GetName(), op, func(_ *issuerSet, old *issuer) (bool, error) {
		if old == nil {
			return false, notFound(req.GetName())
		}
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.DeleteIssuerResponse{Header: core.WriteHeader(res)}, nil
}

// precondition validates a write against the current issuers. old is nil if the issuer does not
// exist. It reports whether the write ends the issuer's logins.
type precondition func(set *issuerSet, old *issuer) (endsLogins bool, err error)

// write applies an operation to the record of an issuer.
//
// The logins that it ends may not fit into one transaction. They are ended first, so that an
// interrupted call leaves the issuer in place and can be repeated, and again afterwards, for those
// that started in between.
func (s *service) write(ctx context.Context, o *pb.WriteOptions, name string, op record.TxnOp, check precondition) (record.Result, error) {
	if done, err := s.core.Writes.Recall(ctx, access.AllTenants, o); done != nil || err != nil {
		return record.Result{Revision: done.GetRevision(), Duplicate: true}, err
	}
	caller := core.CallFrom(ctx).Caller
	set, err := s.currentIssuers(ctx)
	if err != nil {
		return record.Result{}, err
	}
	ends, err := check(set, set.named(name))
	if err == nil && ends && issuerOf(caller.Principal.Identity) == name {
		err = fault.New(fault.Denied, "this change would end your own login with issuer %s, and could lock you out", name).
			WithHint("make the change with a token, a client certificate or a login from another issuer")
	}
	if err == nil && ends {
		err = s.endLogins(ctx, o, name, math.MaxUint64)
	}
	if err != nil {
		return record.Result{}, err
	}
	res, err := s.core.Grants.Change(ctx, caller, o, func(_ *registry.View, txn *record.Txn) error {
		var revision uint64
		if old := set.named(name); old != nil {
			revision = old.revision
		}
		rbac.Require(txn, op.Key, revision)
		txn.Then = append(txn.Then, op)
		return nil
	})
	if err == nil && ends {
		// The issuer has changed, so this must finish even if the caller is gone.
		err = s.endLogins(context.WithoutCancel(ctx), o, name, res.Revision)
	}
	if err == nil {
		s.core.Writes.Remember(ctx, access.AllTenants, o)
	}
	return res, err
}

// endLogins revokes the logins of an issuer that started before a revision.
func (s *service) endLogins(ctx context.Context, o *pb.WriteOptions, name string, before uint64) error {
	for more := true; more; {
		_, err := s.core.Grants.Revoke(ctx, core.CallFrom(ctx).Caller, o, func(v *registry.View) (batch []*rbac.Token, _ error) {
			for t := range v.Policy().Logins("") {
				if t.Revision < before && issuerOf(t.GetLogin()) == name {
					batch = append(batch, t)
				}
				if len(batch) == loginBatch {
					break
				}
			}
			more = len(batch) == loginBatch
			return batch, nil
		})
		if err != nil && !fault.Is(err, fault.NotFound) { // there were none, or one was revoked concurrently
			return err
		}
	}
	return nil
}
