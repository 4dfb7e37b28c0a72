package resources

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/registry/policy/template"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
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
	// FeatureBuiltin is any field that the built-in proxy lacks; see BuiltinLacks.
	FeatureBuiltin
	// FeatureQueues is any field that only the built-in proxy has; see EnvoyWarning.
	FeatureQueues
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
func (f Features) Essential() Features {
	return f &^ (FeatureRetryAfter | FeatureLowerHost | FeatureQueues)
}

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
		return FeatureSecurity | when(policy.ProxyVerifies(p.GetJwt()), FeatureTokens)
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

// builtinFields lists the fields that the built-in proxy supports, by message. It lacks every other
// field of these messages and of the messages in them, so a new field is rejected until it is added here.
//
// Services and failover policies are absent because they only shape clusters and endpoints, whose fields
// the proxy checks itself. The access rules of forwarded connections reach it as ir.Forwarding.
var builtinFields = map[protoreflect.Name]string{
	"Route": "hosts prefix service port whole_segments match backends rewrite redirect answer mirror timeouts priority listeners " +
		"files mirrors order short_names upgrades",
	"RouteMatch":      "prefix path regex methods headers header_patterns query query_patterns starts_with host_pattern clients except",
	"RouteExceptions": "paths methods header_patterns host_patterns clients",
	"Backend":         "service namespace port weight region status request_headers response_headers connection",
	"BackendHeaders":  "remove set add",
	"Rewrite":         "prefix path regex substitution host host_template drop_query append_query",
	"Redirect":        "scheme host port path prefix status drop_query regex substitution url append_query",
	"Answer":          "status body content_type",
	"Mirror":          "service namespace port percent keep_host connection",
	"Timeouts":        "total idle try",

	"Gateway": "listeners proxies serves explicit_routes backend_certificate backend_certificates",
	"GatewayListener": "name port protocol address certificates http3 clients redirect_https forward trusted_hops proxy_protocol trusted_networks " +
		"client_ip_header allow_clients deny_clients normalize_slashes drop_underscore_headers idle_timeout min_tls_version " +
		"keep_slashes max_connections separate_hosts keep_header_case expected_responses acme client_cas",
	"ListenerACME":       "email accept_terms directory ca",
	"ServedHosts":        "tenant namespace hosts scripts access_log",
	"ServedCertificate":  "certificate key hosts",
	"ClientCertificates": "ca optional accept_invalid",
	"Forward":            "hosts service port backends passthrough",
	"BackendConnection":  "protocol tls timeout",
	"ConnectionTLS":      "ca sni names insecure_skip_verify certificate through_sidecars",

	"Resilience": "balance retry timeouts breaker outliers bounds proxy_check",
	"Balance":    "policy hash slow_start zone_aware",
	"Hash":       "header cookie ttl source persistent",
	"Retry":      "attempts on all_methods budget backoff hedge",
	"Breaker":    "failures ratio min_requests recovery probe half_open",
	"Outliers":   "failures ratio min_requests recovery max_ejected ignore_responses",
	"Bounds":     "connections pending requests per_instance queue_timeout",
	"ProxyCheck": "type path method host headers port expect_status expect_body send interval timeout rise fall close_connections plaintext",

	"Telemetry": "access_log tracing",
	"AccessLog": "to otlp format fields only",
	"Collector": "service port",
	"Logged":    "status slower percent",
	"Tracing":   "service port percent",

	"Access":     "jwt allow deny api_key basic login external literal_paths at_destination consumer_namespace",
	"Jwt":        "issuer audiences jwks keys header clock_skew",
	"KeyService": "service port path keep host url",
	"ApiKey":     "header",
	"BasicAuth":  "realm user_set",
	"Login":      "issuer client_id scopes callback logout session",
	"ExternalAuthorization": "service port path send take timeout on_error accept_2xx login_url headers send_all origin namespace " +
		"drop_credentials",
	"AccessRule": "methods paths claims clients consumers plans",

	"Limit":           "rates scope cost on_error timeout connections bandwidth tenants status",
	"Rate":            "requests per burst key plans delay",
	"ConnectionLimit": "max key queue queue_timeout status",
	"Bandwidth":       "upload download key",

	"Waf":          "mode paranoia threshold rules exceptions rule_sets service timeout on_error max_body methods",
	"WafRule":      "id pattern in severity action",
	"WafException": "rule tag path arg",

	"Transform":         "request response cors compress max_body_size cache error_pages forward_body buffer_responses",
	"MessageChange":     "headers body",
	"HeaderChange":      "remove set add set_template add_template replace skip_errors",
	"HeaderReplacement": "name find with anywhere",
	"BodyChange":        "drop rename pick",
	"Cors":              "origins methods headers expose credentials max_age any_origin_credentials",
	"Compress":          "with min_size types",
	"Cache":             "enabled ttl statuses bypass_headers",
	"ErrorPage":         "statuses body file redirect status content_type intercept from",
	"PageSource":        "service namespace port headers",
	"Files":             "root strip_prefix index fallback file content_types default_content_type suffixes",
	"Fault":             "percent delay status until",
}

// recordFields are the fields of a record that only servers read.
const recordFields = "tenant namespace name target locked meta source rollout"

// BuiltinLacks returns the paths of the fields in a record that the built-in proxy does not support, sorted.
func BuiltinLacks(record proto.Message) []string {
	if record == nil || !record.ProtoReflect().IsValid() {
		return nil
	}
	if _, listed := builtinFields[proto.MessageName(record).Name()]; !listed {
		return nil
	}
	fields := unlistedFields(record.ProtoReflect(), "")
	slices.Sort(fields)
	return slices.Compact(fields)
}

func unlistedFields(m protoreflect.Message, path string) (all []string) {
	listed := builtinFields[m.Descriptor().Name()]
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch name := string(f.Name()); {
		case path == "" && hasWord(recordFields, name):
		case !hasWord(listed, name):
			all = append(all, path+name)
		case f.Message() == nil || f.IsMap() || f.Message().FullName().Parent() == "google.protobuf":
		case f.IsList():
			for i := range v.List().Len() {
				all = append(all, unlistedFields(v.List().Get(i).Message(), path+name+".")...)
			}
		default:
			all = append(all, unlistedFields(v.Message(), path+name+".")...)
		}
		return true
	})
	return all
}

func hasWord(words, word string) bool {
	for w := range strings.SplitSeq(words, " ") {
		if w == word {
			return true
		}
	}
	return false
}

const builtinLacksText = "the built-in proxy does not support "

// builtinRefusal returns the body of the 503 response for the first record that the built-in proxy
// does not support, or "" if it supports all.
func builtinRefusal(records ...proto.Message) string {
	for _, r := range records {
		if fields := BuiltinLacks(r); len(fields) > 0 {
			return builtinLacksText + strings.ToLower(string(proto.MessageName(r).Name())) + ": " + strings.Join(fields, ", ") + "\n"
		}
	}
	return ""
}

// BuiltinWarning describes the result of BuiltinLacks and its effect. It returns "" for a supported record.
func BuiltinWarning(record proto.Message) string {
	fields := BuiltinLacks(record)
	if len(fields) == 0 {
		return ""
	}
	return builtinLacksText + "`" + strings.Join(fields, "`, `") + "` for HTTP requests, and returns 503 for the affected routes; serve them with Envoy"
}

// EnvoyWarning names the fields of a record that only the built-in proxy supports, and says what Envoy does instead.
// It returns "" if there are none.
func EnvoyWarning(record proto.Message) string {
	var all []string
	lacks := func(used bool, field, effect string) {
		if used {
			all = append(all, "`"+field+"` requires the built-in proxy: Envoy "+effect)
		}
	}
	lacks(policy.UsesVariable(record, template.EscapedURI), "${escaped_uri}", "does not escape it")
	const rejects = "rejects requests above the limit at once"
	switch p := record.(type) {
	case *pb.Limit:
		lacks(slices.ContainsFunc(p.GetRates(), func(r *pb.Rate) bool { return r.GetDelay().AsDuration() > 0 }), "rates.delay", rejects)
		lacks(p.GetConnections().GetQueue() > 0, "connections.queue", rejects)
	case *pb.Resilience:
		lacks(p.GetBalance().GetHash().GetPersistent(), "balance.hash.persistent", "hashes the cookie")
		lacks(p.GetBounds().GetPerInstance() > 0, "bounds.per_instance", "does not enforce it")
		lacks(p.GetBounds().GetQueueTimeout().AsDuration() > 0, "bounds.queue_timeout", rejects)
	case *pb.Transform:
		lacks(p.GetForwardBody() == pb.BodyForwarding_BODY_FORWARDING_SPOOL, "forward_body: spool", "streams the body")
		lacks(policy.HasPageSources(p), "error_pages.from", "sends `body`")
		lacks(p.GetBufferResponses(), "buffer_responses", "streams responses")
	case *pb.Access:
		lacks(p.GetExternal().GetOrigin() != "", "external.origin", "responds with 503")
	case *pb.Route:
		lacks(slices.ContainsFunc(p.GetBackends(), passesSidecars), "connection.tls.through_sidecars", "calls no instance with a sidecar")
		lacks(slices.Contains(p.GetUpgrades(), policy.AnyUpgrade), "upgrades: ['*']", "takes it for "+strings.Join(commonUpgrades, ", "))
	case *pb.Gateway:
		reserves := func(l *pb.GatewayListener) bool { return slices.ContainsFunc(l.GetCertificates(), isReserved) }
		lacks(slices.ContainsFunc(p.GetListeners(), reserves), "certificates.hosts", "does not serve that certificate")
		lacks(slices.ContainsFunc(p.GetListeners(), func(l *pb.GatewayListener) bool { return l.GetMaxConnections() > 0 }), "listeners.max_connections", "does not enforce it")
		lacks(slices.ContainsFunc(p.GetListeners(), expectsResponses), "listeners.expected_responses", "keeps each session until `idle_timeout`")
	}
	return strings.Join(all, "; ")
}

// envoyLacks returns FeatureQueues if a route or a policy of a host has an EnvoyWarning.
func envoyLacks(h ir.Host) Features {
	queues := func(p ir.Policies) bool {
		return EnvoyWarning(p.Resilience) != "" || EnvoyWarning(p.Transform) != "" ||
			slices.ContainsFunc(p.Limit.GetLevels(), func(l *pb.Limit) bool { return EnvoyWarning(l) != "" })
	}
	for _, r := range h.Routes {
		if slices.Contains(r.Rule.GetUpgrades(), policy.AnyUpgrade) || queues(r.Policies) ||
			slices.ContainsFunc(r.Backends, func(b ir.Backend) bool { return queues(b.Policies) }) {
			return FeatureQueues
		}
	}
	return 0
}
