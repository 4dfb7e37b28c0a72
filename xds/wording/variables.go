package wording

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

// Other proxies expand variables in text. Here only templates do, and only their own, so these get a warning.
const (
	nginxNames = `(?:http|sent_http|arg|cookie|upstream|ssl|proxy|remote|server|request|realip|geoip|time|jwt)_\w+|` +
		`host|hostname|uri|document_uri|args|is_args|query_string|scheme|https|request|status|msec|binary_remote_addr|(?:body_)?bytes_sent|content_(?:type|length)`
	haproxyOrEnvoy = `%\[[a-z][^\]]*\]|%(?:[A-Z]+_[A-Z_]+|[A-Z_]{3,}\([^)]*\)|DURATION|PROTOCOL|HOSTNAME)(?::\d+)?%`
)

var (
	// knownVariable is for text in which `$` is common, such as a body.
	knownVariable = regexp.MustCompile(`\$(?:` + nginxNames + `)\b|\$\{(?:` + nginxNames + `)\}|` + haproxyOrEnvoy)
	// anyVariable is for paths and headers.
	anyVariable = regexp.MustCompile(`\$(?:\d|[A-Za-z_]\w*|\{\w+\})|` + haproxyOrEnvoy)
	// notText matches the fields with expressions, code or secrets.
	notText = regexp.MustCompile(`regex|pattern|^except$|lua|secret|password|jwks|^meta$|^source$`)
	// templateText matches the fields that are templates, and templateSyntax what is not literal in them.
	templateText   = regexp.MustCompile(`(_template|replace\.with|redirect\.url|login_url|external\.headers|error_pages\.redirect)$`)
	templateSyntax = regexp.MustCompile(`\$\$|\$\{[^}]*\}`)
	// strictText matches the fields that are searched for anyVariable.
	strictText = regexp.MustCompile(`^(rewrite|redirect|request\.headers|response\.headers|balance)\.`)
)

// VariableWarnings describes the variables of other proxies in the text of a route or policy.
func VariableWarnings(m proto.Message) (all []string) {
	eachText(m.ProtoReflect(), "", func(field, text string) {
		search := knownVariable
		if strictText.MatchString(field) {
			search = anyVariable
		}
		if templateText.MatchString(field) {
			text = templateSyntax.ReplaceAllString(text, " ")
		}
		if found := search.FindString(text); found != "" {
			warning := fmt.Sprintf("%s contains `%s`, which is used literally: %s", field, found, insteadOf(field, found))
			if !slices.Contains(all, warning) {
				all = append(all, warning)
			}
		}
	})
	return all
}

// insteadOf says what to write in place of a variable.
func insteadOf(field, variable string) string {
	name := strings.Trim(variable, "${}")
	group := name[0] >= '0' && name[0] <= '9'
	switch {
	case templateText.MatchString(field):
		return "a template has its variables in braces, such as ${host} or ${client_ip}; write `$$` for a dollar sign"
	case strings.HasSuffix(field, ".substitution") && group:
		return "write `\\" + name + "` for that group"
	case strings.HasSuffix(field, ".substitution"):
		return "refer to the groups of " + strings.TrimSuffix(field, "substitution") + "regex by number, such as `\\1`; the query is preserved"
	case strings.HasPrefix(field, "rewrite."):
		return "to reuse part of the path, use rewrite.regex with `\\1` in rewrite.substitution; the query is preserved"
	case strings.HasPrefix(field, "redirect."):
		return "use redirect.url with a template, such as https://${host}${uri}, or redirect.regex with `\\1` in redirect.substitution"
	case strings.HasPrefix(field, "access_log."):
		return "write a field in braces, such as {client} or {header:x-user}"
	case strings.HasPrefix(field, "balance."):
		return "specify the name of the header or cookie, or `source: true` for the client's address"
	case strings.HasSuffix(field, ".headers.set") || strings.HasSuffix(field, ".headers.add"):
		return "use " + field + "_template with a variable such as ${client_ip} or ${host}"
	}
	return "this field does not support variables"
}

// eachText visits the strings of a message, including the keys of maps, in the order of its fields.
func eachText(m protoreflect.Message, within string, visit func(field, text string)) {
	fields := m.Descriptor().Fields()
	for n := range fields.Len() {
		f := fields.Get(n)
		if !m.Has(f) || notText.MatchString(string(f.Name())) {
			continue
		}
		name := within + string(f.Name())
		for _, value := range valuesOf(f, m.Get(f)) {
			switch value := value.Interface().(type) {
			case string:
				visit(name, value)
			case protoreflect.Message:
				eachText(value, name+".", visit)
			}
		}
	}
}

// valuesOf returns a single value, the elements of a list, or the sorted keys and values of a map.
func valuesOf(f protoreflect.FieldDescriptor, v protoreflect.Value) (all []protoreflect.Value) {
	switch {
	case f.IsList():
		for n := range v.List().Len() {
			all = append(all, v.List().Get(n))
		}
	case f.IsMap():
		v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			all = append(all, key.Value(), value)
			return true
		})
		slices.SortFunc(all, func(a, b protoreflect.Value) int { return strings.Compare(a.String(), b.String()) })
	default:
		all = append(all, v)
	}
	return all
}

// laterHeader is a header that Envoy writes or consumes after a transform has changed it.
type laterHeader struct {
	names     []string
	removable bool // only `set` and `add` are affected
	effect    string
}

var (
	laterRequestHeaders = []laterHeader{
		{[]string{"x-envoy-expected-rq-timeout-ms"}, false, "Envoy overwrites this header if the route has a timeout"},
		{[]string{"x-envoy-original-path", "x-envoy-original-host"}, false, "Envoy overwrites this header if the route has a rewrite"},
		{[]string{"traceparent", "tracestate"}, false, "Envoy overwrites this header if the listener has tracing"},
		{[]string{
			"x-envoy-retry-on", "x-envoy-retry-grpc-on", "x-envoy-max-retries", "x-envoy-upstream-rq-timeout-ms", "x-envoy-upstream-rq-per-try-timeout-ms",
			"x-envoy-hedge-on-per-try-timeout", "x-envoy-upstream-alt-stat-name",
		}, true, "Envoy consumes this header, and the service does not receive it; use a resilience policy"},
	}
	laterResponseHeaders = []laterHeader{
		{[]string{"alt-svc"}, false, "a listener with `http3` overwrites this header"},
	}
)

// overwrittenHeaders describes the header changes of a transform that Envoy undoes.
func overwrittenHeaders(t *pb.Transform) []string {
	response, later := t.GetResponse().GetHeaders(), laterResponseHeaders
	if len(t.GetCors().GetOrigins()) > 0 {
		later = append(slices.Clip(later), laterHeader{[]string{"access-control-allow-origin"}, false, "`cors` overwrites this header for its origins"})
	}
	if kind := t.GetTarget().GetKind(); kind == pb.TargetKind_TARGET_KIND_SERVICE || kind == pb.TargetKind_TARGET_KIND_ROUTE {
		later = append([]laterHeader{{[]string{"server"}, false, "an edge proxy or gateway overwrites this header with `supercluster`, " +
			"unless a transform for the gateway, namespace or tenant also changes it"}}, later...)
	}
	all := append(changesOf("request", t.GetRequest().GetHeaders(), laterRequestHeaders), changesOf("response", response, later)...)
	if !slices.Contains(policy.WrittenHeaders(response), "date") && slices.Contains(response.GetRemove(), "date") {
		all = append(all, "response.headers removes date, but Envoy adds this header to every response that lacks it")
	}
	return all
}

func changesOf(message string, h *pb.HeaderChange, later []laterHeader) (all []string) {
	written := policy.WrittenHeaders(h)
	for _, l := range later {
		for _, name := range l.names {
			if slices.Contains(written, name) || !l.removable && slices.Contains(h.GetRemove(), name) {
				all = append(all, fmt.Sprintf("%s.headers changes %s, but %s", message, name, l.effect))
			}
		}
	}
	return all
}

// TextWarnings describes the text of a policy that does not do what it does in other proxies.
func TextWarnings(p proto.Message) []string {
	t, _ := p.(*pb.Transform)
	return append(VariableWarnings(p), overwrittenHeaders(t)...)
}
