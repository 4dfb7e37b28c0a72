package sidecar

import (
	"strings"

	mutationrulesv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	earlyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/xds/envoyconf"
)

// callerHeader tells the application the verified caller. Envoy sets it, or removes it from plaintext.
const callerHeader = "x-forwarded-client-cert"

// proxyHeaders matches the headers that an application would attribute to a proxy.
const proxyHeaders = "x[-_]envoy[-_].*|x[-_]forwarded[-_]proto"

// lookalikes returns the spellings of a header with underscores, which CGI, WSGI and PHP applications
// cannot tell from the header itself.
func lookalikes(header string) []string {
	words := strings.Split(header, "-")
	all := words[:1]
	for _, word := range words[1:] {
		var longer []string
		for _, start := range all {
			longer = append(longer, start+"-"+word, start+"_"+word)
		}
		all = longer
	}
	return all[1:]
}

// distrustCaller makes a sidecar treat a plaintext caller as an edge treats its clients: the caller's
// address is appended to x-forwarded-for, and x-forwarded-proto is http.
func distrustCaller(m *hcmv3.HttpConnectionManager) error {
	m.UseRemoteAddress, m.PreserveExternalRequestId = wrapperspb.Bool(true), true
	config, err := envoyconf.Pack(&earlyv3.HeaderMutation{Mutations: []*mutationrulesv3.HeaderMutation{{
		Action: &mutationrulesv3.HeaderMutation_RemoveOnMatch_{RemoveOnMatch: &mutationrulesv3.HeaderMutation_RemoveOnMatch{
			KeyMatcher: &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: proxyHeaders}}},
		}},
	}}})
	m.EarlyHeaderMutationExtensions = append(m.EarlyHeaderMutationExtensions,
		&corev3.TypedExtensionConfig{Name: "envoy.http.early_header_mutation.header_mutation", TypedConfig: config})
	return err
}

// callerAddress tells the application the address that it would have seen without a sidecar, unless a
// gateway has already named its client.
func callerAddress() []*corev3.HeaderValueOption {
	return []*corev3.HeaderValueOption{{
		Header:       &corev3.HeaderValue{Key: "x-forwarded-for", Value: "%DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT%"},
		AppendAction: corev3.HeaderValueOption_ADD_IF_ABSENT,
	}}
}
