package registry

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/acmespec"
	"supercluster/registry/policy"
)

// A listener with `acme` has an automatic certificate for each of its hosts. They are in the gateway's namespace, also
// for the hosts that it assigns to others, and the listeners of that namespace share them.

// maxAutomatic limits the hosts for which one listener obtains certificates.
const maxAutomatic = 2000

// gatewayTenantBound is the flag in the attributes of a gateway with `acme` that was written with a tenant-bound credential.
const gatewayTenantBound = 1

// HasACME reports whether a listener of a gateway obtains its own certificates.
func HasACME(g *pb.Gateway) bool {
	return slices.ContainsFunc(g.GetListeners(), func(l *pb.GatewayListener) bool { return l.GetAcme() != nil })
}

// ListenerHosts returns the sorted hosts, including wildcards, for which a listener serves routes or terminates TLS.
func ListenerHosts(v *View, g *pb.Gateway, l *pb.GatewayListener) (hosts []string) {
	for _, f := range l.GetForward() {
		if !f.GetPassthrough() {
			hosts = append(hosts, f.GetHosts()...)
		}
	}
	if policy.ServesHTTP(l) {
		own := NamespaceOf(g.GetTenant(), g.GetNamespace())
		owners := v.OwnersOf(GatewayKey{own, g.GetName()})
		given := owners.Given()
		for _, in := range append(ServedNamespaces(own, g), own) {
			routed := routedHosts(v, in, l.GetName(), g.GetExplicitRoutes())
			for _, host := range slices.Concat(slices.Sorted(maps.Keys(routed)), given[in]) {
				at := host
				for !routed[at] && at != "*" {
					at = WiderHost(at)
				}
				if owner, _ := owners.Of(host); owner == in && routed[at] {
					hosts = append(hosts, host)
				}
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

func routedHosts(v *View, in NamespaceKey, listener string, explicit bool) map[string]bool {
	hosts := map[string]bool{}
	for r := range v.Routes(in.Tenant, in.Namespace) {
		if isOn(r.Route, listener, explicit) {
			for _, host := range r.Route.GetHosts() {
				hosts[host] = true
			}
		}
	}
	return hosts
}

// ACMEHosts returns the sorted hosts for which a listener obtains certificates, and the reason for each of its other hosts.
func ACMEHosts(v *View, g *pb.Gateway, l *pb.GatewayListener) (hosts []string, skipped map[string]string) {
	if l.GetAcme() == nil {
		return nil, nil
	}
	own, skipped := NamespaceOf(g.GetTenant(), g.GetNamespace()), map[string]string{}
	var issued, pending, added []string
	for _, host := range ListenerHosts(v, g, l) {
		c, exists := v.Certificate(own, acmespec.AutomaticName(host))
		switch why := acmespec.WhyNotOrdered(l.GetAcme(), host); {
		case why != "":
			skipped[host] = why
		case !exists:
			added = append(added, host)
		case !IsAutomatic(c.Message):
			skipped[host] = fmt.Sprintf("another certificate has the name %q", c.Message.GetName())
		case c.Message.GetChain() == "":
			pending = append(pending, host)
		default:
			issued = append(issued, host)
		}
	}
	owners, parties := &HostOwners{own: own}, 1
	why := fmt.Sprintf("a listener obtains at most %d certificates", maxAutomatic)
	if served := len(ServedNamespaces(own, g)); served > 0 && policy.ServesHTTP(l) {
		owners, parties = v.OwnersOf(GatewayKey{own, g.GetName()}), served+1
		why += ", and this namespace has used its share of them"
	}
	hosts, rest := shareHosts(maxAutomatic, parties, owners, issued, append(pending, added...))
	for _, host := range rest {
		skipped[host] = why
	}
	slices.Sort(hosts)
	return hosts, skipped
}

// shareHosts divides a limit among the hosts of several namespaces. Half of it is reserved in equal parts, so that none can block
// another. The rest goes to issued certificates, and then to each namespace in turn. An issued one therefore loses its place only
// if the gateway has gained a namespace, which needs its part.
func shareHosts(limit, parties int, owners *HostOwners, issued, wanted []string) (taken, rest []string) {
	all, reserve := slices.Concat(issued, wanted), max(1, limit/2/parties)
	if len(all) <= reserve {
		return all, nil
	}
	const reserved, kept, further = 0, 1, 2
	type claim struct {
		host        string
		class, turn int
	}
	claims, counts := make([]claim, len(all)), map[NamespaceKey]int{}
	for n, host := range all {
		in, _ := owners.Of(host)
		claims[n] = claim{host, further, counts[in]}
		if counts[in]++; counts[in] <= reserve {
			claims[n].class = reserved
		} else if n < len(issued) {
			claims[n].class = kept
		}
	}
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Or(a.class-b.class, a.turn-b.turn) })
	common := limit - parties*reserve
	for _, c := range claims {
		if c.class != reserved {
			common--
		}
		if len(taken) < limit && (c.class != further || common >= 0) {
			taken = append(taken, c.host)
		} else {
			rest = append(rest, c.host)
		}
	}
	return taken, rest
}

// IsAutomatic reports whether this region has created a stored certificate for a listener.
func IsAutomatic(m *pb.TLSCertificate) bool { return m.GetAutomatic() && m.GetAcme() != nil }

// AutomaticCertificate finds the certificate that the listeners of a namespace have for a host. It may not be issued yet.
func AutomaticCertificate(v *View, in NamespaceKey, host string) (*CertificateView, bool) {
	c, ok := v.Certificate(in, acmespec.AutomaticName(host))
	return c, ok && IsAutomatic(c.Message)
}

// WantedCertificates returns the automatic certificates that the listeners of a namespace need, without any progress.
// If several listeners have a host, the settings are those of the first.
func WantedCertificates(v *View, in NamespaceKey) map[record.Key]acmespec.State {
	tenant, namespace, _ := v.NamespaceIDs(in.Tenant, in.Namespace)
	all := map[record.Key]acmespec.State{}
	for g := range v.Gateways(in.Tenant, in.Namespace) {
		for _, l := range g.Message.GetListeners() {
			hosts, _ := ACMEHosts(v, g.Message, l)
			for _, host := range hosts {
				key := namespaceIDs{tenant, namespace}.key(record.KindCertificate, acmespec.AutomaticName(host))
				if _, taken := all[key]; !taken {
					all[key] = acmespec.State{
						Certificate: &pb.TLSCertificate{
							Tenant: in.Tenant, Namespace: in.Namespace, Name: key.Name, Automatic: true,
							Acme: acmespec.ForHost(l.GetAcme(), host),
						},
						// A peer does not decide whether the servers of this region connect to their loopback.
						Secrets: &pb.StoredACMESecrets{TenantBound: g.flags&gatewayTenantBound != 0 || g.Origin != nil},
					}
				}
			}
		}
	}
	return all
}

// ACMEWarnings says what keeps the listeners of a gateway from obtaining certificates as their `acme` specifies.
func ACMEWarnings(v *View, g *pb.Gateway) (all []string) {
	if !HasACME(g) {
		return nil
	}
	if !AnswersChallenges(g) {
		all = append(all, "`acme` requires an http listener, on which the CA validates the hosts: "+
			"add {name: http, port: 80, redirect_https: true}")
	}
	own := NamespaceOf(g.GetTenant(), g.GetNamespace())
	settings := map[string]*pb.ACME{}
	for _, wanted := range WantedCertificates(v, own) {
		settings[wanted.Certificate.GetAcme().GetHosts()[0]] = wanted.Certificate.GetAcme()
	}
	for _, l := range g.GetListeners() {
		differs := func(host string) bool {
			return settings[host] != nil && !proto.Equal(settings[host], acmespec.ForHost(l.GetAcme(), host))
		}
		hosts, _ := ACMEHosts(v, g, l)
		if i := slices.IndexFunc(hosts, differs); i >= 0 {
			all = append(all, fmt.Sprintf("listener %q shares the certificate for %s with a listener whose `acme` differs and takes precedence",
				l.GetName(), hosts[i]))
		}
		anyHost := func(f *pb.Forward) bool { return len(f.GetHosts()) == 0 && !f.GetPassthrough() }
		if l.GetAcme() != nil && len(l.GetCertificates()) == 0 && slices.ContainsFunc(l.GetForward(), anyHost) {
			all = append(all, fmt.Sprintf("listener %q obtains no certificate for the entry of `forward` without `hosts`: list them",
				l.GetName()))
		}
	}
	return all
}

// AnswersChallenges reports whether a gateway has a listener for HTTP-01.
func AnswersChallenges(g *pb.Gateway) bool {
	return slices.ContainsFunc(g.GetListeners(), func(l *pb.GatewayListener) bool {
		return l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP
	})
}

// keepAutomatic rejects a write that would create an automatic certificate, or take over its key or its account, which
// may be for the hosts of other namespaces. Only `reissue` can change.
func keepAutomatic(v *View, m *pb.TLSCertificate) error {
	const hint = "a listener with `acme` manages it; change that listener, or choose another name"
	old, exists := v.Certificate(NamespaceOf(m.GetTenant(), m.GetNamespace()), m.GetName())
	m.Automatic = exists && IsAutomatic(old.Message)
	if !m.GetAutomatic() {
		if slices.ContainsFunc(m.GetAcme().GetHosts(), func(host string) bool { return acmespec.AutomaticName(host) == m.GetName() }) {
			return fault.Field("certificate.name", "is reserved for an automatic certificate").WithHint(hint)
		}
		return nil
	}
	allowed := proto.CloneOf(old.Message.GetAcme())
	allowed.Reissue = m.GetAcme().GetReissue()
	if !proto.Equal(allowed, m.GetAcme()) || len(m.GetRegions()) > 0 {
		return fault.New(fault.Invalid, "certificate %q is automatic, so only acme.reissue can change", m.GetName()).WithHint(hint)
	}
	return nil
}

// validatesFor reports whether a challenge is that of an automatic certificate of a gateway. No other can have that name.
func validatesFor(g *pb.Gateway, in NamespaceKey, certificate, host string) bool {
	return strings.HasPrefix(certificate, acmespec.AutomaticPrefix) && in == NamespaceOf(g.GetTenant(), g.GetNamespace()) &&
		HasACME(g) && certificate == acmespec.AutomaticName(host)
}

// indexGateway notes whether a gateway that has changed has a listener with `acme`.
func (s *step) indexGateway(k *record.Key, now policyView) {
	g, ok := now.(*GatewayView)
	has := ok && HasACME(g.Message)
	if !has && tree.Of(s.next.acmeGateways).Len() == 0 {
		return
	}
	in := namespaceIDs{k.Tenant, k.Namespace}
	s.next.acmeGateways = tree.Fork(s.next.acmeGateways)
	if has {
		tree.Of(s.next.acmeGateways).Set(sharingIndex(in, k.Name), *k)
	} else {
		tree.Of(s.next.acmeGateways).Delete(sharingIndex(in, k.Name))
	}
}

// ACMENamespaces lists the namespaces that have a listener with `acme`.
func ACMENamespaces(v *View) (all []NamespaceKey) {
	tree.Of(v.acmeGateways).Scan(func(_ string, k record.Key) bool {
		if in, ok := v.NamespaceNamed(k.Tenant, k.Namespace); ok {
			all = append(all, in)
		}
		return true
	})
	return slices.Compact(all)
}

// NotOrdered names the hosts of a gateway's own namespace that get no certificate from a listener that has only `acme`.
func NotOrdered(v *View, g *pb.Gateway) (all []string) {
	const maxNamed = 10
	own := NamespaceOf(g.GetTenant(), g.GetNamespace())
	owners := v.OwnersOf(GatewayKey{own, g.GetName()})
	for _, l := range g.GetListeners() {
		_, skipped := ACMEHosts(v, g, l)
		for _, host := range slices.Sorted(maps.Keys(skipped)) {
			if owner, _ := owners.Of(host); owner == own && len(l.GetCertificates()) == 0 && len(all) < maxNamed {
				all = append(all, fmt.Sprintf("listener %q obtains no certificate for %s: %s", l.GetName(), host, skipped[host]))
			}
		}
	}
	return all
}

// RouteNotOrdered names the hosts of a route that get no certificate from a listener that serves them and has only `acme`.
func RouteNotOrdered(v *View, r *pb.Route) (all []string) {
	if tree.Of(v.acmeGateways).Len() == 0 {
		return nil
	}
	for _, host := range r.GetHosts() {
		for _, key := range GatewaysAssigning(v, NamespaceOf(r.GetTenant(), r.GetNamespace()), host) {
			g, ok := v.Gateway(key)
			if !ok {
				continue
			}
			for _, l := range g.Message.GetListeners() {
				if l.GetAcme() == nil || len(l.GetCertificates())+len(l.GetForward()) > 0 ||
					!isOn(r, l.GetName(), g.Message.GetExplicitRoutes()) {
					continue
				}
				if why := acmespec.WhyNotOrdered(l.GetAcme(), host); why != "" {
					all = append(all, fmt.Sprintf("a listener with `acme` obtains no certificate for %s: %s", host, why))
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// isOn reports whether a route applies to a listener.
func isOn(r *pb.Route, listener string, explicit bool) bool {
	return slices.Contains(r.GetListeners(), listener) || len(r.GetListeners()) == 0 && !explicit
}
