package policy

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
)

// maxHTTPRules is the maximum number of HTTP rules of an intention.
const maxHTTPRules = 32

// maxIntentionBytes limits an intention, because every sidecar of its destination receives all its rules.
const maxIntentionBytes = 16 << 10

// NormalizeIntention checks an intention, and converts its methods and header names to one case.
func NormalizeIntention(m *pb.Intention) error {
	if _, err := workload.ParseSource("intention.source", m.GetSource()); err != nil {
		return err
	}
	if err := checkDestination(m.GetDestination()); err != nil {
		return err
	}
	switch _, known := pb.IntentionAction_name[int32(m.GetAction())]; {
	case m.GetAction() == pb.IntentionAction_INTENTION_ACTION_UNSPECIFIED:
		return fault.Field("intention.action", "is required").WithHint("use allow, deny or audit")
	case !known:
		return fault.Field("intention.action", "%d is not a valid action", m.GetAction()).WithHint("use allow, deny or audit")
	case len(m.GetHttp()) > maxHTTPRules:
		return fault.Field("intention.http", "has %d rules, the limit is %d", len(m.GetHttp()), maxHTTPRules)
	}
	size := 0
	for n, r := range m.GetHttp() {
		if err := normalHTTPRule(valid.Indexed("intention.http", n), r); err != nil {
			return err
		}
		size += proto.Size(r)
	}
	if size > maxIntentionBytes {
		return fault.Field("intention.http", "is %d bytes long, the limit is %d", size, maxIntentionBytes).WithHint("divide the rules among several intentions")
	}
	return cmp.Or(noUnknownFields("intention", m), checkConsul(m), valid.Text("intention.description", m.GetDescription(), 1024))
}

func noUnknownFields(field string, m proto.Message) error {
	if len(m.ProtoReflect().GetUnknown()) > 0 {
		return fault.Field(field, "has fields that this version does not know").WithHint("upgrade the servers, or remove the fields")
	}
	return nil
}

func checkDestination(name string) error {
	const field = "intention.destination"
	switch {
	case name == "":
		return fault.Field(field, "is required").WithHint("specify the service that is called")
	case strings.Contains(name, workload.Any):
		return fault.Field(field, "%s must be one service", valid.Quote(name)).
			WithHint("to deny calls to all services, write a mesh policy with default_action: deny for the namespace or the tenant")
	case strings.ContainsAny(name, "/.@"):
		return fault.Field(field, "%s must be the name of a service, without a namespace or a region", valid.Quote(name)).
			WithHint("write the intention in the namespace of its destination; it applies in every region that has the namespace")
	}
	return valid.UnreservedLabel(field, name)
}

func normalHTTPRule(field string, r *pb.HTTPRule) error {
	if proto.Size(r) == 0 {
		return fault.Field(field, "has no condition").WithHint("set prefix, path, regex, methods or headers, or remove `http` to match all requests")
	}
	match := &pb.RouteMatch{Methods: r.GetMethods(), Headers: r.GetHeaders(), HeaderPatterns: r.GetHeaderPatterns()}
	err := cmp.Or(
		noUnknownFields(field, r),
		oneOf(field, named{"prefix", r.GetPrefix() != ""}, named{"path", r.GetPath() != ""}, named{"regex", r.GetRegex() != ""}),
		checkRulePath(field+".prefix", r.GetPrefix()), checkRulePath(field+".path", r.GetPath()), checkRuleRegex(field+".regex", r.GetRegex()),
		checkRuleHeaders(field+".headers", r.GetHeaders()), checkRuleHeaders(field+".header_patterns", r.GetHeaderPatterns()),
		normalMethods(field, match), normalValues(field, match),
	)
	if err != nil {
		return err
	}
	if slices.Contains(match.GetMethods(), "*") {
		return fault.Field(field+".methods", "cannot contain `*`").WithHint("remove `methods` to match all methods")
	}
	r.Methods, r.Headers, r.HeaderPatterns = match.GetMethods(), match.GetHeaders(), match.GetHeaderPatterns()
	return nil
}

var (
	ambiguousPart = regexp.MustCompile(`(?i)//|;|%(?:25)*(?:2f|5c|3b)`)
	needlessCode  = regexp.MustCompile(`(?i)%(?:25)*(?:2[de]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e)`)
)

// checkRulePath rejects a path that no request has after normalization, or that services read in
// different ways.
func checkRulePath(field, path string) error {
	if path == "" {
		return nil
	}
	if err := CheckPrefix(field, path); err != nil {
		return err
	}
	if _, err := url.PathUnescape(path); err != nil {
		return fault.Field(field, "%s contains a `%%` that is not followed by two hexadecimal digits", valid.Quote(path)).WithHint("encode a percent sign as %%25")
	}
	if part := ambiguousPart.FindString(path); part != "" {
		return fault.Field(field, "%s contains %q, which services interpret in different ways", valid.Quote(path), part).
			WithHint("use a prefix that ends before it; a deny covers such spellings of its path, and an allow never does")
	}
	if code := needlessCode.FindString(path); code != "" {
		return fault.Field(field, "%s contains %q, which is decoded before paths are compared", valid.Quote(path), code).WithHint("write the character itself")
	}
	if strings.HasSuffix(path, "*") {
		return fault.Field(field, "%s ends in `*`, but is matched literally", valid.Quote(path)).WithHint("use a prefix to match whole segments, or regex to match a pattern")
	}
	return nil
}

// checkRuleRegex rejects an expression that cannot match a path from its beginning.
func checkRuleRegex(field, expression string) error {
	if err := valid.Regexp(field, expression); err != nil || expression == "" {
		return err
	}
	parsed, err := regexp.Compile(strings.TrimPrefix(expression, "^"))
	if err != nil {
		return fault.Field(field, "%s repeats `^`", valid.Quote(expression))
	}
	switch start, _ := parsed.LiteralPrefix(); {
	case start != "" && start[0] != '/':
		return fault.Field(field, "%s never matches, because a path starts with `/`", valid.Quote(expression)).WithHint("the expression must match the whole path; start it with `/` or `.*`")
	case strings.Contains(start, "?"):
		return fault.Field(field, "%s never matches, because the query string is not part of the path", valid.Quote(expression))
	case strings.ContainsFunc(start, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fault.Field(field, "%s never matches, because spaces and non-ASCII characters are percent-encoded in a path", valid.Quote(expression))
	}
	return nil
}

// checkRuleHeaders rejects the headers that a sidecar or a gRPC server cannot compare.
func checkRuleHeaders(field string, headers map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		switch at, lower := field+"."+name, strings.ToLower(name); {
		case lower == "host" || lower == ":authority":
			return fault.Field(at, "cannot be matched").WithHint("a caller can reach a service by any host name; match a path or another header")
		case lower == ":path":
			return fault.Field(at, "cannot be matched as a header").WithHint("use prefix, path or regex")
		case lower == "x-forwarded-client-cert":
			return fault.Field(at, "cannot be matched").WithHint("select the caller with `source`")
		case strings.HasPrefix(lower, "grpc-"):
			return fault.Field(at, "cannot be matched, because gRPC reserves the prefix grpc-")
		case strings.TrimSpace(headers[name]) != headers[name]:
			return fault.Field(at, "never matches, because spaces around the value of a header are removed")
		}
	}
	return nil
}
