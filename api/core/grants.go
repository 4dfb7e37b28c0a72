package core

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// Grants writes access control records. It does not authorize the call itself, but it rejects
// privilege escalation and the removal of the last administrator.
type Grants struct{ writes *Writes }

// Change builds a transaction from an up-to-date view, reviews it and commits it. It builds the
// transaction again if a record that it depends on changes concurrently. When Change returns, the
// view of this node shows the result.
func (g *Grants) Change(ctx context.Context, c *Caller, o *pb.WriteOptions, build func(*registry.View, *record.Txn) error) (record.Result, error) {
	if err := g.writes.reads.CatchUp(ctx); err != nil {
		return record.Result{}, err
	}
	with := g.writes.Of(ctx, c, o)
	return g.writes.Rewrite(ctx, func(v *registry.View) (record.Op, error) {
		txn := rbac.NewTxn()
		txn.Writer, txn.Trace = with.Writer, with.Trace
		if err := build(v, txn); err != nil {
			return record.Op{}, err
		}
		g.noteRevocations(v, txn)
		op := record.Op{Type: record.OpTxn, Txn: txn}
		return op, Review(c, v, op)
	})
}

// Review applies rbac.Policy.Review to an operation of any kind.
func Review(c *Caller, v *registry.View, op record.Op) error {
	if op.Txn == nil || op.Txn.Shard != record.ShardSystem || !slices.ContainsFunc(op.Txn.Then, func(o record.TxnOp) bool { return rbac.Holds(o.Key) }) {
		return nil
	}
	return v.Policy().Review(&c.Principal, op.Txn, time.Now())
}

// NewToken returns a random token.
func NewToken() string {
	var random rbac.Entropy
	_, _ = rand.Read(random[:]) // crypto/rand does not fail
	return rbac.FormatToken(random)
}

// TokenSpec describes a token to issue: either Tenant and Name, or Login.
type TokenSpec struct {
	Tenant, Name string
	Login        *pb.Identity
	// TTL is 0 for a token that does not expire.
	TTL         time.Duration
	Description string
	// Regions names the peers in which a named token is also valid.
	Regions []string
}

// Issue creates a token.
func (g *Grants) Issue(ctx context.Context, c *Caller, spec TokenSpec, o *pb.WriteOptions) (*pb.CreateTokenResponse, error) {
	resp := &pb.CreateTokenResponse{Secret: NewToken()}
	res, err := g.Change(ctx, c, o, func(v *registry.View, txn *record.Txn) (err error) {
		now := time.Now()
		stored := &pb.StoredToken{
			Name: spec.Name, Login: spec.Login, Description: spec.Description,
			Created: timestamppb.New(now), Creator: c.Principal.Name, RequestId: o.GetRequestId(),
		}
		if spec.TTL > 0 {
			stored.Expires = timestamppb.New(now.Add(spec.TTL))
		}
		if spec.Login == nil {
			if stored.TenantId, err = v.PolicyTenant("tenant", spec.Tenant); err != nil {
				return err
			}
		}
		if stored.Regions, err = registry.PeerIDs(v, "regions", spec.Regions); err != nil {
			return err
		}
		resp.Token = v.Policy().Describe(&rbac.Token{StoredToken: proto.CloneOf(stored), Accessor: rbac.Accessor(resp.GetSecret())})
		return v.Policy().AddToken(txn, resp.GetSecret(), stored)
	})
	if err != nil {
		return nil, err
	}
	resp.Header = WriteHeader(res)
	return resp, nil
}

// Revoke deletes the tokens that find selects, at most record.MaxOps/2 of them.
func (g *Grants) Revoke(ctx context.Context, c *Caller, o *pb.WriteOptions, find func(*registry.View) ([]*rbac.Token, error)) (*pb.RevokeTokenResponse, error) {
	resp := &pb.RevokeTokenResponse{}
	var named *pb.StoredToken
	var warning *string
	var inGroup []*pb.Token
	res, err := g.Change(ctx, c, o, func(v *registry.View, txn *record.Txn) error {
		tokens, err := find(v)
		if err == nil && len(tokens) == 0 {
			err = fault.New(fault.NotFound, "there is no such token").WithHint("`supercluster token list` shows the tokens")
		}
		resp.Tokens, inGroup = nil, nil
		for _, t := range tokens {
			rbac.RemoveToken(txn, t)
			shown := v.Policy().Describe(t)
			if shown.GetHome() == "" { // clients take an origin to mean that the revocation is only local
				shown.Origin = ""
			}
			if shown.GetHome() == "" && !t.IsLogin() && !t.Expired(time.Now()) {
				named, warning = t.StoredToken, unfollowedWarning(v, t)
			}
			if v.Policy().InGroup(t) {
				inGroup = append(inGroup, shown)
			}
			resp.Tokens = append(resp.Tokens, shown)
		}
		return err
	})
	if errors.As(err, &unconfirmedError{}) {
		named, inGroup, warning = nil, nil, new(onlyLocalWarning)
	} else if err != nil {
		return nil, err
	}
	for _, shown := range inGroup {
		shown.Origin, shown.Home = "", ""
	}
	if named != nil {
		g.awaitPublished(ctx, named)
	}
	resp.Header = WriteHeader(res)
	resp.Header.Warning = warning
	return resp, nil
}

// reviewed writes a record of any kind like Put. A role or a binding is built from an up-to-date
// view and reviewed, again if the records that the review depends on change concurrently.
func (w *Writes) reviewed(ctx context.Context, c *Caller, kind record.Kind, build Build) (op record.Op, res record.Result, err error) {
	if !rbac.Holds(record.Key{Kind: kind}) {
		return w.Put(ctx, build)
	}
	for range conflictRetries {
		if err = w.reads.CatchUp(ctx); err != nil {
			return op, res, err
		}
		op, res, err = w.Put(ctx, func(v *registry.View) (record.Op, error) {
			op, err := build(v)
			if err == nil {
				err = Review(c, v, op)
			}
			return op, err
		})
		if !fault.Is(err, fault.Conflict) {
			break
		}
	}
	return op, res, err
}
