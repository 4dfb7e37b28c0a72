package sidecar

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	netrbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	setstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/set_filter_state/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/registry/intention"
	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

// Envoy's network RBAC filter decides only when the caller has sent something. By then the proxy has
// connected to the application and passed on its greeting. So a TCP port decides at the end of the TLS
// handshake, by writing the address of the application into the filter state of allowed connections. The
// port's cluster has no other way to learn that address; see Dialect.InstanceCluster. For a redirected
// connection it would fall back to the original destination, so a denied one gets the address nowhere.

// Keys of the filter state of a TCP connection, which access logs read as %FILTER_STATE(KEY:PLAIN)%. They
// are absent if the TLS handshake failed. The RBAC filter of a TCP port records nothing reliable.
const (
	// connectionTarget is the address of the application, or connectionDenied followed by the name of the
	// intention or of another cause, as for rbacFilter.
	connectionTarget = "supercluster.target"
	connectionDenied = "denied:"
	// connectionAuditedBy is the name of the intention whose `audit` applies, or byDefault. Otherwise
	// it is absent or notAudited. It has no meaning for a connection that was denied.
	connectionAuditedBy = "supercluster.audited_by"
	notAudited          = "-"
)

const (
	// upstreamAddress is the key of the filter state from which a cluster takes its endpoint.
	upstreamAddress = "envoy.network.transport_socket.original_dst_address"
	// nowhere is an address on which nothing can listen.
	nowhere = "127.0.0.1:0"
	// earlyData is how much a caller can send before the application has accepted the connection.
	earlyData = 16 << 10
	// callersPerStep keeps an expression within the limits of Envoy's parser.
	callersPerStep = 32
)

// connectionGuard enforces a policy on TCP ports. Envoy drains a port's connections when its filters
// change, so they contain only what affects a decision.
type connectionGuard struct {
	policy intention.Policy
	rules  []intention.Rule
	audits []*statev3.FilterStateValue
	// confirm checks the decision again: an expression that fails sets nothing, which could skip a deny.
	confirm *listenerv3.Filter
	// exempt is nil unless an access policy rejects the clients of the filter chain. It then has the only callers that may pass.
	exempt *intention.Callers
	// noGateways is set if an access policy rejects all gateways.
	noGateways bool
	err        error
}

func newConnectionGuard(p intention.Policy) connectionGuard {
	p = p.ForConnections()
	p.Strict = false // a strict listener has no chain for plaintext
	g := connectionGuard{policy: p, rules: p.Effective()}
	g.audits = auditSteps(p, g.rules)
	g.confirm, g.err = resources.NetworkFilter("envoy.filters.network.rbac", &netrbacv3.RBAC{StatPrefix: "inbound", Rules: denied(p, g.rules)})
	return g
}

// only returns a guard that also denies all but some callers with a certificate.
func (g connectionGuard) only(exempt intention.Callers) connectionGuard {
	rules := denied(g.policy, g.rules)
	rules.Policies[ByAccessPolicy] = except(not(callers(exempt)), nil)
	confirm, err := resources.NetworkFilter("envoy.filters.network.rbac", &netrbacv3.RBAC{StatPrefix: "inbound", Rules: rules})
	g.confirm, g.exempt, g.err = confirm, &exempt, errors.Join(g.err, err)
	return g
}

// withoutGateways returns a guard that also denies all gateways.
func (g connectionGuard) withoutGateways() connectionGuard {
	rules := denied(g.policy, g.rules)
	rules.Policies[ByAccessPolicy] = except(named(envoyconf.Pattern(anyGateway)), nil)
	confirm, err := resources.NetworkFilter("envoy.filters.network.rbac", &netrbacv3.RBAC{StatPrefix: "inbound", Rules: rules})
	g.confirm, g.noGateways, g.err = confirm, true, errors.Join(g.err, err)
	return g
}

// exemptSteps overwrite connectionTarget with a denial unless the caller is exempt.
func exemptSteps(exempt intention.Callers) []*statev3.FilterStateValue {
	tests := []string{"false"}
	for some := range slices.Chunk(callerTests(exempt), callersPerStep) {
		tests = append(tests, "("+strings.Join(some, " || ")+")")
	}
	s := steps{key: connectionTarget}
	s.setIf("!("+strings.Join(tests, " || ")+")", connectionDenied+ByAccessPolicy)
	return s.finish()
}

// filters returns the filters in front of a TCP proxy to an address, which may be originalDestination.
func (g connectionGuard) filters(proxy *tcpv3.TcpProxy, to netip.AddrPort, redirected bool) ([]*listenerv3.Filter, error) {
	proxy.UpstreamConnectMode, proxy.MaxEarlyDataBytes = tcpv3.UpstreamConnectMode_ON_DOWNSTREAM_TLS_HANDSHAKE, wrapperspb.UInt32(earlyData)
	writes := slices.Concat(targetSteps(g.policy, g.rules, to.String()), vetoSteps(g.policy), g.audits)
	if g.exempt != nil {
		writes = append(writes, exemptSteps(*g.exempt)...)
	}
	if g.noGateways {
		s := steps{key: connectionTarget}
		s.setIf(`connection.mtls && connection.uri_san_peer_certificate.matches("/gateway/[^/]+$")`, connectionDenied+ByAccessPolicy)
		writes = append(writes, s.finish()...)
	}
	if redirected {
		writes = append(writes, setState(upstreamAddress, "", nowhere))
	}
	if to != originalDestination {
		// The text of a denial is no address, so it sets nothing.
		writes = append(writes, setState(upstreamAddress, "", "%FILTER_STATE("+connectionTarget+":PLAIN)%"))
	} else if g.policy.Decide("", nil).Allowed { // these callers have no certificate
		writes = append(writes, setState(upstreamAddress, "", "%DOWNSTREAM_LOCAL_ADDRESS%"))
	}
	decide, err := resources.NetworkFilter("envoy.filters.network.set_filter_state", &setstatev3.Config{OnDownstreamTlsHandshake: writes})
	return []*listenerv3.Filter{decide, g.confirm}, errors.Join(err, g.err)
}

// targetSteps set connectionTarget. Later steps overwrite earlier ones, so the least specific comes first.
func targetSteps(p intention.Policy, rules []intention.Rule, address string) []*statev3.FilterStateValue {
	s := steps{key: connectionTarget}
	s.set(intention.Callers{Everyone: true}, address)
	if p.DefaultAction == intention.Deny {
		s.set(intention.Callers{Everyone: true}, connectionDenied+byDefault)
	}
	specific := slices.IndexFunc(rules, func(r intention.Rule) bool { return r.Rank == intention.RankEveryone })
	if specific < 0 {
		specific = len(rules)
	}
	add := func(some []intention.Rule) {
		for _, r := range slices.Backward(some) {
			if r.Action == intention.Allow {
				s.set(r.Callers, address)
			} else if r.Action == intention.Deny {
				s.set(r.Callers, connectionDenied+nameOf(r))
			}
		}
	}
	add(rules[specific:])
	s.setIf(fmt.Sprintf("connection.mtls && !(%s)", strings.Join(append(callerTests(p.Members), "false"), " || ")), connectionDenied+ofAnotherTenant)
	add(rules[:specific])
	return s.finish()
}

// auditSteps set connectionAuditedBy. There are none if nothing is audited.
func auditSteps(p intention.Policy, rules []intention.Rule) []*statev3.FilterStateValue {
	s, audits := steps{key: connectionAuditedBy}, p.DefaultAction == intention.Audit
	if audits {
		s.set(intention.Callers{Everyone: true}, byDefault)
	}
	for _, r := range slices.Backward(rules) {
		switch {
		case r.Action == intention.Audit:
			audits = true
			s.set(r.Callers, nameOf(r))
		case r.Action == intention.Allow && audits:
			s.set(r.Callers, notAudited)
		}
	}
	return s.finish()
}

// steps collects the conditional writes of one key. It merges adjacent ones with the same value.
type steps struct {
	key  string
	done []*statev3.FilterStateValue
	// tests are the conditions for value that are not in done yet.
	tests []string
	value string
}

func (s *steps) set(c intention.Callers, value string) {
	if c.Everyone {
		s.done, s.tests = []*statev3.FilterStateValue{setState(s.key, "envoy.string", value)}, nil
		return
	}
	if value != s.value {
		s.finish()
	}
	s.tests, s.value = append(s.tests, callerTests(c)...), value
}

func (s *steps) setIf(expression, value string) {
	s.done = append(s.finish(), s.conditional(expression, value))
}

func (s *steps) finish() []*statev3.FilterStateValue {
	slices.Sort(s.tests)
	for some := range slices.Chunk(slices.Compact(s.tests), callersPerStep) {
		s.done = append(s.done, s.conditional("connection.mtls && ("+strings.Join(some, " || ")+")", s.value))
	}
	s.tests = nil
	return s.done
}

func (s *steps) conditional(expression, value string) *statev3.FilterStateValue {
	return setState(s.key, "envoy.string", fmt.Sprintf("%%CEL(%s ? %q : \"\")%%", expression, value))
}

// callerTests returns CEL expressions of which one holds for a caller with a certificate.
func callerTests(c intention.Callers) (all []string) {
	const id = "connection.uri_san_peer_certificate"
	for _, exact := range c.IDs {
		all = append(all, fmt.Sprintf("%s == %q", id, exact))
	}
	for _, prefix := range c.Prefixes {
		all = append(all, fmt.Sprintf("%s.startsWith(%q)", id, prefix))
	}
	return all
}

func setState(key, factory, format string) *statev3.FilterStateValue {
	return &statev3.FilterStateValue{
		Key: &statev3.FilterStateValue_ObjectKey{ObjectKey: key}, FactoryKey: factory, SkipIfEmpty: true,
		Value: &statev3.FilterStateValue_FormatString{FormatString: &corev3.SubstitutionFormatString{
			OmitEmptyValues: true,
			Format:          &corev3.SubstitutionFormatString_TextFormatSource{TextFormatSource: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: format}}},
		}},
	}
}
