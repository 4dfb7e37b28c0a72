package xds

import (
	"cmp"
	"log/slog"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
)

// openSession creates the session at the first request. returning is set if that lists resources of an earlier stream.
func (st *stream) openSession(n *corev3.Node, returning bool) (*session, error) {
	if s := st.session.Load(); s != nil {
		return s, nil
	}
	srv := st.server
	c, err := identify(n, st.principal, &srv.limits)
	if err != nil {
		srv.stats.refused.Add(1)
		return nil, err
	}
	if decision := access.Require(st.grpc.Context(), st.principal, c.discover(c.namespace.Namespace)); !decision.Allow {
		srv.stats.refused.Add(1)
		return nil, c.mayNotDiscover(&st.principal, decision.Reason)
	}
	if err := c.checkOutbound(st.delta); err != nil {
		return nil, err
	}
	if err := st.chargeTenant(c.namespace.Tenant); err != nil {
		return nil, err
	}
	c.returning, c.dialect.Origin = returning, originOf(srv.cfg.Views.View(), n)
	st.readRelay(n, c)
	if err := cmp.Or(st.admitFailover(n, c), srv.awaitsIntentions(c)); err != nil {
		srv.stats.refused.Add(1)
		return nil, err
	}
	c.otherName = otherTokenName(srv.cfg.Views.View(), &st.principal, c)
	st.limitScope(&c.scope)
	c.end, c.dialect.NamedSecrets = st.end, c.dialect.Builtin || c.gateway != "" && !st.delta
	if st.principal.Identity != nil && c.gateway == "" { // the tables of a gateway have only what it serves
		c.filter = &namespaceFilter{principal: func() access.Principal { return srv.cfg.Authorize(st.grpc.Context()) }}
		first := st.principal
		c.filter.current.Store(&first) // the upstreams of a sidecar need it before the first response
	}
	if text := c.tooOld(); text != "" {
		srv.streamLog.write(srv.log, slog.LevelWarn, "xds: "+text, "client", printable(c.id, srv.limits.NodeIDBytes), "address", st.address)
	}
	if err := st.enter(c); err != nil {
		return nil, err
	}
	if c.guest != nil {
		err = st.keepIdentity(c)
	} else {
		err = srv.grantIdentity(st.grpc.Context(), st.principal, c)
	}
	if err == nil && c.onlyRenews {
		err = st.checkRenewal(c)
	}
	if err != nil {
		srv.stats.refused.Add(1)
		return nil, err
	}
	if c.role == ir.RoleMeshGateway {
		c.filter, c.discoverable = nil, st.discoverable(c)
	}
	a, err := srv.variants.attach(c)
	if err != nil {
		srv.stats.refused.Add(1)
		return nil, err
	}
	if err := st.checkGuestConsumers(c, a); err != nil {
		a.release()
		return nil, err
	}
	// The time that the client gets to subscribe starts now, since the stream may have waited for its turn.
	s := newSession(srv.publisher, a, c, st.delta, &srv.limits, st.controlField(), time.Now())
	s.filters.enabled = st.delta && c.resumes() && !c.dialect.Builtin && c.role != ir.RoleMeshGateway
	s.addsRevision = !st.delta && c.guest == nil && srv.gate() != outdated.GateOf(nil)
	if c.onlyRenews {
		s.hold = &hold{current: map[string]bool{}}
	}
	s.provisional.Store(c.relayed && c.failsOver && st.mayBeAhead(c))
	s.send = st.tryFlush
	st.session.Store(s)
	close(st.opened)
	return s, nil
}

// awaitsIntentions rejects a new member of the mesh while the region has never received its policies, because it would admit all callers.
func (s *Server) awaitsIntentions(c *client) error {
	if c.claim.service == "" || c.returning || s.cfg.Copies == nil {
		return nil
	}
	for _, in := range []registry.NamespaceKey{c.namespace, registry.NamespaceOf(c.namespace.Tenant, registry.DefaultNamespace)} {
		if home, err := s.cfg.Copies.AwaitedHome(s.cfg.Views.View(), in); err != nil {
			return err
		} else if home != "" {
			return fault.New(fault.Unavailable, "this region has not received the intentions of namespace %q from their home %q yet",
				in.Namespace, home).WithHint("see `supercluster federation lag`; if the home is lost, run `supercluster region adopt %s`", home)
		}
	}
	return nil
}

// controlField returns the encoded field control_plane in the protocol of the stream.
func (st *stream) controlField() []byte {
	if st.delta {
		return st.server.control[1]
	}
	return st.server.control[0]
}
