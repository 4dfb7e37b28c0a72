package policy

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// requireVerdict parses a message and validates it. An empty want means that it is valid.
func requireVerdict[M proto.Message](t *testing.T, m M, text, want string, normalize func(M) error) {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	if err := normalize(m); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%.100s: got %v, want %q", text, err, want)
	}
}

func TestNormalizeRoute_Files(t *testing.T) {
	for text, want := range map[string]string{
		`files {root: "/w"} service: "web" rewrite {prefix: "/a"}`: "",
		`files {}`:                                                   "not an absolute path",
		`files {root: "/w/../etc"}`:                                  "contains `..`",
		`files {root: "/w" fallback: "../x"}`:                        "contains `..`",
		`files {root: "/w" fallback: "/index.html?a"}`:               "contains `?`",
		`files {root: "/w" file: "/a/"}`:                             "is a directory",
		`files {root: "/w" file: "a" index: "b"}`:                    "cannot be combined with file",
		`files {root: "/w" suffixes: [".html", ".en.htm"]}`:          "",
		`files {root: "/w" suffixes: "html"}`:                        "not a file extension",
		`files {root: "/w" suffixes: ".d/a"}`:                        "not a file extension",
		`files {root: "/w" suffixes: ".PHP"}`:                        "source of scripts",
		`files {root: "/w" file: "a" suffixes: ".html"}`:             "cannot be combined with file",
		`files {root: "/w" index: "a/b"}`:                            "not a file name",
		`files {root: "/w" index: ".."}`:                             "contains `..`",
		`files {root: "/w" strip_prefix: "a"}`:                       "must start with `/`",
		`files {root: "/w" strip_prefix: "/a%ff"}`:                   "invalid escape",
		`files {root: "/w" default_content_type: "text"}`:            "not a valid content type",
		`files {root: "/w" content_types {key: "a.b" value: "x/y"}}`: "not a file extension",
		`files {root: "/w" fallback: "a"} service: "web"`:            "cannot be combined with service",
		`files {root: "/w"} backends {service: "web"}`:               "cannot be combined with backends",
		`files {root: "/w"} answer {status: 200}`:                    "cannot be combined with answer",
		`files {root: "/w"} rewrite {prefix: "/a"}`:                  "only valid for routes that forward",
		`files {root: "/w"} port: "web"`:                             "only valid with `service`",
	} {
		requireVerdict(t, &pb.Route{}, `hosts: "*" `+text, want, NormalizeRoute)
	}
	var r pb.Route
	requireVerdict(t, &r, `hosts: "*" files {root: "/w//x/" fallback: "a.html" content_types {key: ".JS" value: "x/y"}}`, "", NormalizeRoute)
	if want := (&pb.Files{Root: "/w/x", Fallback: "/a.html", ContentTypes: map[string]string{"js": "x/y"}}); !proto.Equal(r.GetFiles(), want) {
		t.Errorf("the stored form is %v", r.GetFiles())
	}
}

func TestNormalizeTransform_Content(t *testing.T) {
	for text, want := range map[string]string{
		`max_body_size: 0`: "",
		`cache {}`:         "",
		`target {name: "web"} cache {ttl {seconds: 5}}`:                          "",
		`cache {ttl {seconds: 5}}`:                                               "cache.enabled",
		`cache {enabled: true ttl {nanos: 1000}}`:                                "cache.ttl",
		`cache {enabled: true statuses: 206}`:                                    "cannot be cached",
		`cache {enabled: true bypass_headers: "a b"}`:                            "not a valid header name",
		`error_pages {body: "a"}`:                                                "must have 1 to 64 entries",
		`error_pages {statuses: 302 body: "a"}`:                                  "not an error status",
		`error_pages {statuses: 404}`:                                            "has no replacement",
		`error_pages {statuses: 404 body: "a" file: "/a"}`:                       "cannot be combined with body",
		`error_pages {statuses: 404 file: "404.html"}`:                           "not an absolute path",
		`error_pages {statuses: 404 body: "a" status: 204}`:                      "not a status of a response with a page",
		`error_pages {statuses: 404 redirect: "/" status: 200}`:                  "not a redirect status",
		`error_pages {statuses: 404 redirect: "/${nothing}"}`:                    "nothing",
		`error_pages {statuses: 404 body: "<p>\r\n\t100%</p>\n"}`:                "",
		`error_pages {statuses: 404 body: "` + strings.Repeat("a", 16385) + `"}`: "error_pages[0].body",
	} {
		requireVerdict(t, &pb.Transform{}, text, want, NormalizeTransform)
	}
}
