package server

import (
	"context"
	"errors"
	"slices"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/api/keyaudit"
	"supercluster/api/keyspace"
	"supercluster/api/status"
	"supercluster/audit"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// auditFailure records a call that was denied, or rejected without effect, as one entry. These
// entries are rate-limited.
func (s *Server) auditFailure(c *call, e *audit.Entry, decided []core.Decided, err error) {
	e.TenantUID = s.auditTenant(c, "", false)
	if !s.cfg.Audit.Log.AllowFailure(e) {
		return
	}
	// The name is added after the rate limit, because the caller is not authenticated.
	if expired := (authn.ExpiredToken{}); e.Actor == "" && errors.As(err, &expired) {
		e.Actor = expired.Name
	}
	oneTenant := true
	if last, ok := lastRequest(decided); ok {
		s.describeRequest(c, e, &last)
		e.Names = appendName(nil, last.Name)
		oneTenant = !last.Allowed || !slices.ContainsFunc(decided, func(d core.Decided) bool { return d.Tenant != last.Tenant })
	} else if c.shared.Request == nil && c.audited.target != nil && c.Principal.Authenticated() {
		s.describeTarget(c, e, c.audited.target())
	} else {
		s.describeTarget(c, e, targetOf(c.shared.Request))
	}
	// Other errors may quote a value.
	if public := status.Public(err); e.Denied || errors.Is(err, keyspace.ErrNoSpace) || public.Reason == fault.QuotaExceeded {
		e.Reason = public.Message
	}
	// The reason may name another tenant if the call concerned several, or if a service of another
	// package denied it without recording the request.
	unexplained := fault.Is(status.Public(err), fault.Denied) && (len(decided) == 0 || decided[len(decided)-1].Allowed)
	allTenants := e.Tenant == "" && e.Kind == access.KindTenant.Name() // its name selects tenants
	if !oneTenant || allTenants || unexplained && (e.Tenant == "" || c.row.Kind == access.KindXDS) {
		e.TenantUID = ""
	}
	s.recordCall(c, e)
}

// auditPartialDenial records the last denied request of a stream that continues without it.
func (s *Server) auditPartialDenial(ctx context.Context, c *call, err error) {
	if s.cfg.Audit.Log == nil {
		return
	}
	decided, _ := c.Decided()
	for len(decided) > 0 && decided[len(decided)-1].Allowed {
		decided = decided[:len(decided)-1]
	}
	e := s.auditEntry(ctx, c)
	e.Outcome, e.Denied = kindOf(err).String(), true
	s.auditFailure(c, &e, keyaudit.Printable(decided), err)
}

// lastRequest returns the request that was denied, or else the last one that was allowed. It returns
// false if that was only a pre-check.
func lastRequest(decided []core.Decided) (core.Decided, bool) {
	for _, d := range slices.Backward(decided) {
		if d.Match != access.MatchAny || !d.Allowed {
			return d, d.Match != access.MatchAny
		}
	}
	return core.Decided{}, false
}

// auditTap records a gRPC call that is rejected when its headers arrive.
func (s *Server) auditTap(ctx context.Context, method string, err error) {
	if r := s.rows[method]; r != nil {
		s.auditCall(ctx, newCall(r, nil), err)
	} else {
		s.auditRejection(ctx, newCall(&row{}, nil), method, err)
	}
}

func (s *Server) auditRejection(ctx context.Context, c *call, method string, err error) {
	if s.cfg.Audit.Log != nil {
		e := s.auditEntry(ctx, c)
		e.Method, e.Outcome, e.Denied = method, kindOf(err).String(), true
		s.auditFailure(c, &e, nil, err)
	}
}
