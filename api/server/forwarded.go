package server

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	"supercluster/api/status"
	"supercluster/federation"
	"supercluster/internal/fault"
	"supercluster/registry/access"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// Forwarded runs a call that was made in another region, by the rules of this one: its own decision about the caller, its
// validation, its quotas. It is never forwarded again.
func (s *Server) Forwarded(ctx context.Context, f *federation.ForwardedCall) ([]byte, error) {
	answer, err := visit{s, f}.serve(ctx)
	s.forwarded.Add(ctx, 1, metric.WithAttributes(attribute.String("origin", f.OriginName), core.OutcomeOf(err)))
	return answer, err
}

// visit is a call that was made in another region.
type visit struct {
	s *Server
	f *federation.ForwardedCall
}

func (v visit) serve(ctx context.Context) ([]byte, error) {
	s, f := v.s, v.f
	u, ok := s.unaries[f.Method]
	if !ok {
		return nil, fault.New(fault.Unsupported, "there is no method %s in region %q", f.Method, s.cfg.RegionName)
	}
	p, err := v.principal()
	if err != nil {
		return nil, err
	}
	header := http.Header{}
	if f.TraceParent != "" {
		header.Set("Traceparent", f.TraceParent)
	}
	h := &httpCall{requestID: cleanRequestID(f.RequestID), header: header, forwarded: &p, listing: v.listing}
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

// principal says who a caller of another region is here: the name is marked with the region.
func (v visit) principal() (access.Principal, error) {
	s, f := v.s, v.f
	if s.cfg.ForwardedRole == nil {
		return access.Principal{}, fault.New(fault.Unsupported, "this region does not accept calls from other regions")
	}
	claimed, _ := access.RoleNamed(f.Role)
	if claimed == access.RoleAuthenticator { // it ranks below a reader, yet writes instances: in its own region only
		claimed = access.RoleAnonymous
	}
	return access.Principal{Name: f.Principal + "@" + f.OriginName, Role: s.cfg.ForwardedRole(f, claimed)}, nil
}

// listing says which line lets a refused caller of another region in, and where it belongs.
func (v visit) listing() string {
	s, f := v.s, v.f
	region, why := f.OriginName, ""
	if f.RuleName != f.OriginName {
		region = hex.EncodeToString(f.Origin[:])
		why = "; the region is identified by its ID because its name is ambiguous or has changed since it joined"
	}
	return fmt.Sprintf("to allow this, an operator of region %q must add `operators: [%q]` to the configuration of each of its servers, "+
		"or %q for all callers from region %q; use `readers` for read-only access%s", s.cfg.RegionName, f.Principal+"@"+region, "*@"+region, f.OriginName, why)
}

// ForwardedAs gives the role function of a region that lists who of other regions may do what: who is listed as NAME@REGION, or as
// *@REGION, has the role of the list, but never more than its own region gives. REGION is the id of the region, or the name that it had
// when it joined: what a region calls itself later gives it nothing.
func ForwardedAs(operators, readers []string) func(f *federation.ForwardedCall, claimed access.Role) access.Role {
	listed := map[string]access.Role{}
	for _, n := range readers {
		listed[n] = access.RoleReader
	}
	for _, n := range operators {
		listed[n] = access.RoleOperator
	}
	return func(f *federation.ForwardedCall, claimed access.Role) access.Role {
		id := hex.EncodeToString(f.Origin[:])
		role := max(listed[f.Principal+"@"+id], listed["*@"+id])
		if f.RuleName != "" {
			role = max(role, listed[f.Principal+"@"+f.RuleName], listed["*@"+f.RuleName])
		}
		return min(role, claimed)
	}
}

// ForwardedUpTo gives the role function of a region that lists nobody: the other region decides, up to a role.
func ForwardedUpTo(most access.Role) func(f *federation.ForwardedCall, claimed access.Role) access.Role {
	return func(_ *federation.ForwardedCall, claimed access.Role) access.Role { return min(claimed, most) }
}
