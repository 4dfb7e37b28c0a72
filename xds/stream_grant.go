package xds

import (
	"context"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/workload"
	"supercluster/xds/ir"
)

// grantIdentity gives a client the workload identity that its credential allows. A service that the client
// claims without that permission is an error, whereas a gateway then runs without an identity.
func (s *Server) grantIdentity(ctx context.Context, p access.Principal, c *client) error {
	name := workload.Name{Tenant: c.namespace.Tenant, Namespace: c.namespace.Namespace, Name: c.claim.service}
	switch {
	case s.entitlesGateway(&p, c):
		name = c.gatewayName()
	case c.claim.service == "":
		return nil
	default:
		if d := access.Require(ctx, p, assume(name)); !d.Allow {
			return fault.New(fault.Denied, "%q is not allowed to run as service %q: %s", p.Name, name.Name, d.Reason).WithHint("%s", serviceHint(name))
		}
		if s.cfg.Authority == nil {
			return fault.New(fault.Unsupported, "this server cannot issue workload certificates").WithHint("set secrets.key on all servers of the region")
		}
	}
	id := newIdentity(name, &s.roots)
	var err error
	switch trust := s.trust(); {
	case c.role == ir.RoleGRPC:
	case c.returning && c.resumes() && len(trust.All()) > 0:
		id.deferred = true
		_, err = id.follow(trust, time.Now())
	default:
		err = s.issueFirst(ctx, id)
	}
	if err != nil {
		return err
	}
	s.variants.applyTrust(s.cfg.Authority) // the CA may be new
	c.identity, c.dialect.Workload = id, true
	return nil
}

// issueFirst gives a new identity its secrets. A gateway continues without a certificate if the CA fails,
// because it also serves routes outside the mesh.
func (s *Server) issueFirst(ctx context.Context, id *identity) error {
	if _, _, ok := s.cfg.Views.View().NamespaceIDs(id.name.Tenant, id.name.Namespace); !ok {
		return nil // attach rejects the client
	}
	result := s.issue(ctx, id.name)
	if _, err := id.follow(s.trust(), time.Now()); err != nil {
		return err
	}
	if err := id.take(result, time.Now()); err != nil && !id.name.Gateway {
		return err
	}
	return nil
}

func assume(name workload.Name) access.Request {
	return access.Request{Verb: access.VerbAssume, Kind: access.KindWorkload, Tenant: name.Tenant, Namespace: name.Namespace, Name: name.Short()}
}

func serviceHint(service workload.Name) string {
	return "use a credential whose binding has `services: [" + service.Name + "]`, such as one from `supercluster token create NAME --service " +
		service.Name + " -t " + service.Tenant + " -n " + service.Namespace + "`"
}

// trust returns the current trust domains; nil if the region has no CA.
func (s *Server) trust() *workload.Trust {
	if s.cfg.Authority == nil {
		return nil
	}
	return s.cfg.Authority.Trust()
}

func (c *client) isGateway() bool { return c.role == ir.RoleEdge && c.gateway != "" }

func (c *client) gatewayName() workload.Name {
	return workload.Name{Tenant: c.namespace.Tenant, Namespace: c.namespace.Namespace, Name: c.gateway, Gateway: true}
}

// entitlesGateway reports whether a client is a gateway that gets a workload identity. A list of proxies
// that admits everybody proves nothing, and a gateway never causes the CA to be created.
func (s *Server) entitlesGateway(p *access.Principal, c *client) bool {
	if !c.isGateway() || s.trust() == nil {
		return false
	}
	return p.Allows(assume(c.gatewayName())) || s.listsProxy(c)
}

// listsProxy reports whether the gateway of a client names its credential.
func (s *Server) listsProxy(c *client) bool {
	g, ok := s.cfg.Views.View().Gateway(registry.GatewayKey{NamespaceKey: c.namespace, Name: c.gateway})
	return ok && c.principal != access.Wildcard && c.listedIn(g.Message.GetProxies())
}

// recheckGateway returns an error if a gateway has gained or lost its identity. That changes the form of
// all its clusters, so it has to reconnect. Envoy keeps serving in the meantime.
func (s *Server) recheckGateway(ctx context.Context, c *client) error {
	if !c.isGateway() || s.trust() == nil || c.guest != nil {
		return nil
	}
	if p := s.cfg.Authorize(ctx); s.entitlesGateway(&p, c) == (c.identity != nil) {
		return nil
	}
	return fault.New(fault.Unavailable, "the workload identity of gateway %q has changed", c.gateway).WithHint("open the stream again")
}

// wakeGateways makes the gateways check their identity after a change that may affect it.
func (s *Server) wakeGateways(c registry.Changes) {
	if !c.All && !c.Policy && len(c.Gateways) == 0 || s.trust() == nil {
		return
	}
	for _, st := range s.snapshot() {
		if session := st.session.Load(); session.client.isGateway() {
			session.wake()
		}
	}
}
