package server

import (
	"context"

	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// HandleAsk serves a call that another node of the region relays to this node, the leader. That node,
// identified by its certificate on the Raft port, has already authenticated the caller, charged the
// quota and logged the call. It is trusted only for who the caller is, and only for methods whose row
// allows relaying. This node authorizes the call again, with its own roles and bindings.
func (s *Server) HandleAsk(ctx context.Context, from string, payload []byte) (answer []byte, err error) {
	m := &pb.ForwardedCall{}
	if err := proto.Unmarshal(payload, m); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a call from node %q", from)
	}
	u, ok := s.unaries[m.GetMethod()]
	who, known := authn.Relayed(m)
	known = known && (who.Role != access.RoleDev || s.cfg.Dev) // no configuration gives that role
	if !ok || !known || !u.row.Relayed {
		return nil, fault.New(fault.Unsupported, "this node does not accept forwarded calls to %s for role %q", m.GetMethod(), m.GetRole()).
			WithHint("check whether the nodes run different versions")
	}
	c := newCall(u.row, nil)
	c.Principal, c.RequestID = who, cleanRequestID(m.GetRequestId())
	c.shared.Relayed = true
	defer func() {
		if p := recover(); p != nil {
			answer, err = nil, s.recovered(c, p)
		}
	}()
	ctx, cancel := core.WithDefaultDeadline(ctx, native.AskTimeout)
	if cancel != nil {
		defer cancel()
	}
	if err := s.addRights(ctx, &c.Principal); err != nil {
		return nil, err
	}
	resp, err := u.call(u.impl, core.WithCall(ctx, &c.shared), func(req any) error {
		c.in = envelope{msg: req, size: len(m.GetRequest()), err: proto.Unmarshal(m.GetRequest(), req.(proto.Message))}
		return s.check(c.row, &c.in)
	}, nil)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(resp.(proto.Message))
}

// addRights gives a relayed caller the rights that its identity has on this node. The view catches up
// first, because the other node may be ahead of it.
func (s *Server) addRights(ctx context.Context, who *access.Principal) error {
	if who.Identity == nil {
		return nil
	}
	if err := s.core.Reads.CatchUp(ctx); err != nil {
		return err
	}
	policy := s.cfg.Views.View().Policy()
	if t, _ := s.logins.WithAccessor(who.Credential.Accessor); t.Token != nil && !t.IsRegional() {
		policy = t.Policy()
	}
	if _, exists := policy.TokenOf(who.Identity, who.Credential.Accessor); who.Credential.Accessor != "" && !exists {
		return fault.New(fault.Unauthenticated, "the token of %q was revoked", who.Name).
			WithHint("run `supercluster login`, or create a new token with `supercluster token create`")
	}
	if t, ok := authn.LocalToken(policy, who); ok && t.GetGrant() != nil {
		return s.logins.Complete(who, t.GetGrant().GetApi()) // the other node has checked the API
	}
	who.Rights = authn.RightsOf(policy, who)
	return nil
}
