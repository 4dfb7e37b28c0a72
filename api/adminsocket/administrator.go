package adminsocket

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// Actor is the name of the socket's callers in the history of records and in the audit log.
const Actor = "admin-socket"

const (
	maxTTL = 10 * 365 * 24 * time.Hour
	// revokeBatch is the number of tokens that one transaction revokes, with two operations each.
	revokeBatch = record.MaxOps / 4
	retryEvery  = 100 * time.Millisecond
)

// errNoneLeft ends a reset without a further write.
var errNoneLeft = errors.New("no other administrator token is left")

func (s *Server) handle(ctx context.Context, req Request) (*Response, error) {
	if req.TTL != 0 && (req.TTL < time.Second || req.TTL > maxTTL) {
		return nil, fault.Field("--ttl", "is %s, but must be between 1s and %s", req.TTL, maxTTL).WithHint("omit it for a token that does not expire")
	}
	ctx, cancel := context.WithTimeout(ctx, req.Timeout)
	defer cancel()
	resp := &Response{Region: s.cfg.Region, Secret: core.NewToken(), Revoked: []Token{}, TokenRequired: s.cfg.TokenRequired}
	event := Event{Reset: req.Reset}
	if event.Revision, event.Err = s.create(ctx, req, resp); event.Err == nil {
		if req.Reset {
			event.Err = s.revokeOthers(ctx, resp)
		}
		event.Created, event.Revoked = resp.Token.Name, resp.Revoked
		s.cfg.Log.Warn("created an administrator token through the admin socket",
			"name", resp.Token.Name, "accessor", resp.Token.Accessor, "revoked", len(resp.Revoked))
	}
	if s.cfg.Audit != nil {
		s.cfg.Audit(event)
	}
	switch kind := fault.KindOf(event.Err); {
	case event.Err == nil:
		return resp, nil
	case kind == fault.OutcomeUnknown || event.Created != "":
		return nil, status.Public(event.Err).WithHint(unknownOutcomeHint)
	case kind == fault.Deadline:
		return nil, fault.New(fault.Unavailable, "the region did not respond within %s", req.Timeout).WithHint("check that a majority of the nodes is running")
	default:
		return nil, event.Err
	}
}

// create writes the token and its binding, and marks the region as initialized, in one transaction.
// For a reset, that transaction also revokes the first batch of administrator tokens.
func (s *Server) create(ctx context.Context, req Request, resp *Response) (revision uint64, err error) {
	return s.change(ctx, func(v *registry.View, txn *record.Txn) error {
		policy, now := v.Policy(), time.Now()
		stored := &pb.StoredToken{Description: "Created by `rbac init`.", Created: timestamppb.New(now), Creator: Actor}
		if req.TTL > 0 {
			stored.Expires = timestamppb.New(now.Add(req.TTL))
		}
		var revoked []*rbac.Token
		if req.Reset {
			stored.Description, revoked = "Created by `rbac reset`.", policy.Administrators(revokeBatch)
		} else if policy.HasAdministrator(rbac.RegionID, now) {
			return fault.New(fault.Exists, "region %s already has an administrator", s.cfg.Region).
				WithHint("use an administrator's token, or run `supercluster rbac reset`, which revokes the administrator tokens and creates a new one")
		}
		policy.Initialize(txn)
		err := policy.AddAdministrator(txn, resp.Secret, stored, revoked)
		resp.Token = describe(&rbac.Token{StoredToken: stored, Accessor: rbac.Accessor(resp.Secret)})
		resp.Revoked = appendDescribed(resp.Revoked[:0], revoked)
		return err
	})
}

// revokeOthers revokes the administrator tokens that did not fit into the first transaction, or that
// an administrator created while it was committed.
func (s *Server) revokeOthers(ctx context.Context, resp *Response) error {
	for {
		var batch []*rbac.Token
		_, err := s.change(ctx, func(v *registry.View, txn *record.Txn) error {
			if _, ok := v.Policy().Token(resp.Token.Accessor); !ok {
				return fault.New(fault.Denied, "the new token was revoked by a concurrent change")
			}
			batch = slices.DeleteFunc(v.Policy().Administrators(revokeBatch), func(t *rbac.Token) bool { return t.Accessor == resp.Token.Accessor })
			if len(batch) == 0 {
				resp.Remaining = remaining(v.Policy(), resp.Token.Accessor, time.Now())
				return errNoneLeft
			}
			for _, t := range batch {
				rbac.RemoveToken(txn, t)
			}
			return nil
		})
		if errors.Is(err, errNoneLeft) {
			return nil
		} else if err != nil {
			return err
		}
		resp.Revoked = appendDescribed(resp.Revoked, batch)
	}
}

// change commits a transaction as an operator. It retries while the region elects a leader.
func (s *Server) change(ctx context.Context, build func(*registry.View, *record.Txn) error) (revision uint64, err error) {
	for {
		caller := &core.Caller{Principal: access.Principal{Name: Actor, Role: access.RoleOperator}, Began: time.Now()}
		result, err := s.cfg.Grants.Change(ctx, caller, nil, build)
		if kind := fault.KindOf(err); kind != fault.Unavailable && kind != fault.Busy && kind != fault.Conflict {
			return result.Revision, err
		}
		if lifecycle.Sleep(ctx, retryEvery); ctx.Err() != nil {
			return 0, err
		}
	}
}

func describe(t *rbac.Token) Token {
	out := Token{Name: cmp.Or(t.GetName(), t.GetLogin().GetName()), Accessor: t.Accessor, Login: t.IsLogin()}
	if t.GetExpires() != nil {
		out.Expires = t.GetExpires().AsTime()
	}
	return out
}

func appendDescribed(to []Token, tokens []*rbac.Token) []Token {
	for _, t := range tokens {
		to = append(to, describe(t))
	}
	return to
}
