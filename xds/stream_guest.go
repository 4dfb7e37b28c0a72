package xds

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/guests"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/workload"
	"supercluster/xds/internal/consumerfeed"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

// A region that has worked for this long without reaching this one may have sent its proxies other routes, or other endpoints.
// A clean failure leaves a gap of up to a second between the two.
const (
	missedRoutesAfter    = 3 * time.Second
	missedEndpointsAfter = 8 * time.Second
	// refuseFor limits how long such a proxy is rejected, because its own endpoints age too. There is no limit if it would lose
	// the newer endpoints of a service that has no others.
	refuseFor = time.Minute
	// servedAfter is when the stream of a guest has outlasted that decision.
	servedAfter = 3 * time.Second
)

// guest describes a client that has failed over from another region. It does not change.
type guest struct {
	region string
	id     [16]byte
	// needs are the namespaces that its configuration depended on when it connected.
	needs []registry.NamespaceKey
	// certificate is the version of the workload certificate that it has, if any.
	certificate string
	// missedRoutes and missedEndpoints are set if it may have changes that never reached this region.
	missedRoutes, missedEndpoints bool
}

// sharedNamespace is a namespace that is compared with that of a peer.
type sharedNamespace struct {
	registry.NamespaceKey
	peer [16]byte
}

type namespaceTest func(*registry.View, registry.NamespaceKey, [16]byte) (bool, error)

// firstFailing returns a needed namespace that does not pass a test. results caches the test for other guests.
func (g *guest) firstFailing(v *registry.View, peer [16]byte, test namespaceTest, results map[sharedNamespace]bool) (string, bool) {
	for _, in := range g.needs {
		key := sharedNamespace{in, peer}
		if _, known := results[key]; !known {
			passed, err := test(v, in, peer)
			results[key] = passed && err == nil
		}
		if !results[key] {
			return in.Tenant + "/" + in.Namespace, true
		}
	}
	return "", false
}

// admitGuest makes a client of another region a guest, unless it would lose part of its configuration here.
func (st *stream) admitGuest(c *client, region string) (err error) {
	s, v := st.server, st.server.cfg.Views.View()
	id, known := guests.FindRegion(v, region)
	switch {
	case !known || s.cfg.Copies == nil:
		return guests.Refuse("its region %q is not a peer", region)
	case c.role == ir.RoleMeshGateway || c.claim.transparent || c.role == ir.RoleGRPC && c.claim.service != "" && !c.relayed:
		return guests.Refuse("mesh gateways, transparent sidecars and gRPC processes in the mesh stay in their region")
	}
	missed, heard := s.cfg.Copies.Missed(id)
	g := &guest{region: region, id: id, missedRoutes: !heard || missed >= missedRoutesAfter, missedEndpoints: missed >= missedEndpointsAfter}
	p := guests.Proxy{Region: id, Namespace: c.namespace, Gateway: c.gateway, Builtin: c.dialect.Builtin, Calls: st.calledNamespaces(c)}
	if g.needs, err = p.Needs(v); err != nil {
		return err
	}
	if err := s.checkCopies(v, g, map[sharedNamespace]bool{}); err != nil {
		return err
	}
	c.guest, c.dialect.Guest, c.dialect.Origin = g, true, hex.EncodeToString(id[:])
	if _, registered := c.instance(v); c.claim.instance != "" && !registered {
		return guests.Refuse("instance %q of region %q is not known here", c.claim.instance, region)
	}
	peer, isPeer := v.RegionNamed(region)
	if c.claim.service != "" || c.isGateway() && isPeer && len(peer.Region.GetMesh().GetDomains()) > 0 {
		g.certificate = st.heldVersions(resources.Secret)[resources.WorkloadSecret]
	}
	return nil
}

// keepNewerEndpoints rejects a returning guest whose endpoints may be newer than the copy of this region.
func (st *stream) keepNewerEndpoints(s *session) error {
	c, f := s.client, &st.server.failover
	if c.guest == nil || !c.guest.missedEndpoints || !f.served.added(c).IsZero() {
		return nil
	}
	first, changed := f.refused.added(c), st.otherEndpoints(s)
	irreplaceable := func(cluster string) bool { return !s.runsElsewhere(cluster) }
	if len(changed) == 0 || !first.IsZero() && time.Since(first) >= refuseFor && !slices.ContainsFunc(changed, irreplaceable) {
		return nil
	}
	if first.IsZero() {
		f.refused.add(c, time.Now())
	}
	err := guests.Refuse("its link to region %q is cut, so the proxy may have newer endpoints", c.guest.region)
	st.dismiss(err)
	return err
}

// runsElsewhere reports whether the service of a cluster has a usable instance outside the own region of a guest.
func (s *session) runsElsewhere(cluster string) bool {
	service, ok := s.serviceOf(cluster)
	own, isPeer := s.latest.Load().RegionNamed(s.client.dialect.Origin)
	return !isPeer || ok && slices.ContainsFunc(service.Instances, func(in *registry.InstanceView) bool {
		return in.Key.Scope != own.Alias && in.Health != pb.Health_HEALTH_CRITICAL
	})
}

// calledNamespaces returns the namespaces that a sidecar or the client of a relay calls. Some may exist only in its own region.
func (st *stream) calledNamespaces(c *client) (all []string) {
	if c.role != ir.RoleSidecar && !c.relayed {
		return nil
	}
	for name := range st.heldVersions(resources.Endpoint) {
		cluster, _, _ := strings.Cut(name, "@")
		if _, namespace, _, ok := naming.ParseName(cluster); ok {
			all = append(all, namespace)
		}
	}
	return all
}

// instance returns the registration of a sidecar in its own region.
func (c *client) instance(v *registry.View) (*registry.InstanceView, bool) {
	key := c.namespace.Service(c.claim.service)
	if c.guest == nil {
		return v.Instance(key.Instance(c.claim.instance))
	}
	region, isPeer := v.RegionNamed(c.dialect.Origin)
	if service, ok := v.Service(key); ok && isPeer {
		return service.InstanceIn(region.Alias, c.claim.instance)
	}
	return nil, false
}

// belongsTo reports whether a trust domain is one of the client's own region.
func (c *client) belongsTo(d workload.Domain) bool {
	return c.guest == nil && d.Local || c.guest != nil && d.RegionID == c.dialect.Origin
}

func (s *Server) checkCopies(v *registry.View, g *guest, results map[sharedNamespace]bool) error {
	if namespace, missing := g.firstFailing(v, g.id, s.cfg.Copies.HasCopy, results); missing {
		return guests.Refuse("it depends on namespace %q, which is not fully shared with region %q",
			truncate(namespace, s.limits.NameBytes), g.region)
	}
	return nil
}

// recheckGuests dismisses the guests whose records this region no longer imports, before their removal is published.
func (s *Server) recheckGuests(v *registry.View) {
	results := map[sharedNamespace]bool{}
	for _, st := range s.failover.guests() {
		if err := s.checkCopies(v, st.guest, results); err != nil {
			st.dismiss(err)
		}
	}
}

// checkGuestConsumers rejects a built-in guest that would lose its API keys and passwords.
func (st *stream) checkGuestConsumers(c *client, a *audience) error {
	if c.guest == nil || !c.dialect.Builtin || !c.returning {
		return nil
	}
	st.server.cache.mu.RLock()
	defer st.server.cache.mu.RUnlock()
	for in := range a.base(resources.VirtualHost).consumerNamespaces() {
		if !consumerfeed.Allowed(&st.principal, in) {
			return guests.Refuse("its credential lacks the role authenticator in namespace %q", in.Namespace)
		}
	}
	return nil
}

// keepIdentity lets a guest keep the workload certificate of its own region. It never gets one from this region, with
// which it would evade the intentions that name its own.
func (st *stream) keepIdentity(c *client) error {
	s, ctx, name := st.server, st.grpc.Context(), c.gatewayName()
	if c.claim.service != "" {
		name.Name, name.Gateway = c.claim.service, false
		if d := access.Require(ctx, st.principal, assume(name)); !d.Allow {
			return guests.Refuse("%q is not allowed to run as service %q: %s", st.principal.Name, name.Name, d.Reason)
		}
	} else if c.guest.certificate == "" {
		return nil
	}
	hasCertificate := c.relayed || c.guest.certificate != "" && c.resumes() // a gRPC process reads it from a file
	if !hasCertificate || s.cfg.Authority == nil {
		return guests.Refuse("only region %q can issue its workload certificate", c.guest.region)
	}
	if s.trust() == nil && (st.principal.Allows(assume(name)) || s.listsProxy(c)) {
		// A region has the roots of its peers only once it has a CA, which its first certificate creates.
		if err := s.issue(ctx, name).err; err != nil {
			return guests.Refuse("it has no workload CA: %v", err)
		}
	}
	trust := s.trust()
	at := slices.IndexFunc(trust.All(), c.belongsTo)
	if at < 0 {
		return guests.Refuse("the workload CA of region %q is not trusted here", c.guest.region)
	}
	id := newIdentity(name, &s.roots)
	if !c.relayed {
		_, marks := resources.ParseMarks(c.guest.certificate)
		id.deferred = true // prevents renewals
		id.certificate.current.Store(&meshVersion{id: name.ID(trust.All()[at].Name), expires: time.Unix(int64(marks.Holds>>32), 0)})
		if _, err := id.follow(trust, time.Now()); err != nil {
			return err
		}
	}
	s.variants.applyTrust(s.cfg.Authority)
	c.identity, c.dialect.Workload = id, true
	return nil
}

// guestWarnings says what a guest lacks in the mesh.
func (s *Server) guestWarnings(c *client) []string {
	switch {
	case c.identity != nil:
		return []string{fmt.Sprintf("only region %q can renew its workload certificate", c.guest.region)}
	case c.isGateway() && s.trust() != nil:
		return []string{fmt.Sprintf("the gateway cannot call strict services, because only region %q can give it an identity", c.guest.region)}
	}
	return nil
}

// otherTokenName returns the second name by which a gateway can list the shared token of a client, or "". In its origin,
// that is NAME@ORIGIN. For a guest from the origin it is NAME, unless it would get a private key that its region cannot.
func otherTokenName(v *registry.View, p *access.Principal, c *client) string {
	origin := p.Identity.GetShared().GetOrigin()
	name, _, imported := strings.Cut(p.Name, "@")
	switch {
	case origin == "" || !c.isGateway():
		return ""
	case !imported:
		return name + "@" + v.CurrentName()
	case v.IsLocalRegion(origin): // another region has adopted it
		return name
	case c.guest == nil || c.dialect.Origin != origin:
		return ""
	}
	g, ok := v.Gateway(registry.GatewayKey{NamespaceKey: c.namespace, Name: c.gateway})
	withheld := func(certificate string) bool {
		ref := registry.CertificateRef(c.namespace, certificate)
		x, ok := v.Certificate(ref.NamespaceKey, ref.Name)
		return !ok || x.Message.GetOrigin() != origin && !slices.Contains(x.Message.GetRegions(), origin)
	}
	if ok && (g.Origin != nil && g.Origin.Home == c.guest.id ||
		!registry.HasACME(g.Message) && !slices.ContainsFunc(registry.CertificatesOf(g.Message), withheld)) {
		return name
	}
	return ""
}
