package gatewayapi

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/routing/explain"
)

// annotated returns an Ingress. Annotations are NAME=VALUE without their prefix. The name decides the age.
func annotated(name, spec string, annotations ...string) string {
	var entries []string
	for _, a := range annotations {
		key, value, _ := strings.Cut(a, "=")
		entries = append(entries, fmt.Sprintf("nginx.ingress.kubernetes.io/%s: %q", key, value))
	}
	metadata := fmt.Sprintf("%s, creationTimestamp: '2020-01-01T00:00:%dZ', annotations: {%s}",
		name, name[0]-'a'+10, strings.Join(entries, ", "))
	return ingressOf(metadata, strings.ReplaceAll(spec, "name: main", "number: 80"))
}

func below(path string) string { return paths("Prefix", path) }

func starting(path string) string { return paths("ImplementationSpecific", path) }

const (
	withCertificate = "tls: [{hosts: [a.test], secretName: site}], "
	defaultWeb      = "defaultBackend: {service: {name: web, port: {number: 80}}}"
	office          = "allowlist-source-range=10.0.0.0/8"
)

// respond returns what the proxies do with "URL [CLIENT]": a status, a status and a location, or the Ingress and the target
// that its backend receives. The kinds of the policies that can reject the request follow.
func respond(t *testing.T, out *Output, request string) string {
	t.Helper()
	scope := explain.Scope{View: registry.Empty("dc1"), Namespace: registry.NamespaceOf("default", "system")}
	var routes []*pb.Route
	from, guards := map[string]string{}, map[string]string{}
	for _, d := range out.Gateways[0].Documents {
		scope.Gateway = cmp.Or(d.GetGateway(), scope.Gateway)
		if r := proto.CloneOf(d.GetRoute()); r != nil {
			r.WholeSegments = r.GetPrefix() != "" // the region sets it
			routes, from[r.GetName()] = append(routes, r), d.From.Name
		}
		guards[d.GetAccess().GetTarget().GetName()] += " access"
		guards[d.GetLimit().GetTarget().GetName()] += " limit"
	}
	slices.SortFunc(routes, func(a, b *pb.Route) int { return cmp.Compare(a.GetName(), b.GetName()) })
	scope.Routes = slices.Values(routes)
	url, client, _ := strings.Cut(request, " ")
	url, secure := strings.CutPrefix(url, "https://")
	host, path, _ := strings.Cut(url, "/")
	q := ir.Request{Host: cmp.Or(host, "a.test"), Method: "GET", Path: "/" + path, Client: netip.MustParseAddr(cmp.Or(client, "192.0.2.1"))}
	q.Listener = scope.Gateway.GetListeners()[0].GetName()
	if secure {
		q.Listener = scope.Gateway.GetListeners()[1].GetName()
	}
	d := scope.Decide(q)
	if d.Rejection != nil {
		return "400"
	}
	if len(d.Matches) == 0 {
		return "404"
	}
	switch r := d.Matches[0].Rule; {
	case r.GetAnswer() != nil:
		return fmt.Sprint(r.GetAnswer().GetStatus())
	case r.GetRedirect() != nil:
		return fmt.Sprint(r.GetRedirect().GetStatus(), " ", d.Result)
	default:
		return from[r.GetName()] + " " + cmp.Or(d.Result, q.Path) + guards[r.GetName()]
	}
}

type answers = map[string]string

// verdicts has a letter for each Ingress, the oldest first: unchanged, differs or closed.
var ingressCases = []struct {
	name, input, verdicts string
	want                  answers
}{
	{
		"types of paths", annotated("a", starting("/app")) + annotated("b", below("/app")) + annotated("c",
			paths("Exact", "/app/x")), "uuu",
		answers{"/apple": "a /apple", "/app": "b /app", "/app/y": "b /app/y", "/app/x": "c /app/x", "/App": "404"},
	},
	{
		"client certificates", annotated("a", withCertificate+below("/api")) + annotated("b", below("/b"), "auth-tls-secret=default/ca") +
			annotated("c", withHost("c.test", below("/"))) + annotated("d, namespace: b", below("/d")) + annotated("e",
			withHost("", below("/"))), "ccucu",
		answers{
			"https:///api": "403", "https:///b": "403", "https:///d": "403", "https:///other": "403", "c.test/": "c /", "x.test/": "e /",
		},
	},
	{
		"client certificates in another namespace", annotated("a", below("/")) +
			annotated("b, namespace: b", below("/b"), "auth-tls-secret=b/ca") +
			annotated("c, namespace: b", below("/c")), "ucc", answers{"/": "a /", "/b": "403", "/c": "403"},
	},
	{"server snippet", annotated("a", below("/a"), "server-snippet=internal;") + annotated("b", below("/b")), "cc", answers{"/b": "403"}},
	{"no passthrough", annotated("a", below("/"), "ssl-passthrough=false"), "u", answers{"/": "a /"}},
	{
		"expressions for the whole host", annotated("a", below("/"), "use-regex=true") + annotated("b", below("/admin"), office) +
			annotated("c", paths("Exact", "/x")) + annotated("d", withHost("d.test", below("/d"))), "uuuu",
		answers{"/Admin": "b /Admin access", "/administer": "b /administer access", "/X/y": "c /X/y", "/y": "a /y", "d.test/D": "404"},
	},
	{
		"order of expressions", annotated("a", starting("/a.c"), "use-regex=true") + annotated("b", starting("/ab.")) +
			annotated("c", below("/c")) + annotated("d", paths("Exact", "/c")), "uuuu",
		answers{"/abc": "b /abc", "/axc": "a /axc", "/c": "d /c", "/c/x": "c /c/x"},
	},
	{
		"expressions in another namespace", annotated("a", below("/a")) +
			annotated("b, namespace: b", starting("/b/(.*)"), "rewrite-target=/$1") +
			annotated("c, namespace: b", below("/b/inner"), office), "udu",
		answers{"/a": "a /a", "/A": "404", "/b/x": "b /x", "/b/Inner": "c /b/Inner access"},
	},
	{
		"expressions in both namespaces", annotated("a", below("/a"), "use-regex=true") +
			annotated("b, namespace: b", starting("/b/(.*)"), "rewrite-target=/$1"), "uu", answers{"/B/x": "b /x"},
	},
	{
		"slashes", annotated("a", below("/")) + annotated("b", below("/admin"), "auth-type=basic") +
			annotated("c", below("/inner"), office), "ucu",
		answers{
			"//admin": "403", "/admin%2Fx": "403", "/x/..%2Fadmin": "403", "//inner": "c //inner access",
			"/api/queues/%2F/q": "a /api/queues/%2F/q",
		},
	},
	{
		"parameters and backslashes", annotated("a", below("/")) + annotated("b", below("/in/admin"), office) +
			annotated("c", paths("Exact", "/x"), "auth-type=digest") + annotated("d", below("/public/files")), "uucu",
		answers{
			"/in/admin;x": "400", "/in;x/admin/y": "400", "/;/in/admin": "400", "/in%5Cadmin": "400", "/public/files/..%5C..%5Cin": "400",
			"/x;y": "400", "/in/admin/y;z": "b /in/admin/y;z access", "/;jsessionid=1": "a /;jsessionid=1", "/in;x": "a /in;x",
			"/in/administer;x": "a /in/administer;x", "/x/y;z": "a /x/y;z", "/in/..x": "a /in/..x",
		},
	},
	{
		"parameters and expressions", annotated("a", below("/"), "use-regex=true") + annotated("b", starting("/u/[0-9]+/keys"), office), "uu",
		answers{"/u/1;x/keys": "400", "/u/1/keys;x": "b /u/1/keys;x access", "/u/1": "a /u/1"},
	},
	{
		"final slashes", annotated("a", starting("/")) + annotated("b", starting("/b/")) + annotated("c", starting("/c/")) +
			annotated("d", paths("Exact", "/c")), "uuuu", answers{"/b?q": "301 http://a.test/b/?q", "/b/": "b /b/", "/c": "d /c", "/": "a /"},
	},
	{"target that equals a prefix", annotated("a", below("/app"), "rewrite-target=/app"), "u", answers{
		"/app/x": "a /app", "/Apple": "a /Apple",
	}},
	{"target that starts with a group", annotated("a", starting("/api(/.*)"), "rewrite-target=$1"), "u", answers{"/api/x?q": "a /x?q"}},
	{"target with the path", annotated("a", below("/"), "rewrite-target=/site$uri"), "u", answers{"/x?q": "a /site/x?q"}},
	{"target that equals the path", annotated("a", below("/"), "rewrite-target=/") + annotated("b", below("/b")), "uu", answers{
		"/static/app.js": "a /static/app.js", "/B": "a /B",
	}},
	{"target without groups", annotated("a", below("/app"), "rewrite-target=/"), "u", answers{"/App/x?q=1": "a /?q=1"}},
	{"target with a query", annotated("a", starting("/(.*)"), "use-regex=true", "rewrite-target=/public/$1?site=a"), "u", answers{
		"/private": "a /public/private?site=a", "/x?q=1": "a /public/x?site=a&q=1",
	}},
	{"target that drops the query", annotated("a", starting("/(.*)"), "rewrite-target=/p/$1?"), "u", answers{"/x?q=1": "a /p/x"}},
	{"target with a missing group", annotated("a", starting("/(a)"), "rewrite-target=/$1$2"), "u", answers{"/ab": "a /a"}},
	{"target with a variable", annotated("a", starting("/(.*)"), "rewrite-target=/$host/$1"), "c", answers{"/private": "403"}},
	{"target that is a URL", annotated("a", starting("/old/(.*)"), "rewrite-target=https://b.test/$1"), "u", answers{
		"/old/x?q": "302 https://b.test/x?q",
	}},
	{
		"paths of a wider host", annotated("a", below("/a")) + annotated("b", withHost("'*.test'", below("/b"))) + annotated("c",
			withHost("", below("/"))),
		"uuu",
		answers{"/b": "404", "b.test/b": "b /b", "b.test/c": "404", "x.b.test/b": "c /b"},
	},
	{
		"default backends", annotated("a", withCertificate+below("/a")) + annotated("b", defaultWeb, "rewrite-target=/x") +
			annotated("c", defaultWeb+", "+withHost("c.test", below("/c"))), "udu",
		answers{"https:///y": "b /y", "/y": "308 https://a.test/y", "x.test/y": "b /y", "c.test/y": "c /y"},
	},
	{
		"app-root", annotated("a", below("/")) + annotated("b", below("/b"), "app-root=/b"), "uu",
		answers{"/": "302 http://a.test/b", "/x": "a /x"},
	},
	{
		"conflicting app-root", annotated("a", below("/a"), "app-root=/a") + annotated("b", below("/b"), "app-root=/b") +
			annotated("c, namespace: b", below("/c"), "app-root=/a"), "udu", answers{"/": "302 http://a.test/a", "/b": "b /b", "/c": "c /c"},
	},
	{
		"app-root in another namespace", annotated("a", below("/")) + annotated("b, namespace: b", below("/b"), "app-root=/b"), "ud",
		answers{"/": "a /", "/b": "b /b"},
	},
	{
		"redirects",
		annotated("a", "rules: [{host: a.test}]", "permanent-redirect=https://b.test$request_uri", "permanent-redirect-code=308") +
			annotated("b", below("/b"), "permanent-redirect=https://p.test", "temporal-redirect=https://t.test") +
			annotated("c", below("/c"), "permanent-redirect=https://$geo"), "uuc",
		answers{"/x?q": "308 https://b.test/x?q", "/b": "302 https://t.test", "/c": "403"},
	},
	{
		"www", annotated("a", below("/"), "from-to-www-redirect=true") + annotated("b",
			withHost("www.b.test", below("/")), "from-to-www-redirect=true"),
		"uu",
		answers{"www.a.test/x?q": "308 http://a.test/x?q", "b.test/": "308 http://www.b.test/"},
	},
	{
		"aliases", annotated("a", below("/"), "server-alias=x.test, c.test") + annotated("b", below("/b"), office) +
			annotated("c", withHost("c.test", below("/c"))), "uuu", answers{"x.test/": "a /", "x.test/b": "b /b access", "c.test/": "404"},
	},
	{
		"limits", annotated("a", below("/"), "limit-rps=5", "limit-connections=2", "limit-whitelist=10.1.0.0/16", office), "d",
		answers{"/": "a / access limit limit", "/ 10.1.2.3": "a / access"},
	},
	{
		"invalid limit", annotated("a", below("/a"), "limit-rps=many") + annotated("b", below("/b"), "limit-rate=10"), "cc",
		answers{"/a": "403", "/b": "403"},
	},
	{"two lists of networks", annotated("a", below("/"), office, "whitelist-source-range=0.0.0.0/0"), "c", answers{"/": "403"}},
	{"unknown annotation", annotated("a", below("/"), "custom-http-errors=404"), "d", answers{"/": "a /"}},
}

func TestIngress_Requests(t *testing.T) {
	for _, c := range ingressCases {
		t.Run(c.name, func(t *testing.T) {
			in := clusterOf(t, c.input)
			out := Translate(in)
			whole, verdicts := describe(t, out), ""
			for request, want := range c.want {
				if got := respond(t, out, request); got != want {
					t.Errorf("%s: got %q, want %q", request, got, want)
				}
			}
			for _, r := range out.Ingresses {
				verdicts += string("udc"[r.Verdict])
				hasEvent := slices.ContainsFunc(out.Warnings, func(w Warning) bool { return w.Object == r.Ingress })
				if changed := r.Verdict != IngressUnchanged; changed != hasEvent || changed != (len(r.Reasons) > 0) {
					t.Errorf("the report %v does not agree with the events %v", r, out.Warnings)
				}
			}
			if verdicts != c.verdicts {
				t.Errorf("got the verdicts %s, want %s: %v", verdicts, c.verdicts, out.Warnings)
			}
			slices.Reverse(in.Objects)
			if again := describe(t, Translate(in)); again != whole {
				t.Errorf("the reverse order gives\n%s\ninstead of\n%s", again, whole)
			}
		})
	}
}

// The matcher does not run policies, so these cases compare their settings.
func TestIngress_Policies(t *testing.T) {
	for _, c := range []struct {
		annotations, want string
		verdict           IngressVerdict
	}{
		{"", `key:"x-forwarded-for" value:"${client_ip}"`, IngressUnchanged},
		{"", `key:"x-real-ip" value:"${client_ip}"`, IngressUnchanged},
		{"", `key:"x-forwarded-host" value:"${authority}"`, IngressUnchanged},
		{"", `remove:"x_real-ip"`, IngressUnchanged},
		{"", `remove:"x_forwarded_proto"`, IngressUnchanged},
		{"", `!drop_underscore_headers`, IngressUnchanged},
		{office, `literal_paths:true`, IngressUnchanged},
		{"rewrite-target=/x x-forwarded-prefix=/app", `key:"x-forwarded-prefix" value:"/app"`, IngressUnchanged},
		{"proxy-read-timeout=600 proxy-send-timeout=30", `timeouts:{idle:{seconds:600}}`, IngressUnchanged},
		{"proxy-send-timeout=30", `timeouts:{idle:{seconds:60}}`, IngressUnchanged},
		{"proxy-read-timeout=604800", `timeouts:{idle:{}}`, IngressUnchanged},
		{"proxy-read-timeout=10m", `!timeouts`, IngressDiffers},
		{"enable-cors=true", `headers:{set:{key:"access-control-allow-origin" value:"*"}}`, IngressUnchanged},
		{"enable-cors=true", `!credentials:true`, IngressUnchanged},
		{"enable-cors=true cors-allow-origin=https://b.test cors-max-age=60", `credentials:true max_age:{seconds:60}`, IngressUnchanged},
		{"enable-cors=true cors-allow-origin=https://*.b.test", `origins:"https://*.b.test"`, IngressDiffers},
		{"enable-cors=true cors-allow-origin=b", `!cors:`, IngressDiffers},
		{"cors-allow-origin=https://b.test", `!cors:`, IngressUnchanged},
		{"affinity=cookie upstream-hash-by=$host", `hash:{cookie:"INGRESSCOOKIE" ttl:{}}`, IngressUnchanged},
		{
			"affinity=cookie session-cookie-name=s session-cookie-expires=9 session-cookie-max-age=7", `cookie:"s" ttl:{seconds:7}`,
			IngressUnchanged,
		},
		{"affinity=cookie affinity-mode=persistent", `ttl:{} persistent:true}`, IngressUnchanged},
		{"affinity-mode=persistent session-cookie-secure=true", `!set-cookie`, IngressUnchanged},
		{"affinity=cookie session-cookie-path=/a;Domain=b", `!set-cookie`, IngressDiffers},
		{"affinity=cookie session-cookie-path=/${host}", `!set-cookie`, IngressDiffers},
		{"affinity=cookie session-cookie-samesite=always", `!set-cookie`, IngressDiffers},
		{"proxy-connect-timeout=2", `!timeouts`, IngressUnchanged},
		{"proxy-connect-timeout=10", `timeout:{seconds:10}`, IngressUnchanged},
		{"proxy-connect-timeout=10s", `!timeout:`, IngressDiffers},
		{"upstream-hash-by=$binary_remote_addr", `hash:{source:true}`, IngressUnchanged},
		{"upstream-hash-by=$request_uri", `hash:{header:":path"}`, IngressUnchanged},
		{"upstream-hash-by=${http_x_user}", `hash:{header:"x-user"}`, IngressUnchanged},
		{"upstream-hash-by=$host$uri", `!hash:`, IngressDiffers},
		{"limit-rps=2", `rates:{requests:2 per:{seconds:1} burst:11 key:"client"} status:503`, IngressUnchanged},
		{"limit-rpm=10 limit-burst-multiplier=1", `rates:{requests:10 per:{seconds:60} burst:11 `, IngressUnchanged},
		{"limit-connections=3", `connections:{max:3 key:"client" status:503}`, IngressDiffers},
		{"proxy-next-upstream=http_503 proxy-next-upstream-tries=2", `retry:{attempts:1 on:RETRY_ON_UNAVAILABLE}`, IngressUnchanged},
		{"proxy-next-upstream=off", `retry:{attempts:0}`, IngressUnchanged},
		{"proxy-next-upstream=http_404", `retry:{attempts:2}`, IngressDiffers},
		{"proxy-request-buffering=on proxy-body-size=8m", `max_body_size:8388608 forward_body:BODY_FORWARDING_SPOOL`, IngressUnchanged},
		{"proxy-request-buffering=on proxy-body-size=0", `!forward_body`, IngressDiffers},
		{"proxy-request-buffering=off proxy-buffering=off proxy-buffer-size=16k", `!forward_body`, IngressUnchanged},
	} {
		out := Translate(clusterOf(t, annotated("a", below("/"), strings.Fields(c.annotations)...)))
		got := describe(t, out)
		want, absent := strings.CutPrefix(c.want, "!")
		if strings.Contains(got, want) == absent || out.Ingresses[0].Verdict != c.verdict {
			t.Errorf("%s: want %s and the verdict %d, got %v and\n%s", c.annotations, c.want, c.verdict, out.Ingresses[0], got)
		}
	}
}

func TestIngress_GroupsThatStartWithASlash(t *testing.T) {
	for expression, want := range map[string]bool{
		"/api(/.*)": true, "/api(/a|/b)x": true, "/api(.*)": false, "/api(/|$)(.*)": false, "/api(/.*)?": false, "/a|/b(/.*)": false,
	} {
		if got := startsWithSlash(expression, 1); got != want {
			t.Errorf("%s: got %t", expression, got)
		}
	}
}
