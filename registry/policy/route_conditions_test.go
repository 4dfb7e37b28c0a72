package policy

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

// checkText normalizes a message in text format. want is a part of the error, or empty for a valid
// message, which a second pass must leave unchanged.
func checkText[M proto.Message](t *testing.T, m M, text, want string, normalize func(M) error) M {
	t.Helper()
	testgrpc.FromText(t, m, text)
	err := normalize(m)
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q", text, err, want)
	}
	if again := proto.CloneOf(m); err == nil && (normalize(again) != nil || !proto.Equal(again, m)) {
		t.Errorf("%s: %v becomes %v", text, m, again)
	}
	return m
}

func TestNormalizeRoute_ConditionsAndTargets(t *testing.T) {
	for text, want := range map[string]string{
		`priority: -5 listeners: ["b", "a", "b"]`:        "",
		`priority: 1000001`:                              "must be between",
		`listeners: ["A b"]`:                             "listeners[0]",
		`prefix: "/" match {starts_with: "/a/."}`:        "",
		`prefix: "/a" match {starts_with: "/b"}`:         "cannot be combined",
		`match {starts_with: "/../a"}`:                   "proxies resolve",
		`match {starts_with: "a"}`:                       "must start with",
		`match {host_pattern: "(?!a)"}`:                  "RE2",
		`match {clients: ["10.0.0.0/8", "::1"]}`:         "",
		`match {except {clients: ["fe80::1%eth0"]}}`:     "not a valid IP address",
		`match {except {paths: [""]}}`:                   "is empty",
		`match {except {methods: ["a b"]}}`:              "not a valid HTTP method",
		`rewrite {host: "[::1]:8080" drop_query: true}`:  "",
		`rewrite {host: "a:0"}`:                          "not a valid port",
		`rewrite {host: "a" host_template: "${host}"}`:   "cannot be combined",
		`rewrite {host_template: "http://${host}"}`:      "a host cannot contain",
		`rewrite {regex: "a{90}" substitution: "/?a=1"}`: "if the substitution contains",
		`redirect {url: "${uri}" status: 301}`:           "",
		`redirect {url: "/" drop_query: true}`:           "only with `status`",
		`redirect {url: "${nothing}"}`:                   "unknown variable",
		`redirect {regex: "a" path: "/"}`:                "cannot be combined",
		`redirect {regex: "a" substitution: "\\1"}`:      "refers to group 1",
		`redirect {substitution: "/a"}`:                  "requires `regex`",
		`match {except {header_patterns [{key: "a" value: "a*"}, {key: "b" value: "b?"}, {key: "c" value: "|c"}]}}`: "match an empty value",
	} {
		if !strings.Contains(text, "redirect") {
			text += ` service: "web"`
		}
		checkText(t, &pb.Route{}, text+` hosts: "a"`, want, NormalizeRoute)
	}
}

func TestNormalizeTransform_Templates(t *testing.T) {
	for text, want := range map[string]string{
		`response {headers {add_template {key: "A" value: "${upstream_address}"} skip_errors: "a"}}`: "",
		`request {headers {replace {name: "Origin" find: "a"}}}`:                                     "",
		`request {headers {set_template {key: "a" value: "${upstream_address}"}}}`:                   "no value before the response",
		`request {headers {set_template {key: "host" value: "${host}"}}}`:                            "cannot be changed",
		`request {headers {set_template {key: "A" value: "1"} set {key: "a" value: "1"}}}`:           "also listed",
		`request {headers {set {key: "a" value: "1"} skip_errors: "a"}}`:                             "only valid for responses",
		`request {headers {remove: "x-supercluster-scratch-0"}}`:                                     "reserved",
		`response {headers {skip_errors: "a"}}`:                                                      "not a header that this policy sets",
		`response {headers {replace {name: "a"}}}`:                                                   "is empty",
	} {
		checkText(t, &pb.Transform{}, text, want, NormalizeTransform)
	}
	m := checkText(t, &pb.Transform{}, `request {headers {set_template {key: "X-Real-IP" value: "${client_ip}"}}}`, "", NormalizeTransform)
	if got := m.GetRequest().GetHeaders().GetRemove(); !slices.Equal(got, []string{"x-real-ip"}) {
		t.Errorf("a region that ignores set_template removes %q", got)
	}
}
