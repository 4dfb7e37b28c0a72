package policy

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestNormalizeIntention_ExplainsMistakes(t *testing.T) {
	check := func(source, destination string, rule *pb.HTTPRule, want string) {
		t.Helper()
		m := &pb.Intention{Source: source, Destination: destination, Action: pb.IntentionAction_INTENTION_ACTION_DENY}
		if rule != nil {
			m.Http = []*pb.HTTPRule{rule}
		}
		got := ""
		if e, ok := fault.As(NormalizeIntention(m)); ok {
			got = e.Message + " " + e.Hint
		}
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%v: got %q, want %q", m, got, want)
		}
	}
	for source, want := range map[string]string{
		"*": "", "*@dc2": "", "prod/*": "", "acme/prod/*@dc2": "", "gateway:edge": "",
		"": "is required", "web.prod": "use prod/web", "web-*": "not the whole name", "*/web": "not the whole name", "*/*": "not the whole name",
		"web@*": "omit @REGION", "gateway:*": "not the whole name", "web,api": "one source", "web@": "must have the form", "a/b/c/d": "must have the form",
		"Web": `use "web"`, "spiffe://d/tenant/a/ns/b/service/c": "use a/b/c",
	} {
		check(source, "db", nil, want)
	}
	check("web", "*", nil, "default_action: deny")
	check("web", "prod/db", nil, "namespace of its destination")
	for path, want := range map[string]string{
		"/a/@me": "", "/a%20b": "", "admin": "must start with", "/a/../b": "segment", "/a//b": "different ways", "/a%2Fb": "different ways",
		"/a;b": "different ways", "/%61": "the character itself", "/50%": "hexadecimal", "/a?b": "`?`", "/a/*": "pattern", "/a*": "literally",
	} {
		check("web", "db", &pb.HTTPRule{Prefix: path}, want)
		check("web", "db", &pb.HTTPRule{Path: path}, want)
	}
	check("web", "db", &pb.HTTPRule{}, "no condition")
	check("web", "db", &pb.HTTPRule{Prefix: "/a", Path: "/b"}, "cannot be combined")
	check("web", "db", &pb.HTTPRule{Regex: "^admin"}, "never matches")
	check("web", "db", &pb.HTTPRule{Regex: "/("}, "not a valid regular expression")
	check("web", "db", &pb.HTTPRule{Methods: []string{"*"}}, "remove `methods`")
	check("web", "db", &pb.HTTPRule{Headers: map[string]string{"Host": "db"}}, "any host name")
	check("web", "db", &pb.HTTPRule{HeaderPatterns: map[string]string{"grpc-timeout": ".*"}}, "gRPC reserves")
}
