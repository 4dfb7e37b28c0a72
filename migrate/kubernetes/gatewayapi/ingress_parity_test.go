package gatewayapi

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"supercluster/xds/routing"
)

func TestIngress_AsInIngressNginx(t *testing.T) {
	const snippet, https, sticky = "configuration-snippet=", "backend-protocol=HTTPS", "affinity=cookie"
	root, open := below("/"), annotated("a", below("/"))
	verified := []string{https, "proxy-ssl-secret=trust", "proxy-ssl-verify=on", "proxy-ssl-name=web.test"}
	classes := func(field, annotation string) string {
		return manifest("Ingress", "a, annotations: {kubernetes.io/ingress.class: "+annotation+"}", "ingressClassName: "+field+", "+defaultWeb)
	}
	for _, c := range []struct {
		name, input, verdicts string
		want                  answers
		texts                 string
	}{
		{
			"response headers without hyphens", annotated("a", root, "auth-url=http://web.default.svc/", "auth-response-headers=UserID, UserRole"),
			"u",
			answers{"/": "a / access"},
			`take:"UserID"`,
		},
		{"our class in the field", classes("ours", "other"), "u", answers{"/": "a /"}, ""},
		{"another class in the field", classes("other", "ours"), "", nil, "!route:"},
		{"any origin", annotated("a", root, "enable-cors=true", "cors-expose-headers=X-A"), "u", nil, `value:"X-A"|!cors:`},
		{"inherited verification", annotated("a", below("/a"), https) + annotated("b", root, verified...), "uu", nil, "!insecure_skip_verify"},
		{
			"verification of a plain Ingress", annotated("a", root, verified[1:]...) + annotated("b", below("/b"), https), "uu", nil,
			`sni:"web.test"|!insecure_skip_verify`,
		},
		{
			"inherited certificate", annotated("a", root, "proxy-ssl-secret=site") + annotated("b", below("/b"), https, "proxy-ssl-secret=trust"),
			"uu", nil, "backend_certificates:",
		},
		{
			"inherited fault", annotated("a", root, https, "proxy-ssl-secret=gone") + annotated("b", below("/b"), https), "cc",
			answers{"/b": "403"},
			"",
		},
		{
			"verification of another namespace", annotated("a", root, verified...) + annotated("b, namespace: b", below("/b"), https), "uc",
			answers{"/": "a /", "/b": "403"},
			"",
		},
		{
			"verification of a newer namespace", annotated("a", root, https) + annotated("b, namespace: b", below("/b"), verified...), "du",
			answers{"/": "a /"},
			"",
		},
		{
			"verification of another host", annotated("a", root, verified...) + annotated("b", withHost("b.test", root), https), "uu", nil,
			"insecure_skip_verify",
		},
		{"passthrough", annotated("a", root, "ssl-passthrough=true"), "u", answers{"/": "a /"}, "tls:{insecure_skip_verify:true"},
		{"passthrough with HTTP", annotated("a", root, "ssl-passthrough=true", "backend-protocol=HTTP"), "u", nil, "!insecure_skip_verify"},
		{
			"cookie paths", annotated("a", below("/one"), sticky) + annotated("b", below("/two"), sticky, "session-cookie-max-age=9"), "uu", nil,
			`\"; Path=/one;|\"; Max-Age=9; Path=/two;`,
		},
		{
			"cookie paths of expressions", annotated("a", starting("/one(/|$)(.*)"), sticky, "use-regex=true") +
				annotated("b", starting("/two/v[12]"), sticky), "uu", nil, `Path=/one;|Path=/two;`,
		},
		{
			"encoded punctuation", open + annotated("b", below("/@admin"), office) + annotated("c", paths("Exact", "/a:b"), office) +
				annotated("d", starting("/x+y"), office) + annotated("e", below("/v1/$meta"), office), "uuuuu",
			answers{
				"/%40admin/x": "b /%40admin/x access", "/%40admin;x": "400", "/%40admins": "a /%40admins", "/a%3ab": "c /a%3ab access",
				"/x%2Byz": "d /x%2Byz access", "/v1/%24meta": "e /v1/%24meta access",
			},
			"",
		},
		{
			"encoded punctuation in expressions", open + annotated("b", starting("/[@:]a$"), office, "use-regex=true") +
				annotated("c", starting("/@c/(.*)"), "rewrite-target=/$1"), "uuu",
			answers{"/%40a": "b /%40a access", "/:a%0a": "b /:a%0a access", "/%40c/x": "c /x"},
			"",
		},
		{
			"spaces and escapes", annotated("a", starting("/my files")) + annotated("b", paths("Exact", "/a b")) +
				annotated("c", below("/caf%C3%A9")),
			"uuu",
			answers{"/my%20files/x": "a /my%20files/x", "/a%20b": "b /a%20b", "/caf%c3%a9": "c /caf%c3%a9"},
			"",
		},
		{
			"final line feed", annotated("a", root, "server-snippet=location ~ ^/.*/s/prometheus$ {return 403;} location ~ ^/b$ {return 403;}"), "u",
			answers{"/a/s/prometheus": "403", "/a/s/prometheus%0a": "403", "/b%0a": "403", "/b%0A": "403", "/b%0ax": "a /b%0ax"},
			"",
		},
		{
			"encoded location", annotated("a", root, "server-snippet=location /@x {return 403;} location = /a:b {return 403;}"), "u",
			answers{"/%40x": "403", "/a%3Ab": "403"},
			"",
		},
		{"variable of the template", annotated("a", root, snippet+"set $pass_access_scheme https;"), "d", answers{"/": "a /"}, ""},
		{"variable for the backend", annotated("a", root, snippet+"set $proxy_upstream_name other;"), "c", answers{"/": "403"}, ""},
		{
			"forwarded scheme", annotated("a", root, snippet+`if ($http_x_forwarded_proto = "http") { return 301 https://$host$request_uri; }`),
			"d", nil, `key:"x-forwarded-proto" value:"http"|status:301|service:"web"`,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkTranslation(t, clusterOf(t, protectionObjects+c.input), c.verdicts, c.want, strings.Split(c.texts, "|")...)
		})
	}
}

func TestIngress_AnyOriginWithPolicy(t *testing.T) {
	in := clusterOf(t, annotated("a", below("/"), "enable-cors=true"))
	in.Policies = []Policy{policyFor("p", "", "default", "", Policy{Message: forwardingHeaders()})}
	in.Policies[0].Target = Reference{ingressGroup, "Ingress", "default", "a"}
	checkTranslation(t, in, "d", nil, `cors:{origins:"*"`, `remove:"access-control-allow-credentials"`)
}

func TestIngress_UnreadyCanary(t *testing.T) {
	next := strings.Replace(below("/"), "name: web", "name: next", 1)
	in := clusterOf(t, manifest("Service", "next", "ports: [{port: 80}]")+annotated("a", below("/"))+
		annotated("b", next, "canary=true", "canary-weight=25", "canary-by-header=x-canary"))
	in.Unready = func(Reference) bool { return false }
	checkTranslation(t, in, "uu", nil, `service:"next"`, "weight:25")
	in.Unready = func(r Reference) bool { return r.Name == "next" }
	checkTranslation(t, in, "uu", answers{"/": "a /"}, `!service:"next"`)
}

func TestAnyEncodingOf(t *testing.T) {
	const alphabet = "ab/.-@:$+,;=&!'()*[] ?|"
	random := rand.New(rand.NewPCG(9, 10))
	for range 500 {
		path, sent := "/", "/"
		for range 1 + random.IntN(6) {
			c := alphabet[random.IntN(len(alphabet))]
			spelling := string(c)
			if c != '/' && !routing.Unreserved(c) {
				spelling = fmt.Sprintf([]string{"%c", "%%%02x", "%%%02X"}[random.IntN(3)], c)
			}
			path, sent = path+string(c), sent+spelling
		}
		if re := regexp.MustCompile("^(?:" + anyEncodingOf(path) + ")$"); !re.MatchString(sent) || re.MatchString(sent+"a") {
			t.Fatalf("%s for %q: wrong result for %q", re, path, sent)
		}
	}
}
