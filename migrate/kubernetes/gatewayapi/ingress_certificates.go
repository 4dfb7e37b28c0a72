package gatewayapi

import (
	"cmp"
	"crypto/x509"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/valid"
)

// ingressTLS has the certificates of a class, and the hosts that it redirects to HTTPS.
type ingressTLS struct {
	// secured has the hosts for which an Ingress asks for TLS, and wildcards the namespace and the name of each wildcard among them.
	secured   map[string]bool
	wildcards map[[2]string]bool
	// listed has the certificates in the order of the listener. fallback is defaultCertificate, or nil.
	listed   []*ingressCertificate
	fallback *ingressCertificate
	// claims has the certificate that each host has from its oldest Ingress with one.
	claims map[string]*ingressCertificate
	// reserved has the hosts whose certificate is not listed, because it conflicts for another host.
	reserved map[string]*ingressCertificate
}

type ingressCertificate struct {
	secret Reference
	chain  string
	names  []string
	isRSA  bool
}

func certificateOf(secret Reference, chosen choice) *ingressCertificate {
	chain := chosen.message.GetChain()
	leaf := leafOf(chain)
	return &ingressCertificate{secret, chain, namesIn(chain), leaf != nil && leaf.PublicKeyAlgorithm == x509.RSA}
}

// rank is 0 unless a certificate, which may be nil, is valid for a host. The proxies select the first with the highest rank: they
// prefer an exact name to a wildcard, and then other keys to RSA.
func (k *ingressCertificate) rank(host string) (rank int) {
	switch {
	case k == nil:
		return 0
	case slices.Contains(k.names, host):
		rank = 4
	case slices.Contains(k.names, wildcardFor(host)):
		rank = 2
	}
	if rank > 0 && !k.isRSA {
		rank++
	}
	return rank
}

// bestFor returns the certificate that the proxies would select among some, or nil if none is valid for the host.
func bestFor(host string, all []*ingressCertificate) (best *ingressCertificate) {
	for _, k := range all {
		if k.rank(host) > best.rank(host) {
			best = k
		}
	}
	return best
}

func wildcardFor(host string) string {
	_, rest, _ := strings.Cut(host, ".")
	return "*." + rest
}

func (c *cluster) addIngressCertificates(g *ingressGateway, in *ingress) {
	for _, host := range in.secured {
		g.secured[host] = true
		if strings.HasPrefix(host, "*.") {
			g.wildcards[[2]string{in.Namespace, host}] = true
		}
	}
	for _, f := range in.spec.get("tls").items() {
		if name := f.get("secretName").value(); name != "" { // otherwise, another Ingress has the certificate
			c.addIngressCertificate(g, in, Reference{Kind: "Secret", Namespace: in.Namespace, Name: name})
		}
	}
	for _, host := range ruleHosts(in.object) {
		if own := bestFor(host, in.certificates); own != nil && g.claims[host] == nil && g.reserved[host] == nil {
			g.claims[host] = own
		}
		if len(in.spec.get("tls").items()) > 0 && g.hasCertificateFor(host, in) {
			g.secured[host] = true
		}
	}
}

func (c *cluster) addIngressCertificate(g *ingressGateway, in *ingress, secret Reference) {
	chosen, err := c.chooseCertificate(g.served, secret, anyChain)
	if err != nil {
		in.note(IngressDiffers, "InvalidCertificateRef", "%v", err)
		return
	}
	if p := chosen.stale; p != nil {
		in.note(IngressDiffers, p.reason, "%s", p.message)
	}
	if at := slices.IndexFunc(g.listed, func(k *ingressCertificate) bool { return k.secret == secret }); at >= 0 {
		in.certificates = append(in.certificates, g.listed[at])
		return
	}
	k, port, name := certificateOf(secret, chosen), g.secure.port, c.certificateName(g.served, secret)
	at := slices.IndexFunc(port.GetCertificates(), func(s *pb.ServedCertificate) bool { return s.GetCertificate() == name })
	switch {
	case at >= 0:
		c.reserveCertificate(g, in, k, port.GetCertificates()[at])
	case len(port.GetCertificates()) == maxPerPort:
		in.note(IngressDiffers, "TooManyCertificates", "%s is not served, because an IngressClass can have only %d certificates",
			secret, maxPerPort)
	case g.displaces(k):
		entry := &pb.ServedCertificate{}
		c.reserveCertificate(g, in, k, entry)
		if len(entry.GetHosts()) > 0 {
			entry.Certificate, port.Certificates = c.addCertificate(g.served, secret, chosen), append(port.Certificates, entry)
		}
	default:
		c.serveCertificate(g, k, chosen)
		in.certificates = append(in.certificates, k)
	}
}

// reserveCertificate limits a certificate that conflicts to those hosts of an Ingress that have none from an older one.
func (c *cluster) reserveCertificate(g *ingressGateway, in *ingress, k *ingressCertificate, entry *pb.ServedCertificate) {
	in.withheld = append(in.withheld, k)
	for _, host := range slices.Concat(ruleHosts(in.object), in.secured, strings.Fields(in.settings.hostWide[serverAlias])) {
		switch older := cmp.Or(g.reserved[host], g.claims[host]); {
		case k.rank(host) == 0 || older != nil && older.chain == k.chain:
		case older != nil:
			in.note(IngressDiffers, "CertificateConflict", "The host %s is not served with %s, because an older Ingress has a certificate for it",
				host, k.secret)
		case strings.Contains(host, "*") || valid.Host("", host) != nil || !in.settings.builtin || len(g.reserved) == maxPerPort:
			in.note(IngressDiffers, "CertificateConflict", "The host %s is not served with %s, because that would replace the certificate of "+
				"an older Ingress in another namespace. Use a certificate that is not valid for its hosts", host, k.secret)
		default:
			g.reserved[host], entry.Hosts = k, append(entry.Hosts, host)
		}
	}
}

func (c *cluster) serveCertificate(g *ingressGateway, k *ingressCertificate, chosen choice) {
	port, name := g.secure.port, c.addCertificate(g.served, k.secret, chosen)
	g.listed, port.Certificates = append(g.listed, k), append(port.Certificates, &pb.ServedCertificate{Certificate: name})
}

// displaces reports whether the proxies would prefer a further certificate for a host of another namespace.
func (g *ingressGateway) displaces(k *ingressCertificate) bool {
	for host, own := range g.claims {
		if own.secret.Namespace != k.secret.Namespace && k.rank(host) > own.rank(host) && k.rank(host) > bestFor(host, g.listed).rank(host) {
			return true
		}
	}
	return false
}

// hasCertificateFor reports whether the default certificate, or one of some Ingresses, is valid for a host.
func (g *ingressGateway) hasCertificateFor(host string, among ...*ingress) bool {
	return g.fallback.rank(host) > 0 || slices.ContainsFunc(among, func(in *ingress) bool {
		return bestFor(host, slices.Concat(in.certificates, in.withheld)) != nil
	})
}

func ruleHosts(o *object) (hosts []string) {
	for _, rule := range o.spec.get("rules").items() {
		if host := strings.ToLower(rule.get("host").value()); host != "" {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// securedHosts returns the hosts under `tls`. An entry without hosts stands for those of the rules.
func securedHosts(o *object) (hosts []string) {
	for _, f := range o.spec.get("tls").items() {
		if hosts = append(hosts, f.get("hosts").values()...); len(f.get("hosts").items()) == 0 {
			hosts = append(hosts, ruleHosts(o)...)
		}
	}
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(host string) bool { return valid.Host("", host) != nil })
}

// secures reports whether an Ingress asks for TLS for a host. A wildcard counts if its namespace has rules for it or for the host.
func (g *ingressGateway) secures(h *ingressHost) bool {
	wildcard := wildcardFor(h.name)
	lists := func(in *ingress) bool { return g.wildcards[[2]string{in.Namespace, wildcard}] }
	wider := g.hosts[wildcard]
	return g.secured[h.name] || slices.ContainsFunc(h.ingresses, lists) || wider != nil && slices.ContainsFunc(wider.ingresses, lists)
}

// reportTLS notes the hosts of an Ingress that lack the certificate or the redirect that they have in ingress-nginx.
func (g *ingressGateway) reportTLS(in *ingress) {
	hasTLS, a := len(in.spec.get("tls").items()) > 0, in.settings
	if a.canary != nil || !hasTLS && !a.forceSecure {
		return
	}
	for _, name := range ruleHosts(in.object) {
		h, own := g.hosts[name], bestFor(name, in.certificates)
		switch {
		case a.redirects(true) && !a.redirects(g.secures(h)) && !strings.HasPrefix(name, "*"):
			in.note(IngressDiffers, "NoCertificate", "Plain HTTP is not redirected for %s, because neither tls.hosts nor a certificate has it", name)
		case own != nil && own == g.claims[name] && bestFor(name, g.listed).chain != own.chain:
			in.note(IngressDiffers, "CertificateConflict", "The host %s is not served with %s, because the proxies prefer another certificate "+
				"of the class that is valid for it", name, own.secret)
		}
	}
}
