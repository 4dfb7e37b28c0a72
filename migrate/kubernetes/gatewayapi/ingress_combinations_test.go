package gatewayapi

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
)

// checkTranslation compares the verdicts, the answers, and texts that the description has or, after `!`, lacks.
func checkTranslation(t *testing.T, in *Cluster, verdicts string, want answers, texts ...string) {
	t.Helper()
	out, got := Translate(in), ""
	for _, r := range out.Ingresses {
		got += string("udc"[r.Verdict])
	}
	if got != verdicts {
		t.Errorf("got the verdicts %s, want %s: %v", got, verdicts, out.Warnings)
	}
	for request, answer := range want {
		if got := respond(t, out, request); got != answer {
			t.Errorf("%s: got %q, want %q", request, got, answer)
		}
	}
	whole := describe(t, out)
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(whole, text) == absent {
			t.Errorf("%s: want present=%t in\n%s", text, !absent, whole)
		}
	}
}

func withTLSFor(listed, secret, host string) string {
	return fmt.Sprintf("tls: [{hosts: ['%s'], secretName: '%s'}], ", listed, secret) + withHost("'"+host+"'", below("/"))
}

func TestIngress_Combinations(t *testing.T) {
	const snippet, check = "configuration-snippet=", "auth-url=http://web.default.svc/"
	const basic, users, either = "auth-type=basic", "auth-secret=one", "satisfy=any"
	objects := protectionObjects + secretWith("one", "auth", "ann:"+standInHash) + secret("wild", ca.Issue(testca.Names("*.x.test"))) +
		secret("wild, namespace: b", ca.Issue(testca.Names("*.y.test"))) + secret("own, namespace: b", ca.Issue(testca.Names("b.x.test"))) +
		secret("stage, namespace: b", ca.Issue(testca.Names("b.x.test", "a.x.test")))
	root, wild := below("/"), withTLSFor("a.x.test", "wild", "a.x.test")
	many := "allowlist-source-range="
	for n := range 70 {
		many += fmt.Sprintf("10.0.%d.0/24,", n)
	}
	plainY := annotated("a", withHost("a.y.test", root))
	oldPrefix := func(s string) string { return strings.Replace(s, "nginx.ingress.", "ingress.", 1) }
	for _, c := range []struct {
		name, input, verdicts string
		want                  answers
		texts                 string
	}{
		{
			"identity of an allowed client", annotated("a", root, check, "auth-response-headers=Remote-User", either, office), "u",
			answers{"/ 10.0.0.1": "a / access"},
			`remove:"remote-user" remove:"remote_user"`,
		},
		{
			"identity in a challenge", annotated("a", below(acmeChallenge), check, "auth-response-headers=Remote-User"), "u", nil,
			`remove:"remote-user"`,
		},
		{
			"identity of a checked client", annotated("a", root, check, "auth-response-headers=Remote-User"), "u", nil,
			`remove:"remote_user"|!remove:"remote-user"`,
		},
		{
			"spellings", annotated("a", root, snippet+`proxy_set_header X-User a; proxy_set_header X-Tenant "";`), "u", nil,
			`remove:"x_user"|remove:"x_tenant"`,
		},
		{"spellings in a check", annotated("a", root, check, "auth-snippet=proxy_set_header X-Role a;"), "u", nil, `key:"x_role" value:""`},
		{"too many spellings", annotated("a", root, snippet+"proxy_set_header "+strings.Repeat("a-", 40)+"a b;"), "d", nil, "underscores"},
		{"old prefix", oldPrefix(annotated("a", below("/app"), "rewrite-target=/")), "d", answers{"/app/x": "a /"}, "ignores this prefix"},
		{"both prefixes", oldPrefix(annotated("a", root, "use-regex=true", "use-regex=true")), "u", nil, ""},
		{
			"certificate for another's host", annotated("a", wild) + annotated("b, namespace: b", withTLSFor("b.x.test", "stage", "b.x.test")),
			"uu",
			answers{"b.x.test/": "308 https://b.x.test/"},
			`" hosts:"b.x.test"} normalize|certificate:"wild|!CertificateConflict`,
		},
		{
			"certificate for a shared host", annotated("a", wild) + annotated("b, namespace: b", withTLSFor("a.x.test", "stage", "a.x.test")),
			"ud", nil, `!certificate:"stage|certificate:"wild|CertificateConflict`,
		},
		{"ExternalName", annotated("a", strings.Replace(root, "web", "outside", 1)), "u", nil, `service:"outside"`},
		{
			"ExternalName on loopback", manifest("Service", "local", "type: ExternalName, externalName: 127.0.0.1") +
				annotated("a", strings.Replace(root, "web", "local", 1)), "d", answers{"/": "503"}, "",
		},
		{
			"certificate beside a wildcard", annotated("a", wild) + annotated("b, namespace: b", withTLSFor("b.x.test", "own", "b.x.test")),
			"uu", nil, `certificate:"own`,
		},
		{
			"older certificate for another's host", annotated("a, namespace: b", withTLSFor("b.x.test", "stage", "b.x.test")) +
				annotated("b", wild), "ud", nil, `certificate:"stage|prefer another`,
		},
		{
			"aliases with a certificate", annotated("a", wild, "server-alias=c.x.test,c.test"), "u",
			answers{"c.x.test/": "308 https://c.x.test/", "c.test/": "a /"},
			"",
		},
		{"unlisted host", annotated("a", withTLSFor("x.test", "wild", "c.x.test")), "u", answers{"c.x.test/": "308 https://c.x.test/"}, ""},
		{"unlisted host without a certificate", annotated("a", withTLSFor("x.test", "wild", "a.test")), "d", answers{"/": "a /"}, ""},
		{
			"wildcard of another namespace", plainY + annotated("b, namespace: b", withTLSFor("*.y.test", "wild", "b.y.test")) +
				annotated("c, namespace: b", withHost("c.y.test", root)), "uuu",
			answers{"a.y.test/": "a /", "b.y.test/": "308 https://b.y.test/", "c.y.test/": "308 https://c.y.test/"},
			"",
		},
		{
			"wildcard with a rule", plainY + annotated("b, namespace: b", withTLSFor("*.y.test", "wild", "*.y.test")), "uu",
			answers{"a.y.test/": "308 https://a.y.test/"},
			"",
		},
		{"no certificate", annotated("a", withTLSFor("a.test", "", "a.test")), "u", answers{"/": "308 https://a.test/"}, "self-signed"},
		{"forced without one", annotated("a", root, "force-ssl-redirect=true"), "u", answers{"/": "308 https://a.test/"}, "port:443"},
		{
			"missing certificate", annotated("a", withTLSFor("a.test", "", "a.test")) + annotated("b", withTLSFor("a.test", "gone", "a.test")),
			"ud",
			answers{"/": "308 https://a.test/"},
			"",
		},
		{
			"alias of an older Ingress", annotated("a", withHost("z.test", root), "server-alias=c.test") +
				annotated("b, namespace: b", root, "server-alias=c.test"), "ud", answers{"c.test/": "a /"}, "",
		},
		{"harmless values", annotated("a", root, "whitelist-source-range=", "secure-backends=false"), "u", answers{"/": "a /"}, ""},
		{"long allowlist", annotated("a", root, many), "u", nil, `clients:"10.0.0.0/24"|allow:{clients:"10.0.64.0/24"`},
		{"long allowlist or a password", annotated("a", root, many, basic, users, either), "c", answers{"/": "403"}, ""},
		{"empty allowlist", annotated("a", root, "allowlist-source-range="), "c", answers{"/": "403"}, ""},
		{"asterisk", annotated("a", root) + annotated("b", starting("/*")), "ud", answers{"/x": "a /x", "/*x": "b /*x"}, ""},
		{"protected asterisk", annotated("a", root) + annotated("b", starting("/b/*"), office), "uc", answers{"/b/x": "403"}, ""},
		{"Server header", annotated("a", root, snippet+`more_set_headers "Server: hide" "A: b";`), "d", answers{"/": "a /"}, `key:"a"`},
		{
			"redirect for one path", annotated("a", starting("/app(/|$)(.*)"), "rewrite-target=/$2", snippet+"rewrite ^(/app)$ $1/ redirect;"),
			"u",
			answers{"/app?q": "302 http://a.test/app/?q", "/app/x": "a /x", "/x": "404"},
			"",
		},
		{
			"redirect for another path", annotated("a", below("/b"), snippet+"rewrite ^/app$ /app/ permanent;"), "u",
			answers{"/app": "404", "/b": "a /b"},
			"",
		},
		{"passed password", annotated("a", root, basic, users, snippet+"proxy_set_header Authorization $http_authorization;"), "d", nil, ""},
		{
			"address or password", annotated("a", root, basic, users, either, snippet+"allow 10.0.0.0/8; deny all;"), "u", nil,
			`match:{clients:"10.0.0.0/8"}|allow:{plans:`,
		},
		{"denied address or password", annotated("a", root, basic, users, either, snippet+"deny 0.0.0.0/0;"), "d", nil, "!match:{clients"},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkTranslation(t, clusterOf(t, objects+c.input), c.verdicts, c.want, strings.Split(c.texts, "|")...)
		})
	}
}

func TestIngress_OldestKeepsItsBudget(t *testing.T) {
	var rules []string
	for i := range maxPerPort {
		rules = append(rules, strings.TrimSuffix(strings.TrimPrefix(withHost(fmt.Sprintf("a%d.test", i), below("/")), "rules: ["), "]"))
	}
	kept := map[string]string{"auth-tls-secret=trust": `key:"z.test"`, "ssl-passthrough=true": `forward:{hosts:"z.test"`}
	for annotation, want := range kept {
		input := annotated("a", withTLSFor("z.test", "site", "z.test"), annotation) +
			annotated("b, namespace: b", "rules: ["+strings.Join(rules, ", ")+"]", annotation)
		checkTranslation(t, clusterOf(t, protectionObjects+input), "uc", nil, want)
	}
}

func TestIngress_PoliciesWin(t *testing.T) {
	header := &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{"X-A": "policy"}}}
	for _, c := range []struct {
		annotation, lost string
		policy           proto.Message
	}{
		{"enable-cors=true", `key:"access-control-allow-origin" value:"*"`, &pb.Transform{Cors: &pb.Cors{Origins: []string{"https://app.test"}}}},
		{"proxy-body-size=8m", "max_body_size:8388608", &pb.Transform{MaxBodySize: proto.Uint64(1000)}},
		{"proxy-body-size=8m\nproxy-request-buffering=on", "SPOOL", &pb.Transform{MaxBodySize: proto.Uint64(0)}},
		{"affinity=cookie", "INGRESSCOOKIE", &pb.Resilience{Balance: &pb.Balance{Hash: &pb.Hash{Cookie: "x"}}}},
		{"proxy-next-upstream=off", "attempts:0", &pb.Resilience{Retry: &pb.Retry{Attempts: proto.Uint32(2)}}},
		{"proxy-read-timeout=77", "seconds:77", &pb.Resilience{Timeouts: &pb.Timeouts{Idle: seconds(5)}}},
		{"configuration-snippet=add_header X-A snippet;", `"snippet"`, &pb.Transform{Response: header}},
	} {
		for _, target := range []Reference{{ingressGroup, "Ingress", "default", "a"}, {"", "Service", "default", "web"}} {
			in := clusterOf(t, annotated("a", below("/"), strings.Split(c.annotation, "\n")...))
			in.Policies = []Policy{policyFor("p", "", "default", "", Policy{Message: c.policy})}
			in.Policies[0].Target = target
			checkTranslation(t, in, "d", answers{"/": "a /"}, "!"+c.lost, "AnnotationOverridden")
			in.Policies[0].Target.Name = "other"
			checkTranslation(t, in, "u", nil, c.lost)
			in.Policies[0].Target, in.Policies[0].ForNamespace = Reference{}, true
			checkTranslation(t, in, "d", nil, "!"+c.lost)
		}
	}
}
