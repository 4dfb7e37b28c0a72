package compat

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/security/apr1"
	"supercluster/registry/policy"
)

// HasLevel7Forwarding reports whether a record has settings for gateways that require feature level 7.
func HasLevel7Forwarding(m proto.Message) bool {
	switch m := m.(type) {
	case *pb.Gateway:
		return m.GetExplicitRoutes() || HasLevel7Connections(m) || slices.ContainsFunc(m.GetListeners(), func(l *pb.GatewayListener) bool {
			return isLevel7Listener(m, l) || l.GetKeepSlashes() || l.GetMaxConnections() > 0 || slices.ContainsFunc(l.GetCertificates(), isInOtherNamespace)
		})
	case *pb.Limit:
		return m.GetConnections().GetQueue() > 0 || slices.ContainsFunc(m.GetRates(), func(r *pb.Rate) bool { return r.GetDelay() != nil })
	case *pb.Route:
		return m.GetRewrite().GetAppendQuery() || m.GetRedirect().GetAppendQuery() || len(m.GetMirrors()) > 0 || IsLevel7Route(m)
	case *pb.Access:
		return policy.IsSubrequest(m.GetExternal())
	case *pb.Consumer:
		return apr1.IsHash(m.GetPasswordHash())
	case *pb.Resilience:
		return m.GetOutliers().GetIgnoreResponses() || m.GetBounds().GetPerInstance() > 0 || m.GetBounds().GetQueueTimeout() != nil
	case *pb.Transform:
		return m.GetForwardBody() != 0 || m.GetCors().GetAnyOriginCredentials() || len(policy.OriginalHeaders(m)) > 0
	}
	return false
}

// IsLevel7Route reports whether a server below feature level 7 would send the requests of a route elsewhere or in
// another form. Such a server must not serve the route.
func IsLevel7Route(r *pb.Route) bool {
	return r.GetOrder() != "" || policy.HasConnections(r) ||
		slices.ContainsFunc(r.GetBackends(), func(b *pb.Backend) bool { return b.GetStatus() != 0 || policy.ChangesHeaders(b) })
}

// isLevel7Listener reports whether a server below feature level 7 would admit more requests on a listener, or
// forward its connections incorrectly.
func isLevel7Listener(g *pb.Gateway, l *pb.GatewayListener) bool {
	return g.GetExplicitRoutes() && len(l.GetForward()) == 0 || len(l.GetSeparateHosts()) > 0 || policy.HasLevel7Forwards(l)
}

func isInOtherNamespace(c *pb.ServedCertificate) bool {
	return policy.IsCertificateName(c.GetCertificate()) && strings.Contains(c.GetCertificate(), "/")
}

// HasLevel7Connections reports whether a gateway accepts or forwards connections in a way that requires feature level 7.
func HasLevel7Connections(g *pb.Gateway) bool {
	return g.GetBackendCertificate() != "" || slices.ContainsFunc(g.GetListeners(), func(l *pb.GatewayListener) bool {
		return policy.HasLevel7Forwards(l) || l.GetClients().GetAcceptInvalid()
	})
}

// Level8Fields returns the names of the settings for proxies in a record that release 0.4.0 ignores.
func Level8Fields(m proto.Message) (all []string) {
	note := func(used bool, field string) {
		if used && !slices.Contains(all, field) {
			all = append(all, field)
		}
	}
	connects := func(c *pb.BackendConnection) {
		note(c.GetTls().GetInsecureSkipVerify(), "connection.tls.insecure_skip_verify")
		note(c.GetTls().GetCertificate() != "", "connection.tls.certificate")
		note(c.GetTls().GetThroughSidecars(), "connection.tls.through_sidecars")
		note(c.GetTimeout() != nil, "connection.timeout")
	}
	for _, name := range policy.Level8Variables(m) {
		note(true, "${"+name+"}")
	}
	switch m := m.(type) {
	case *pb.Gateway:
		note(len(m.GetBackendCertificates()) > 0, "backend_certificates")
		for _, l := range m.GetListeners() {
			for _, b := range policy.ForwardedServices(l) {
				connects(b.GetConnection())
			}
			note(len(l.GetForward()) > 0 && policy.ServesHTTP(l), "forward of an https listener")
			note(len(l.GetClientCas()) > 0, "client_cas")
			for _, c := range l.GetCertificates() {
				note(len(c.GetHosts()) > 0, "certificates.hosts")
			}
			note(l.GetAcme() != nil, "acme")
			note(l.GetKeepHeaderCase(), "keep_header_case")
			note(l != nil && l.ExpectedResponses != nil, "expected_responses")
		}
	case *pb.Route:
		for _, b := range m.GetBackends() {
			connects(b.GetConnection())
		}
		for _, to := range policy.MirrorsOf(m) {
			connects(to.GetConnection())
		}
		note(m.GetShortNames(), "short_names")
		note(len(m.GetUpgrades()) > 0, "upgrades")
	case *pb.Limit:
		note(m.GetConnections().GetStatus() != 0, "connections.status")
	case *pb.Resilience:
		note(m.GetBalance().GetHash().GetPersistent(), "balance.hash.persistent")
	case *pb.Instance:
		note(m.GetIdentity() != "", "identity")
	case *pb.Service:
		note(m.GetIdleTimeout() != nil, "idle_timeout")
		note(m.GetKeepHeaderCase(), "keep_header_case")
	case *pb.Consumer:
		note(apr1.IsSHA(m.GetPasswordHash()), "a password_hash with {SHA}")
		note(hasCostlyPassword(m), "a password_hash with a bcrypt cost above 12")
		note(strings.Contains(m.GetUsername(), ":"), "a username with a set")
	case *pb.Access:
		note(m.GetAtDestination(), "at_destination")
		note(m.GetConsumerNamespace() != "", "consumer_namespace")
		note(m.GetBasic().GetUserSet() != "", "basic.user_set")
		note(m.GetExternal().GetNamespace() != "", "external.namespace")
		note(m.GetExternal().GetOrigin() != "", "external.origin")
		note(m.GetExternal().GetDropCredentials(), "external.drop_credentials")
	case *pb.Transform:
		note(policy.HasPageSources(m), "error_pages.from")
		note(m.BufferResponses != nil, "buffer_responses")
	}
	return all
}

// hasCostlyPassword reports whether release 0.4.0 would reject the right password because of the cost of its hash.
func hasCostlyPassword(m *pb.Consumer) bool {
	hash := m.GetPasswordHash()
	return strings.HasPrefix(hash, "$2") && len(hash) > 6 && hash[4:6] > "12"
}
