package server

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry/access"
)

// askTimeout bounds a question to the node that leads whose caller set no end.
const askTimeout = 15 * time.Second

// askLeader has the node that leads answer a call, with the rights of its caller. false: that is this node, or the call
// came from another one; it is answered here. A call goes one hop.
func (s *Server) askLeader(ctx context.Context, c *core.Call, req, resp proto.Message) (asked bool, err error) {
	leader := s.cfg.Region.Status().Leader
	switch {
	case c.Relayed || leader == s.cfg.Node:
		return false, nil
	case leader == "":
		return false, fault.New(fault.Unavailable, "the region has no leader, and only the leader has links to other regions").
			WithRetryAfter(time.Second)
	}
	ctx, cancel := core.WithDefaultDeadline(ctx, askTimeout)
	if cancel != nil {
		defer cancel()
	}
	m := &pb.ForwardedCall{Principal: c.Principal.Name, Role: c.Principal.Role.String(), RequestId: c.ID(), Method: c.Method}
	if m.Request, err = proto.Marshal(req); err != nil {
		return false, fault.Wrap(fault.Internal, err, "cannot forward the call to node %q", leader)
	}
	payload, err := proto.Marshal(m)
	if err != nil {
		return false, fault.Wrap(fault.Internal, err, "cannot forward the call to node %q", leader)
	}
	answer, err := s.cfg.Region.Call(ctx, leader, MethodAsk, payload)
	if err != nil {
		return false, err
	}
	if err := proto.Unmarshal(answer, resp); err != nil {
		return false, fault.Wrap(fault.Internal, err, "cannot decode the response from node %q", leader)
	}
	return true, nil
}

// askLeaderIfThere is askLeader for what this node can answer too, if less well.
func (s *Server) askLeaderIfThere(ctx context.Context, c *core.Call, req, resp proto.Message) bool {
	asked, err := s.askLeader(ctx, c, req, resp)
	if err != nil {
		s.log.Debug("the leader did not respond; serving the call on this node", "method", c.Method, "error", err)
	}
	return asked && err == nil
}

// HandleAsk answers a call that another node of the region hands to this one, because it leads. That node, which the Raft port
// knows by its certificate, authenticated the caller, took its quota and logs the call. Its word is taken for no more than
// who calls and which of the configured roles that is, and for no other methods; what the role may do is decided here again.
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
	ctx, cancel := core.WithDefaultDeadline(ctx, askTimeout)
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
