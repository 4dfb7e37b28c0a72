package policy

import (
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy/pattern"
	"supercluster/registry/policy/template"
	"supercluster/registry/valid"
)

// normalRewriteHost checks the new host of a rewrite, which can have a port or be a template.
func normalRewriteHost(field string, r *pb.Rewrite) error {
	if err := oneOf(field, named{"host", r.GetHost() != ""}, named{"host_template", r.GetHostTemplate() != ""}); err != nil {
		return err
	}
	if r.GetHost() == "" {
		return checkHostTemplate(field+".host_template", r.GetHostTemplate())
	}
	name, port := r.GetHost(), ""
	if at := strings.LastIndexByte(name, ':'); at > 0 && (strings.IndexByte(name, ':') == at || name[at-1] == ']') && !strings.Contains(name, "/") {
		if name, port = name[:at], name[at:]; !isPort(port[1:]) {
			return fault.Field(field+".host", "%s is not a valid port", valid.Quote(port[1:])).WithHint("use 1 to 65535")
		}
	}
	if name = valid.CanonicalHost(name); strings.HasPrefix(name, "*") {
		return fault.Field(field+".host", "%s is not a valid host", valid.Quote(name))
	}
	r.Host = name + port
	return valid.Host(field+".host", name)
}

func checkHostTemplate(field, s string) error {
	if err := template.CheckRequest(field, s, valid.MaxPath); err != nil {
		return err
	}
	for _, p := range template.Read(s) {
		if strings.ContainsAny(p.Text, "/?#@ "+noPath) {
			return fault.Field(field, "%s contains a character that a host cannot contain", valid.Quote(s)).WithHint("specify a host and optionally a port, such as ${host}:8080")
		}
	}
	return nil
}

// checkRedirectURL checks a redirect that has a template for the entire location.
func checkRedirectURL(field string, r *pb.Redirect) error {
	if !proto.Equal(r, &pb.Redirect{Url: r.GetUrl(), Status: r.GetStatus()}) {
		return fault.Field(field+".url", "can be combined only with `status`").WithHint("put the other parts into the template, such as https://${host}${uri}")
	}
	return template.CheckRequest(field+".url", r.GetUrl(), maxHeaderValue)
}

// checkQuerySubstitution checks a substitution that adds query parameters. Envoy evaluates its
// expression in a format string, where the size is limited.
func checkQuerySubstitution(field, regex, substitution string) error {
	if _, size := pattern.Compact(regex); size > pattern.MaxCompact && strings.Contains(substitution, "?") {
		return fault.Field(field+".regex", "has about %d instructions, but the limit is %d if the substitution contains `?`", size, pattern.MaxCompact).
			WithHint("move the details to match.regex, and capture with a shorter expression here")
	}
	return nil
}
