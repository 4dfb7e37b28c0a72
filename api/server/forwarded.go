package server

import (
	"context"
	"fmt"
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	"supercluster/api/consul/crossdc"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// newPeerCallers returns the authenticator of callers from other regions.
func (s *Server) newPeerCallers() *authn.PeerCallers {
	return &authn.PeerCallers{
		Region: s.cfg.RegionName, MapRole: s.cfg.ForwardedRole, Shared: s.cfg.SharedNamespaces, CatchUp: s.core.Reads.CatchUp,
		Policy: func() *rbac.Policy { return s.cfg.Views.View().Policy() }, InGroup: s.cfg.InGroup,
	}
}

// Forwarded serves a call from another region with the authorization, validation and quotas of this
// region. The call is never forwarded again.
func (s *Server) Forwarded(ctx context.Context, f *federation.ForwardedCall) ([]byte, error) {
	answer, err := s.serveForwarded(ctx, f)
	if f.Method == crossdc.MethodPoll { // not the call of a client
		return answer, err
	}
	s.forwarded.Add(ctx, 1, metric.WithAttributes(attribute.String("origin", f.OriginName), core.OutcomeOf(err)))
	return answer, err
}

// onKeys reports whether a method concerns keys or leases.
func (r *row) onKeys() bool {
	return r.Kind == access.KindKV || r.Kind == access.KindLease || r.fullName == pb.KVService_AdvanceRevision_FullMethodName
}

func (s *Server) serveForwarded(ctx context.Context, f *federation.ForwardedCall) ([]byte, error) {
	if f.Method == crossdc.MethodRequest || f.Method == crossdc.MethodPoll {
		if !s.cfg.Consul {
			return nil, fault.New(fault.Unsupported, "the Consul API is disabled in region %q", s.cfg.RegionName).WithHint("set consul.enabled on all of its servers")
		}
		return s.consul.receiver.Answer(ctx, f)
	}
	u, ok := s.unaries[f.Method]
	if !ok { // the calling region matches the start of this message
		return nil, fault.New(fault.Unsupported, "there is no method %s in region %q", f.Method, s.cfg.RegionName).
			WithReason(fault.UnknownMethod, nil)
	}
	if u.row.onKeys() {
		return nil, fault.New(fault.Unsupported, "keys and leases are available only in their own region")
	}
	p, err := s.peers.Principal(ctx, f)
	if err != nil {
		return nil, err
	}
	header := http.Header{}
	if f.TraceParent != "" {
		header.Set("Traceparent", f.TraceParent)
	}
	hint := func() string { return s.peers.Hint(f) }
	if f.Removal != nil {
		hint = func() string { return f.Removal.Hint }
		if f.Removal.Applies { // the federation has fixed the method, and checked the peer to remove
			p.Role = access.RoleOperator
		}
	}
	h := &httpCall{requestID: cleanRequestID(f.RequestID), header: header, origin: f.OriginName, forwarded: &p, listing: hint}
	resp, err := s.serveUnary(ctx, u, func(e *envelope) error {
		e.size = len(f.Request)
		m, ok := e.msg.(proto.Message)
		if !ok {
			return fault.New(fault.Unsupported, "%s cannot be forwarded", f.Method)
		}
		e.err = proto.Unmarshal(f.Request, m)
		if e.err != nil {
			return nil // the check says so
		}
		if f.Removal != nil {
			return nil
		}
		return s.core.Forwards.TenantHere(m, f)
	}, h)
	if err != nil {
		return nil, status.FromGRPC(err)
	}
	answer, err := proto.Marshal(resp.(proto.Message))
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode the response")
	}
	return answer, nil
}

// Authenticate returns the caller of a Consul request from another region.
func (h *consulHandler) Authenticate(ctx context.Context, f *federation.ForwardedCall) (access.Principal, error) {
	if err := h.s.core.Reads.CatchUp(ctx); err != nil { // another node may just have changed the bindings
		return access.Principal{}, err
	}
	return h.s.peers.Regional(f, h.s.cfg.Dev)
}

// ServeIncoming passes a Consul request from another region through the chain. The entry of that region
// has checked its URL, its host and its credential.
func (h *consulHandler) ServeIncoming(ctx context.Context, w http.ResponseWriter, in *crossdc.Incoming) error {
	f, role := in.Call, "editor"
	if in.HTTP.Method == http.MethodGet {
		role = "reader"
	}
	ctx = context.WithValue(ctx, httpCallKey{}, &httpCall{
		protocol: protocolConsul, requestID: cleanRequestID(f.RequestID), header: http.Header{"Traceparent": {f.TraceParent}},
		origin: f.OriginName, forwarded: &in.Caller, listing: func() string { return h.s.peers.RegionalHint(f, role) },
		again: func() (access.Principal, error) {
			who, err := h.s.peers.Regional(f, h.s.cfg.Dev)
			who.Limit = in.Caller.Limit
			return who, err
		},
	})
	return h.handler.ServeForwarded(w, in.HTTP.WithContext(ctx), &in.Origin)
}

// admissionOf says which region lacks a binding for the request that a forwarded call was just denied.
func admissionOf(c *call) string {
	if decided, _ := c.Decided(); len(decided) > 0 && !c.Principal.Limit.Allows(decided[len(decided)-1].Request) {
		return fmt.Sprintf("a caller needs the permission in both regions; an administrator of region %q can grant it there with a binding", c.http.origin)
	}
	return c.http.listing()
}
