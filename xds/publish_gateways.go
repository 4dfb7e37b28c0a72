package xds

import (
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

// gateway is the clients of a gateway. They have resources of their own, since the policies for it change the routes of hosts. What others of
// its tenant have too shares their bytes.
type gateway struct {
	key       registry.GatewayKey
	tenant    *tenantResources
	wildcards [resources.Types]*wildcardSet
	hosts     *resources.HostWriter

	listeners []string         // their names
	slashes   bool             // see ir.KeepsSlashes
	explicit  []string         // see ir.ExplicitListeners
	proxied   atomic.Bool      // see sendsProxyProtocol
	trusted   [][]netip.Prefix // see ir.TrustedBy
	// plain are the other edges of the namespace. The gateway has their hosts while there is no policy for it; nil while there is one.
	plain *group
	// leads are the clusters that each host leads to, forwards those of the listeners, all by their names in Envoy. led is how
	// many lead to each.
	leads    map[string][]string
	forwards []string
	led      map[string]int
	// left are the clusters that nothing leads to any more, and since when.
	left map[string]time.Time
	// owners say which namespace the hosts belong to, and given are those that its record names, by namespace.
	owners *registry.HostOwners
	given  map[registry.NamespaceKey][]string
	// challenges are the ACME challenges that it answers. Their hosts are among the given ones.
	challenges registry.HostChallenges
	// hasGuestKeys is set if it names certificates of other namespaces.
	hasGuestKeys bool
	automatic    automaticCertificates
	connections  gatewayConnections
	// clients are those that are connected.
	clients map[*client]struct{}
	// proxies are those that may be the gateway, as in its record. Sessions read it.
	proxies atomic.Pointer[[]string]
}

func newGateway(key registry.GatewayKey, d resources.Dialect) (*gateway, error) {
	writer, err := d.HostWriter(ir.RoleEdge, key.Namespace)
	g := &gateway{key: key, hosts: writer, tenant: newTenantResources(envoyClients), leads: map[string][]string{}, led: map[string]int{}, left: map[string]time.Time{}, clients: map[*client]struct{}{}}
	for t := range g.wildcards {
		g.wildcards[t] = newWildcardSet()
	}
	return g, err
}

// target is what the policies for the gateway are for.
func (g *gateway) target() registry.TargetKey {
	return g.key.Target(pb.TargetKind_TARGET_KIND_GATEWAY, g.key.Name)
}

// serves reports whether the gateway has hosts of a tenant.
func (g *gateway) serves(tenant string) bool {
	for in := range g.given {
		if in.Tenant == tenant {
			return true
		}
	}
	return tenant == g.key.Tenant
}

// clusterName returns what the clients call a cluster of a tenant.
func (g *gateway) clusterName(tenant, cluster string) string {
	if tenant != g.key.Tenant {
		return naming.OfTenant(tenant, cluster)
	}
	return envoyconf.EnvoyName(cluster)
}

// admits reports whether a client may be the gateway, and have its keys. Without certificates, as in `dev`, everybody may.
func (g *gateway) admits(c *client) bool {
	names := g.proxies.Load()
	return names == nil || admits(*names, c)
}

func admits(proxies []string, c *client) bool {
	return c.principal == "" || len(proxies) == 0 || c.listedIn(proxies) || slices.Contains(proxies, "*")
}

// attachGateway returns the audience of a client that is a gateway. One that does not exist has no listeners yet.
func (p *publisher) attachGateway(ks *kindState, c *client) (*audience, error) {
	key := registry.GatewayKey{NamespaceKey: c.namespace, Name: c.gateway}
	g := p.gateways[key]
	if g == nil {
		var err error
		if g, err = newGateway(key, p.dialect); err != nil {
			return nil, err
		}
		p.gateways[key] = g
		p.addMeshSecrets(g.tenant)
		p.stepGateway(g, nil, registry.Changes{All: true})
	}
	g.clients[c] = struct{}{}
	if !g.admits(c) {
		p.leaveGateway(ks, g, c)
		return nil, g.denied(c)
	}
	return &audience{tenant: g.tenant, wildcards: g.wildcards, hosts: g.hosts, gateway: g, release: func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.leaveGateway(ks, g, c)
	}}, nil
}

// leaveGateway forgets a gateway when its last client leaves.
func (p *publisher) leaveGateway(ks *kindState, g *gateway, c *client) {
	if delete(g.clients, c); len(g.clients) > 0 {
		return
	}
	delete(p.gateways, g.key)
	p.cache.forgetHeldOf(g.tenant)
	if g.plain != nil {
		p.leaveGroup(ks, g.plain)
	}
}

// notUsable ends the name of the secret of a certificate that is missing, or that a gateway must not use.
const notUsable = " (not usable)"

// certificateSecret returns the empty secret for a certificate of a gateway, and the reason if the gateway must not
// use it. Such a secret, and that of a deleted certificate, has another name, because proxies keep the last content of one that
// is only missing.
func certificateSecret(v *registry.View, g registry.GatewayKey, name string) (_ *resources.Resource, unused string) {
	ref := registry.CertificateRef(g.NamespaceKey, name)
	_, exists := v.Certificate(ref.NamespaceKey, ref.Name)
	if unused = registry.WhyUnused(v, g, name); unused != "" || !exists {
		name += notUsable
	}
	return &resources.Resource{Name: resources.CertificateName(g.Namespace, name)}, unused
}

// certificate gives the secret with a certificate. One that this server cannot decrypt keeps the last form that it could.
func (p *publisher) certificate(b *batch, g *gateway, name string) *resources.Resource {
	secret, unused := certificateSecret(p.view, g.key, name)
	ref := registry.CertificateRef(g.key.NamespaceKey, name)
	in := ref.NamespaceKey
	c, ok := p.view.Certificate(in, ref.Name)
	issued := ok && c.Message.GetChain() != ""
	if issued && unused != "" {
		p.log.Warn("xds: a gateway does not use a certificate", "tenant", g.key.Tenant, "namespace", g.key.Namespace, "gateway", g.key.Name, "certificate", name, "reason", unused)
	}
	if !issued || unused != "" {
		b.drops = append(b.drops, drop{resources.Secret, secret.Name})
		return secret
	}
	made, err := p.decrypted(secret.Name, in, c.Message)
	if err != nil {
		p.log.Error("xds: cannot load a certificate; gateways use the previous version, if any", "tenant", in.Tenant, "namespace", in.Namespace, "certificate", name, "error", err)
		return secret
	}
	made.Expires = c.Message.GetExpires().GetSeconds()
	return made
}

func (p *publisher) decrypted(name string, in registry.NamespaceKey, m *pb.TLSCertificate) (*resources.Resource, error) {
	if p.secrets == nil {
		return nil, fault.New(fault.Unsupported, "this server has no key to decrypt the certificate: set secrets.key to the same key as on the other servers of the region")
	}
	key, err := registry.OpenKey(p.secrets, in, m)
	if err != nil {
		return nil, err
	}
	return resources.CertificateSecret(name, m.GetChain(), key)
}
