package policy

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	maxServed      = 256 // certificates or forwards of a listener
	maxServedHosts = 100 // hosts of a forward

	forwardHint = "HTTP requests are forwarded by the routes of the namespace; with https, entries need `hosts` and `passthrough`"
)

// NormalizeListener validates one listener of a gateway and fills in its defaults. Errors are
// reported below field.
func NormalizeListener(field string, l *pb.GatewayListener) error {
	if err := valid.Label(field+".name", l.GetName()); err != nil {
		return err
	}
	if err := normalBind(field, l); err != nil {
		return err
	}
	if l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UNSPECIFIED {
		l.Protocol = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP
	}
	if err := cmp.Or(fitsProtocol(field, l), normalClients(field, l), normalSessions(field, l), normalSeparateHosts(field+".separate_hosts", l)); err != nil {
		return err
	}
	if err := cmp.Or(normalCertificates(field, l), normalReserved(field, l), normalClientCAs(field+".client_cas", l)); err != nil {
		return err
	}
	return normalForwards(field, l)
}

// fitsProtocol rejects settings that do not apply to the protocol of a listener.
func fitsProtocol(field string, l *pb.GatewayListener) error {
	protocol := l.GetProtocol()
	name := strings.ToLower(strings.TrimPrefix(protocol.String(), "LISTENER_PROTOCOL_"))
	is := func(some ...pb.ListenerProtocol) bool { return slices.Contains(some, protocol) }
	const (
		http        = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP
		https       = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS
		tls         = pb.ListenerProtocol_LISTENER_PROTOCOL_TLS
		passthrough = pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH
		udp         = pb.ListenerProtocol_LISTENER_PROTOCOL_UDP
	)
	for _, s := range []struct {
		name      string
		set, fits bool
		hint      string
	}{
		{"certificates", len(l.GetCertificates()) > 0, is(https, tls), "certificates require protocol https or tls"},
		{"acme", l.GetAcme() != nil, is(https, tls), "acme requires protocol https or tls"},
		{"clients", l.GetClients() != nil, is(https, tls), "client certificates require protocol https or tls"},
		{"http3", l.GetHttp3(), is(https), "HTTP/3 requires protocol https"},
		{"separate_hosts", len(l.GetSeparateHosts()) > 0, is(https), "separate_hosts requires protocol https"},
		{"redirect_https", l.GetRedirectHttps(), is(http), "redirect_https requires protocol http"},
		{"trusted_hops", l.GetTrustedHops() != 0, is(http, https), "trusted_hops requires protocol http or https"},
		{"proxy_protocol", l.GetProxyProtocol(), !is(udp), "the PROXY protocol requires connections"},
		{"trusted_networks", len(l.GetTrustedNetworks()) > 0, is(http, https) || l.GetProxyProtocol(), "trusted_networks requires proxy_protocol, or protocol http or https"},
		{"client_ip_header", l.GetClientIpHeader() != "", is(http, https), "client_ip_header requires protocol http or https"},
		{"allow_clients", len(l.GetAllowClients()) > 0, !is(udp), "use an access policy with `clients` for the service"},
		{"deny_clients", len(l.GetDenyClients()) > 0, !is(udp), "use an access policy with `clients` for the service"},
		{"max_connections", l.GetMaxConnections() != 0, !is(udp), "use a resilience policy with `bounds.connections` for the service"},
		{"keep_slashes", l.GetKeepSlashes(), l.GetNormalizeSlashes(), "keep_slashes requires normalize_slashes"},
		{"normalize_slashes", l.GetNormalizeSlashes(), is(http, https), "normalize_slashes requires protocol http or https"},
		{"drop_underscore_headers", l.GetDropUnderscoreHeaders(), is(http, https), "drop_underscore_headers requires protocol http or https"},
		{"keep_header_case", l.GetKeepHeaderCase(), is(http, https), "keep_header_case requires protocol http or https"},
		{"expected_responses", l.ExpectedResponses != nil, is(udp), "expected_responses requires protocol udp"},
		{"min_tls_version", l.GetMinTlsVersion() != "", is(https, tls), "min_tls_version requires protocol https or tls"},
		{"forward", len(l.GetForward()) > 0, !is(http) && (!is(https) || onlyPassesHosts(l)), forwardHint},
	} {
		if s.set && !s.fits {
			return fault.Field(field+"."+s.name, "is not valid for protocol %s", name).WithHint("%s", s.hint)
		}
	}
	switch {
	case is(https, tls) && len(l.GetCertificates()) == 0 && l.GetAcme() == nil:
		return fault.Field(field+".certificates", "is empty").
			WithHint("for example, certificates: [{certificate: /etc/envoy/tls.crt, key: /etc/envoy/tls.key}], " +
				"or acme: {accept_terms: true}")
	case !is(http, https) && len(l.GetForward()) == 0:
		return fault.Field(field+".forward", "is empty").WithHint("specify the service that receives the connections, such as forward: [{service: web}]")
	case !is(passthrough, tls, https) && len(l.GetForward()) > 1:
		return fault.Field(field+".forward", "has %d services, but protocol %s cannot route by host", len(l.GetForward()), name).WithHint("use a separate listener and port for each service, or split one entry with `backends`")
	case l.GetExpectedResponses() > math.MaxUint16:
		return fault.Field(field+".expected_responses", "%d exceeds the maximum of %d", l.GetExpectedResponses(), math.MaxUint16)
	case l.GetTrustedHops() > 16:
		return fault.Field(field+".trusted_hops", "%d exceeds the maximum of 16", l.GetTrustedHops())
	}
	return nil
}

func normalSeparateHosts(field string, l *pb.GatewayListener) error {
	if n := len(l.GetSeparateHosts()); n > maxServed {
		return fault.Field(field, "has %d hosts, the limit is %d", n, maxServed)
	}
	for i, h := range l.GetSeparateHosts() {
		l.SeparateHosts[i] = valid.CanonicalHost(h)
		if err := valid.Host(valid.Indexed(field, i), l.SeparateHosts[i]); err != nil {
			return err
		}
	}
	slices.Sort(l.SeparateHosts)
	l.SeparateHosts = slices.Compact(l.SeparateHosts)
	return nil
}

func normalClientCAs(field string, l *pb.GatewayListener) error {
	if len(l.GetClientCas()) > 0 && (l.GetClients() != nil || l.GetHttp3()) {
		return fault.Field(field, "cannot be combined with `clients` or `http3`").WithHint("use a separate listener")
	}
	for _, host := range slices.Sorted(maps.Keys(l.GetClientCas())) {
		ca := l.GetClientCas()[host]
		switch {
		case strings.Contains(host, "*") || valid.IsBracketedIPv6(host) || !slices.Contains(l.GetSeparateHosts(), host):
			return fault.Field(field, "%s is not an exact host name from `separate_hosts`", valid.Quote(host)).
				WithHint("list it there in lower case, so that a certificate for one host does not count for another")
		case ca == "" || ca == SystemCA:
			return fault.Field(field+"."+host, "is missing").WithHint("provide the CA certificates that verify clients, in PEM format")
		}
		if err := normalCA(field+"."+host, &ca); err != nil {
			return err
		}
		l.ClientCas[host] = ca
	}
	return nil
}

// normalReserved checks the certificates with `hosts`.
func normalReserved(field string, l *pb.GatewayListener) error {
	all, taken := l.GetCertificates(), map[string]bool{}
	for i, c := range all {
		at := valid.Indexed(field+".certificates", i) + ".hosts"
		repeats := func(other *pb.ServedCertificate) bool {
			return other != c && other.GetCertificate() == c.GetCertificate()
		}
		switch {
		case len(c.GetHosts()) == 0:
		case l.GetProtocol() != pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS || l.GetHttp3() || l.GetAcme() != nil:
			return fault.Field(at, "is only valid for protocol https without `http3` and `acme`")
		case i == 0:
			return fault.Field(at, "is not valid for the first certificate, which serves unknown names")
		case slices.ContainsFunc(all, repeats):
			return fault.Field(at, "is not valid for a certificate that is listed twice")
		}
		for _, host := range c.GetHosts() {
			if valid.Host("", host) != nil || host != strings.ToLower(host) || strings.ContainsAny(host, "*[") || taken[host] {
				return fault.Field(at, "%s must be an exact host name in lower case, and be listed once", valid.Quote(host))
			}
			taken[host] = true
			if len(taken) > maxServed {
				return fault.Field(at, "exceeds the limit of %d names in a listener", maxServed)
			}
		}
	}
	return nil
}

// IsCertificateName reports whether a listener refers to a certificate record, as
// [[TENANT/]NAMESPACE/]NAME, rather than to a file.
func IsCertificateName(certificate string) bool {
	return !slices.ContainsFunc(strings.SplitN(certificate, "/", 3), func(part string) bool { return !valid.IsLabel(part) })
}

func normalCertificates(field string, l *pb.GatewayListener) error {
	if n := len(l.GetCertificates()); n > maxServed {
		return fault.Field(field+".certificates", "has %d entries, the limit is %d", n, maxServed)
	}
	for i, c := range l.GetCertificates() {
		at := valid.Indexed(field+".certificates", i)
		if c.GetCertificate() == "" {
			return fault.Field(at+".certificate", "is missing").WithHint(proxyFileHint)
		}
		if IsCertificateName(c.GetCertificate()) {
			if c.GetKey() != "" {
				return fault.Field(at+".key", "cannot be combined with the stored certificate %q, which includes its key", c.GetCertificate()).
					WithHint("remove key, or set certificate to an absolute file path")
			}
			continue
		}
		if err := proxyFiles(at, c.GetCertificate(), c.GetKey()); err != nil {
			return err
		}
	}
	switch ca := l.GetClients().GetCa(); {
	case l.GetClients() == nil:
		return nil
	case l.GetClients().GetAcceptInvalid() && !l.GetClients().GetOptional():
		return fault.Field(field+".clients.accept_invalid", "requires `optional`").WithHint("a client with an invalid certificate is treated as one without a certificate")
	case ca == "" || ca == SystemCA:
		return fault.Field(field+".clients.ca", "is missing").WithHint("provide the CA certificates that verify clients, in PEM format")
	default:
		return normalCA(field+".clients.ca", &l.Clients.Ca)
	}
}

// forwardHosts checks the hosts of one forward. taken holds the hosts of the earlier forwards, with
// "" for the catch-all.
func forwardHosts(field string, hosts *[]string, taken map[string]string) error {
	if n := len(*hosts); n > maxServedHosts {
		return fault.Field(field+".hosts", "has %d hosts, the limit is %d", n, maxServedHosts)
	}
	for i, h := range *hosts {
		at := valid.Indexed(field+".hosts", i)
		h = valid.CanonicalHost(h)
		if err := valid.Host(at, h); err != nil {
			return err
		}
		if h == "*" || valid.IsBracketedIPv6(h) {
			return fault.Field(at, "%s is not a valid TLS server name (SNI)", valid.Quote(h)).WithHint("omit hosts to match all remaining hosts")
		}
		if other, twice := taken[h]; twice {
			return fault.Field(at, "%q is already listed in %s", h, other)
		}
		taken[h] = field
		(*hosts)[i] = h
	}
	if len(*hosts) == 0 {
		if other, twice := taken[""]; twice {
			return fault.Field(field+".hosts", "is also empty in %s, but only one entry can match all remaining hosts", other)
		}
		taken[""] = field
	}
	return nil
}

func normalForwards(field string, l *pb.GatewayListener) error {
	if n := len(l.GetForward()); n > maxServed {
		return fault.Field(field+".forward", "has %d entries, the limit is %d", n, maxServed)
	}
	taken := map[string]string{}
	for i, f := range l.GetForward() {
		at := valid.Indexed(field+".forward", i)
		if err := forwardHosts(at, &f.Hosts, taken); err != nil {
			return err
		}
		if err := normalForward(at, l, f); err != nil {
			return err
		}
	}
	return nil
}
