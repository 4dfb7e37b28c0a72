package resources

import (
	"fmt"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/httpfilters"
)

// The supported minor versions of Envoy 1.x. Newer ones get the configuration of NewestEnvoy.
const (
	OldestEnvoy = 38
	NewestEnvoy = 40
)

// Features is a set of features that some versions of Envoy lack.
type Features uint16

// The features.
const (
	// FeatureSecurity is any access or waf policy. An Envoy ignores fields that it does not know, so
	// an unsupported version might enforce only a part of one.
	FeatureSecurity Features = 1 << iota
	FeatureTokens
	FeatureManyChecks
	FeatureGlobalRates
	FeatureBandwidth
	FeatureLogText
	FeatureHTTP3Clients
	FeatureRetryAfter
	FeatureCallSize
	// FeaturePaths is a file outside the directories that a proxy allows. It depends on no version.
	FeaturePaths
	FeatureLowerHost
)

// features has the first version with each feature, and what happens on older ones.
var features = []struct {
	Features
	since        uint32
	what, effect string
}{
	{FeatureSecurity, OldestEnvoy, "an access or waf policy", "the protected routes return 503"},
	{FeatureTokens, 40, "`jwt` with `jwks` or `keys.service`", "the protected routes return 503"},
	{FeatureManyChecks, 39, "a route with more than 32 access checks", "it returns 503"},
	{FeatureGlobalRates, 40, "a rate with `scope: global`", "it is not enforced, and with `on_error: deny` the routes return 503"},
	{FeatureBandwidth, 40, "`bandwidth`", "it is not enforced"},
	{FeatureLogText, 40, "an access log with `otlp`, or in a text format with fields of the request", "that log is not written"},
	{FeatureHTTP3Clients, 40, "`http3` on a listener with `clients`", "the listener serves only HTTP/1.1 and HTTP/2"},
	{FeatureCallSize, 40, "`max_body_size` for gRPC calls", "the calls fail with UNAVAILABLE"},
	{FeatureRetryAfter, 40, "the `retry-after` header of a local rate", "the rate is enforced, and its 429 responses lack the header"},
	{FeatureLowerHost, 40, "converting `${host}` to lower case", "it has the letter case that the client sent"},
}

// Essential returns the features without which a policy does not take effect.
func (f Features) Essential() Features { return f &^ (FeatureRetryAfter | FeatureLowerHost) }

// Requirements yields a sentence for each feature: the version that it needs, and what happens on
// older ones.
func (f Features) Requirements() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, x := range features {
			if f&x.Features != 0 && !yield(fmt.Sprintf("%s requires Envoy 1.%d or later; on older proxies %s", x.what, x.since, x.effect)) {
				return
			}
		}
		if f&FeaturePaths != 0 {
			yield("its files are in no directory that the proxy allows with --allow-path; a route with such files returns 503, and such an error page is not used")
		}
	}
}

// Lacks returns the features that the Envoys of a dialect do not have.
func (d Dialect) Lacks() (lacks Features) {
	for _, x := range features {
		if d.before(x.since) {
			lacks |= x.Features
		}
	}
	return lacks
}

// FeaturesOf returns the features that a policy or a gateway uses. It leaves out FeatureManyChecks,
// which depends on the other policies of a route.
func FeaturesOf(record proto.Message) Features {
	when := func(used bool, f Features) Features {
		if used {
			return f
		}
		return 0
	}
	switch p := record.(type) {
	case *pb.Access:
		return FeatureSecurity | when(registry.ProxyVerifies(p.GetJwt()), FeatureTokens)
	case *pb.Route:
		return when(httpfilters.UsesHost(p.GetRewrite().GetHostTemplate(), p.GetRedirect().GetUrl()), FeatureLowerHost)
	case *pb.Waf:
		return FeatureSecurity
	case *pb.Limit:
		rates := len(p.GetRates()) > 0
		return when(rates && httpfilters.IsGlobal(p), FeatureGlobalRates) | when(rates && !httpfilters.IsGlobal(p), FeatureRetryAfter) | when(p.GetBandwidth() != nil, FeatureBandwidth)
	case *pb.Transform:
		templates := slices.Concat(httpfilters.HeaderTemplates(p.GetRequest().GetHeaders()), httpfilters.HeaderTemplates(p.GetResponse().GetHeaders()))
		return when(p.GetMaxBodySize() > 0, FeatureCallSize) | when(httpfilters.UsesHost(templates...), FeatureLowerHost)
	case *pb.Telemetry:
		return when(needsStringFunctions(p.GetAccessLog()), FeatureLogText)
	case *pb.Gateway:
		logs := slices.ContainsFunc(p.GetServes(), func(s *pb.ServedHosts) bool { return needsStringFunctions(s.GetAccessLog()) })
		return when(logs, FeatureLogText) | when(slices.ContainsFunc(p.GetListeners(), checksQUICClients), FeatureHTTP3Clients)
	default:
		return 0
	}
}
