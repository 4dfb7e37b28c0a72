package standalone

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// httpsWarnings lists what keeps the hosts of a proxy from HTTPS. saved has the state of the ACME certificates.
func (c *configuration) httpsWarnings(p Proxy, saved map[registry.Ref]*pb.TLSCertificate) (all []string) {
	g, listeners := c.gateway(p), c.listeners(p)
	all = append(registry.ACMEWarnings(c.view, g), c.challengeWarnings(p)...)
	// A host is fine if any of its listeners has a certificate, since each port may be meant for other hosts.
	problems, fine, lasting := map[string]string{}, map[string]bool{}, map[string]bool{}
	for _, l := range listeners {
		offered := c.offeredBy(p, l, saved)
		_, skipped := registry.ACMEHosts(c.view, g, l)
		for _, host := range registry.ListenerHosts(c.view, g, l) {
			candidates, why := offered, "add one to its `certificates`, or set `acme` on the listener"
			if reason := skipped[host]; reason != "" {
				why = reason + "; add one to the listener's `certificates`"
			} else if l.GetAcme() != nil {
				candidates = append([]offer{acmeOffer([]string{host}, saved[automaticRef(p, host)])}, offered...)
			}
			uncovered := fmt.Sprintf("listener %q has no certificate for %s: %s", l.GetName(), host, why)
			problem := problemOf(host, candidates, uncovered)
			lasting[problem] = problem == uncovered
			fine[host] = fine[host] || problem == "" || host == "*" && len(offered) > 0
			problems[host] = cmp.Or(problems[host], problem)
		}
	}
	for host, text := range c.redirectedInVain(p, problems) {
		problems[host], lasting[text] = text, true
	}
	for _, host := range slices.Sorted(maps.Keys(problems)) {
		if fine[host] {
			continue
		}
		all = append(all, problems[host])
		if lasting[problems[host]] {
			c.Problems = append(c.Problems, "A host has no HTTPS: "+problems[host])
		}
	}
	c.Problems = bounded(c.Problems)
	secure := func(l *pb.GatewayListener) bool {
		return l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS || l.GetPort() == 443
	}
	if slices.ContainsFunc(g.GetListeners(), (*pb.GatewayListener).GetRedirectHttps) && !slices.ContainsFunc(g.GetListeners(), secure) {
		all = append(all, "redirect_https leads to port 443, but the gateway has no https listener")
	}
	for i, text := range all {
		all[i] = fmt.Sprintf("gateway %s: %s", g.GetName(), text)
	}
	return bounded(all)
}

// redirectedInVain describes the hosts that a listener redirects to HTTPS, although they are not among the secure ones.
func (c *configuration) redirectedInVain(p Proxy, secure map[string]string) map[string]string {
	g, all := c.gateway(p), map[string]string{}
	passes := func(l *pb.GatewayListener) bool { return l.GetPort() == 443 && len(l.GetForward()) > 0 }
	if len(c.listeners(p)) == 0 || slices.ContainsFunc(g.GetListeners(), passes) {
		return nil
	}
	for _, l := range g.GetListeners() {
		if !l.GetRedirectHttps() {
			continue
		}
		for _, host := range registry.ListenerHosts(c.view, g, l) {
			at := host
			_, served := secure[at]
			for !served && at != "*" {
				at = registry.WiderHost(at)
				_, served = secure[at]
			}
			if !served && all[host] == "" {
				all[host] = fmt.Sprintf("listener %q redirects %s to HTTPS, where no route has that host: "+
					"add the https listener to the `listeners` of its route", l.GetName(), host)
			}
		}
	}
	return all
}

// offer is a certificate of a listener.
type offer struct {
	names []string
	// problem says why clients reject it, after "the certificate for HOST".
	problem string
}

func leafOffer(leaf *x509.Certificate) offer {
	o := offer{names: namesOf(leaf)}
	if now := time.Now(); now.After(leaf.NotAfter) {
		o.problem = "expired on " + leaf.NotAfter.UTC().Format(time.DateTime) + " UTC"
	} else if now.Before(leaf.NotBefore) {
		o.problem = "is not valid before " + leaf.NotBefore.UTC().Format(time.DateTime) + " UTC"
	}
	return o
}

// acmeOffer describes some hosts of an ACME certificate by its saved state, which is nil before the first attempt.
func acmeOffer(hosts []string, saved *pb.TLSCertificate) offer {
	o, failure := offer{names: hosts}, saved.GetStatus().GetLastError()
	if leaf := leafOf(saved.GetChain()); leaf != nil && covers(namesOf(leaf), hosts[0]) {
		o.problem = leafOffer(leaf).problem
	} else if saved.GetStatus().GetFailures() > 0 {
		o.problem = "has not been issued"
	}
	if o.problem != "" && failure != "" {
		o.problem += ": " + failure
	}
	return o
}

// offeredBy returns the certificates that a listener lists.
func (c *configuration) offeredBy(p Proxy, l *pb.GatewayListener, saved map[registry.Ref]*pb.TLSCertificate) (all []offer) {
	key := registry.GatewayKey{NamespaceKey: p.Namespace, Name: p.Gateway}
	for _, s := range l.GetCertificates() {
		if !policy.IsCertificateName(s.GetCertificate()) {
			if i := slices.IndexFunc(c.pairs, func(k keyPair) bool { return k.Certificate == s.GetCertificate() }); i >= 0 {
				all = append(all, leafOffer(c.pairs[i].leaf))
			}
			continue
		}
		ref := registry.CertificateRef(p.Namespace, s.GetCertificate())
		stored, ok := c.view.Certificate(ref.NamespaceKey, ref.Name)
		if !ok {
			continue
		}
		for _, host := range stored.Message.GetAcme().GetHosts() {
			all = append(all, acmeOffer([]string{host}, saved[ref]))
		}
		if leaf := leafOf(stored.Message.GetChain()); leaf != nil {
			o := leafOffer(leaf)
			if why := registry.WhyUnused(c.view, key, s.GetCertificate()); why != "" {
				o.problem = "is not used: " + why
			}
			all = append(all, o)
		}
	}
	return all
}

// problemOf returns "" if clients accept one of the certificates for a host, and uncovered if there is none.
func problemOf(host string, offers []offer, uncovered string) (problem string) {
	for _, o := range offers {
		if !covers(o.names, host) {
			continue
		}
		if o.problem == "" {
			return ""
		}
		problem = cmp.Or(problem, "the certificate for "+host+" "+o.problem)
	}
	return cmp.Or(problem, uncovered)
}

// challengeWarnings says why the CA cannot reach the challenges of HTTP-01.
func (c *configuration) challengeWarnings(p Proxy) (all []string) {
	g := c.gateway(p)
	open := func(l *pb.GatewayListener) bool {
		return l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP && len(l.GetAllowClients()) == 0
	}
	owners, needed := c.view.OwnersOf(registry.GatewayKey{NamespaceKey: p.Namespace, Name: p.Gateway}), registry.HasACME(g)
	for _, m := range c.acme {
		if m.GetAutomatic() || m.GetAcme().GetDns() != nil || g == nil {
			continue
		}
		needed = true
		if !registry.AnswersChallenges(g) {
			all = append(all, fmt.Sprintf("certificate %q requires an http listener, on which the CA validates the hosts: add one, or use acme.dns",
				m.GetName()))
		}
		for _, host := range m.GetAcme().GetHosts() {
			if owner, _ := owners.Of(host); owner != registry.NamespaceOf(m.GetTenant(), m.GetNamespace()) {
				all = append(all, fmt.Sprintf("certificate %q cannot be issued for %s, which the gateway assigns to another namespace",
					m.GetName(), host))
			}
		}
	}
	if needed && registry.AnswersChallenges(g) && !slices.ContainsFunc(g.GetListeners(), open) {
		all = append(all, "allow_clients of the http listener also applies to the CA, which cannot validate hosts unless it is listed")
	}
	return all
}
