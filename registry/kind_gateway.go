package registry

import (
	"cmp"
	"encoding/hex"
	"iter"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/acmespec"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

const (
	maxListeners = 64
	maxProxies   = 1000
)

// GatewayView is a gateway as the view shows it.
type GatewayView = RecordView[*pb.Gateway]

// GatewayKey names a gateway.
type GatewayKey struct {
	NamespaceKey
	Name string
}

// Compare orders gateways by tenant, namespace and name.
func (k GatewayKey) Compare(o GatewayKey) int {
	return cmp.Or(strings.Compare(k.Tenant, o.Tenant), strings.Compare(k.Namespace, o.Namespace), strings.Compare(k.Name, o.Name))
}

// Gateway finds a gateway.
func (v *View) Gateway(k GatewayKey) (*GatewayView, bool) {
	return findPolicy[*GatewayView](v, record.KindGateway, k.Tenant, k.Namespace, k.Name)
}

// Gateways lists the gateways of a namespace by name.
func (v *View) Gateways(tenant, namespace string) iter.Seq[*GatewayView] {
	return policies[*GatewayView](v, record.KindGateway, tenant, namespace)
}

// socket is a port of one transport on an address.
type socket struct {
	udp     bool
	port    uint32
	address string
}

func normalGateway(m *pb.Gateway) error {
	const field = "gateway.listeners"
	switch n := len(m.GetListeners()); {
	case n == 0:
		return fault.Field(field, "is empty").WithHint("for example, listeners: [{name: web, port: 80, protocol: http}]")
	case n > maxListeners:
		return fault.Field(field, "has %d listeners, the limit is %d", n, maxListeners)
	}
	if n := len(m.GetProxies()); n > maxProxies {
		return fault.Field("gateway.proxies", "has %d names, the limit is %d", n, maxProxies)
	}
	for i, name := range m.GetProxies() {
		if err := valid.Line(valid.Indexed("gateway.proxies", i), name, valid.MaxHost); err != nil {
			return err
		}
	}
	if err := cmp.Or(normalServes(m), checkBackendCertificate(m)); err != nil {
		return err
	}
	names, sockets := map[string]int{}, map[socket]int{}
	for i, l := range m.GetListeners() {
		at := valid.Indexed(field, i)
		if err := cmp.Or(policy.NormalizeListener(at, l), acmespec.NormalizeListener(at+".acme", l.GetAcme())); err != nil {
			return err
		}
		if first, twice := names[l.GetName()]; twice {
			return fault.Field(at+".name", "is already used by %s", valid.Indexed(field, first))
		}
		names[l.GetName()] = i
		stored := func(c *pb.ServedCertificate) bool { return policy.IsCertificateName(c.GetCertificate()) }
		if len(m.GetProxies()) == 0 && (l.GetAcme() != nil || slices.ContainsFunc(l.GetCertificates(), stored)) {
			return errKeyWithoutProxies()
		}
		for _, s := range socketsOf(l) {
			if first, taken := sockets[s]; taken && valid.IsSocket(s.address) {
				return fault.Field(at+".address", "is already used by %s", valid.Indexed(field, first))
			} else if taken {
				return fault.Field(at+".port", "%d is already used by %s", l.GetPort(), valid.Indexed(field, first))
			}
			sockets[s] = i
		}
	}
	return checkGuestCertificates(m)
}

func checkBackendCertificate(m *pb.Gateway) error {
	if (m.GetBackendCertificate() != "" || len(m.GetBackendCertificates()) > 0) && len(m.GetProxies()) == 0 {
		return errKeyWithoutProxies()
	}
	for i, name := range m.GetBackendCertificates() {
		if err := valid.Label(valid.Indexed("gateway.backend_certificates", i), name); err != nil {
			return err
		}
	}
	return valid.OptionalLabel("gateway.backend_certificate", m.GetBackendCertificate())
}

func errKeyWithoutProxies() error {
	return fault.Field("gateway.proxies", "is required, because a proxy that acts as this gateway receives the private key of a certificate").
		WithHint("list the allowed proxies by the names in their certificates, such as proxies: [edge-1]; `*` allows every proxy in the namespace")
}

// CertificateRef resolves the name of a certificate in a gateway of a namespace: [[TENANT/]NAMESPACE/]NAME.
func CertificateRef(own NamespaceKey, name string) Ref {
	switch parts := strings.SplitN(name, "/", 3); len(parts) {
	case 2:
		own.Namespace, name = parts[0], parts[1]
	case 3:
		own, name = NamespaceOf(parts[0], parts[1]), parts[2]
	}
	return Ref{own, record.KindCertificate, name}
}

// GuestCertificates lists the certificates of other namespaces that a gateway names.
func GuestCertificates(g *pb.Gateway) []string {
	return slices.DeleteFunc(CertificatesOf(g), valid.IsLabel)
}

func namesTenant(certificate string) bool { return strings.Count(certificate, "/") == 2 }

func checkGuestCertificates(m *pb.Gateway) error {
	own := NamespaceOf(m.GetTenant(), m.GetNamespace())
	served := ServedNamespaces(own, m)
	for _, name := range GuestCertificates(m) {
		if in := CertificateRef(own, name).NamespaceKey; !slices.Contains(served, in) || namesTenant(name) && in.Tenant == own.Tenant {
			return fault.Field("gateway.listeners", "%q is not a valid reference to a certificate of a namespace in `serves`", name).
				WithHint("use NAME in the gateway's namespace, NAMESPACE/NAME in its tenant, TENANT/NAMESPACE/NAME in another tenant, or an absolute file path")
		}
	}
	return nil
}

// WhyUnused returns the reason why a gateway must not use a certificate of another namespace, or "" if it may.
// Proxies select certificates by their names, so all of those must belong to that namespace.
func WhyUnused(v *View, k GatewayKey, name string) string {
	g, ok := v.Gateway(k)
	if !ok || valid.IsLabel(name) {
		return ""
	}
	ref := CertificateRef(k.NamespaceKey, name)
	c, ok := v.Certificate(ref.NamespaceKey, ref.Name)
	switch {
	case !ok || c.Message.GetChain() == "":
		return "it does not exist in this region, or has not been issued yet"
	case g.Origin != nil && (namesTenant(name) || !trustsWithKey(v, k, g.Origin.Home, c.Message)):
		return "the gateway's home is another region, which requires the same tenant and a link with --accept-access"
	case !slices.ContainsFunc(c.Message.GetNames(), valid.IsResolvable) && !slices.ContainsFunc(c.Message.GetNames(), isWildcardName):
		return "it has no DNS name" // Envoy would select it by its common name
	}
	assigned := v.OwnersOf(k).assignsAll(ref.NamespaceKey)
	for _, host := range c.Message.GetNames() {
		if !assigned(valid.CanonicalHost(host)) {
			return "the gateway does not assign " + valid.Quote(host) + " to its namespace alone"
		}
	}
	return ""
}

func isWildcardName(name string) bool { return strings.HasPrefix(name, "*.") }

// trustsWithKey reports whether the home of a gateway may decide which proxies of this region receive a private key.
func trustsWithKey(v *View, k GatewayKey, home [16]byte, c *pb.TLSCertificate) bool {
	tenant, _, _ := v.NamespaceIDs(k.Tenant, k.Namespace)
	id := hex.EncodeToString(home[:])
	return c.GetOrigin() == id || slices.Contains(c.GetRegions(), id) || acceptsCertificates(v, tenant, id)
}

// assignsAll returns a function that reports whether every host that a name in a certificate matches belongs to a namespace.
func (o *HostOwners) assignsAll(in NamespaceKey) func(name string) bool {
	// Only wildcards need this set of those that match a host of another namespace.
	var mixed map[string]bool
	return func(name string) bool {
		if mixed == nil && isWildcardName(name) {
			mixed = map[string]bool{}
			for host, s := range o.hosts {
				if _, parent, _ := strings.Cut(host, "."); servedBy(o.own, s) != in {
					mixed["*."+parent] = true
				}
			}
		}
		owner, _ := o.Of(name)
		return owner == in && !mixed[name] && valid.IsHostName(strings.TrimPrefix(name, "*."))
	}
}

// guestCertificate notes that the shared gateways differ which name a certificate of a served namespace.
func (s *step) guestCertificate(ref Ref) {
	tree.Of(s.next.sharing).Scan(func(_ string, g sharedGateway) bool {
		own, ok := s.next.NamespaceNamed(g.in.tenant, g.in.namespace)
		if ok && slices.ContainsFunc(g.certificates, func(name string) bool { return CertificateRef(own, name) == ref }) {
			s.changes.gateway(GatewayKey{own, g.name})
		}
		return true
	})
}

func socketsOf(l *pb.GatewayListener) []socket {
	udp := l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP
	all := []socket{{udp, l.GetPort(), l.GetAddress()}}
	if l.GetHttp3() {
		all = append(all, socket{true, l.GetPort(), l.GetAddress()})
	}
	return all
}

const (
	maxServes      = 1000
	maxServesHosts = 10_000 // of all entries together
	// maxServedLogs bounds the entries with a log of their own. Envoy tries the filter of each on every request.
	maxServedLogs = 100
)

func normalServes(m *pb.Gateway) error {
	const field = "gateway.serves"
	if n := len(m.GetServes()); n > maxServes {
		return fault.Field(field, "has %d entries, the limit is %d", n, maxServes)
	}
	own, taken := NamespaceOf(m.GetTenant(), m.GetNamespace()), map[string]string{}
	for i, s := range m.GetServes() {
		at := valid.Indexed(field, i)
		if s.GetTenant() == "" && s.GetNamespace() == "" {
			return fault.Field(at, "requires a tenant or a namespace").WithHint("hosts that no entry lists are served by the routes of namespace %q", own.Namespace)
		}
		if err := cmp.Or(valid.OptionalLabel(at+".tenant", s.GetTenant()), valid.OptionalLabel(at+".namespace", s.GetNamespace())); err != nil {
			return err
		}
		if servedBy(own, s).Tenant != own.Tenant && len(m.GetProxies()) == 0 {
			return fault.Field("gateway.proxies", "is required, because a proxy that acts as this gateway receives the instances of tenant %q", s.GetTenant()).
				WithHint("list the allowed proxies by the names in their certificates, such as proxies: [edge-1]; `*` allows every proxy in the namespace")
		}
		if err := servedHosts(at+".hosts", s, taken); err != nil {
			return err
		}
	}
	return servedLogs(field, own, m.GetServes())
}

func servedLogs(field string, own NamespaceKey, all []*pb.ServedHosts) error {
	logged := map[NamespaceKey]bool{}
	for i, s := range all {
		if s.GetAccessLog() == nil {
			continue
		}
		at, in := valid.Indexed(field, i)+".access_log", servedBy(own, s)
		switch {
		case in == own:
			return fault.Field(at, "is only valid for namespaces other than the gateway's own").WithHint("create a telemetry policy for the gateway")
		case logged[in]:
			return fault.Field(at, "namespace %q of tenant %q already has an access log", in.Namespace, in.Tenant)
		case len(logged) == maxServedLogs:
			return fault.Field(at, "exceeds the limit of %d access logs per gateway", maxServedLogs).WithHint("split the gateway's log by its tenant field in the collector")
		}
		logged[in] = true
		if err := policy.NormalizeAccessLog(at, s.GetAccessLog()); err != nil {
			return err
		}
	}
	return nil
}

// servedHosts checks the hosts of an entry. taken has those of the entries before it.
func servedHosts(field string, s *pb.ServedHosts, taken map[string]string) error {
	if len(s.GetHosts()) == 0 {
		return fault.Field(field, "is empty").WithHint("for example, hosts: [shop.example, \"*.shop.example\"]")
	}
	for n, h := range s.GetHosts() {
		at := valid.Indexed(field, n)
		h = valid.CanonicalHost(h)
		if err := valid.Host(at, h); err != nil {
			return err
		}
		if other, twice := taken[h]; twice {
			return fault.Field(at, "%q is a duplicate of %s: a host can belong to only one entry", h, other)
		}
		if taken[h] = at; len(taken) > maxServesHosts {
			return fault.Field(field, "the entries have more than %d hosts in total", maxServesHosts)
		}
		s.Hosts[n] = h
	}
	return nil
}
