package server

import (
	"context"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/internal/fault"
	"supercluster/registry/access"
)

// HandleAsk serves a call that another node of the region relays to this node, the leader. That node,
// identified by its certificate on the Raft port, has already authenticated the caller, charged the
// quota and logged the call. It is trusted only for the caller's name and role, and only for methods
// whose row allows relaying. This node authorizes the call again.
func (s *Server) HandleAsk(ctx context.Context, from string, payload []byte) (answer []byte, err error) {
	m := &pb.ForwardedCall{}
	if err := proto.Unmarshal(payload, m); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a call from node %q", from)
	}
	u, ok := s.unaries[m.GetMethod()]
	role, known := access.RoleNamed(m.GetRole())
	known = known && (role != access.RoleDev || s.cfg.Dev) // no configuration gives that role
	if !ok || !known || !u.row.Relayed {
		return nil, fault.New(fault.Unsupported, "this node does not accept forwarded calls to %s for role %q", m.GetMethod(), m.GetRole()).
			WithHint("check whether the nodes run different versions")
	}
	c := newCall(u.row, nil)
	c.Principal, c.RequestID = access.Principal{Name: m.GetPrincipal(), Role: role}, cleanRequestID(m.GetRequestId())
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
	resp, err := u.call(u.impl, core.WithCall(ctx, &c.shared), func(req any) error {
		c.in = envelope{msg: req, size: len(m.GetRequest()), err: proto.Unmarshal(m.GetRequest(), req.(proto.Message))}
		return s.check(c.row, &c.in)
	}, nil)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(resp.(proto.Message))
}
