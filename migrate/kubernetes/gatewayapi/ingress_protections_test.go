package gatewayapi

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func secretWith(metadata, key, value string) string {
	return data("Secret", metadata, key+": "+base64.StdEncoding.EncodeToString([]byte(value)))
}

var protectionObjects = secretWith("users", "auth", "ann:"+standInHash+"\nbob:hunter2\n") + secretWith("empty", "other", "x") +
	secretWith("trust", "ca.crt", pemOf("CERTIFICATE", ca.Certificate.Certificate[0])) +
	secretWith("trust, namespace: b", "ca.crt", pemOf("CERTIFICATE", ca.Certificate.Certificate[0])) +
	manifest("Service", "outside", "type: ExternalName, externalName: sso.test")

// Requests for these annotations are sent in test/engines. Here, an annotation that cannot be applied must say why and fail closed.
func TestIngress_Protections(t *testing.T) {
	const basic, https, trust = "auth-type=basic|auth-secret=", "backend-protocol=HTTPS|", "auth-tls-secret=default/trust|"
	for _, c := range []struct {
		annotations, want string
		verdict           IngressVerdict
	}{
		{basic + "users", `some users cannot log in`, IngressDiffers},
		{basic + "users", `!hunter2`, IngressDiffers},
		{basic + "b/users", `must be in the namespace of the Ingress`, IngressClosed},
		{basic + "gone", `does not exist`, IngressClosed},
		{basic + "empty", `must have 1 to 1000 users`, IngressClosed},
		{basic + "users|auth-secret-type=other", `auth-secret-type`, IngressClosed},
		{basic + "users|auth-url=http://web.default.svc/|satisfy=any", `satisfy`, IngressClosed},
		{"auth-url=https://sso.test:8443/check?a=1", `origin:"https://sso.test:8443"`, IngressUnchanged},
		{"auth-url=http://outside.default.svc", `origin:"http://outside.default.svc"`, IngressUnchanged},
		{"auth-url=http://web.b.svc.cluster.local/check", `namespace:"b"`, IngressUnchanged},
		{"auth-url=http://web.b.svc:81/check", `has no TCP port 81`, IngressClosed},
		{"auth-url=http://127.0.0.1:9/", `is a loopback address`, IngressClosed},
		{"auth-url=http://[fe80::1]/", `is link-local`, IngressClosed},
		{"auth-url=http://sso.test/$request_uri", `only variable`, IngressClosed},
		{"auth-url=http://ann@sso.test/", `only variable`, IngressClosed},
		{"auth-url=https://$host/check", `would cause another`, IngressClosed},
		{"auth-url=http://sso.test|auth-signin=https://sso.test/$unknown", `auth-signin`, IngressClosed},
		{"auth-url=http://sso.test|auth-method=FETCH", `authentication is not valid`, IngressClosed},
		{"auth-url=http://sso.test|auth-snippet=return 200;", `auth-snippet`, IngressClosed},
		{"auth-url=http://sso.test|auth-cache-key=$remote_user", `not cached`, IngressDiffers},
		{"auth-signin=https://sso.test", `auth-signin`, IngressClosed},
		{https + "proxy-ssl-verify=off", `tls:{insecure_skip_verify:true through_sidecars:true}`, IngressUnchanged},
		{https + "proxy-ssl-server-name=on|proxy-ssl-name=web.test", `sni:"web.test" insecure_skip_verify:true`, IngressUnchanged},
		{https + "proxy-ssl-verify=on|proxy-ssl-name=web.test", `names no Secret`, IngressClosed},
		{https + "proxy-ssl-verify=on|proxy-ssl-secret=trust", `proxy-ssl-name`, IngressClosed},
		{https + "proxy-ssl-protocols=TLSv1.3", `proxy-ssl-protocols`, IngressClosed},
		{"backend-protocol=FCGI", `backend-protocol`, IngressClosed},
		{trust + "auth-tls-verify-depth=1", `client_cas:{key:"a.test"`, IngressDiffers},
		{trust + "auth-tls-verify-client=on", `remove:"ssl_client_subject_dn"`, IngressUnchanged},
		{trust + "auth-tls-verify-client=off", `!client_cas`, IngressUnchanged},
		{trust + "auth-tls-verify-client=optional_no_ca", `auth-tls-verify-client`, IngressClosed},
		{trust + "auth-tls-match-cn=CN=(?!x)", `auth-tls-match-cn`, IngressClosed},
		{trust + "ssl-passthrough=true", `would bypass`, IngressClosed},
		{"auth-tls-secret=default/empty", `PEM`, IngressClosed},
		{"auth-tls-verify-client=on", `auth-tls-verify-client`, IngressClosed},
		{"configuration-snippet=include /etc/hostname;", `line 1 does more`, IngressClosed},
		{"configuration-snippet=} location /x {", `syntax error`, IngressClosed},
		{"configuration-snippet=return 200 ok;", `does more`, IngressClosed},
		{"configuration-snippet=add_header A b;\nadd_header B $geoip_city;", `add_header in line 2`, IngressClosed},
		{"configuration-snippet=allow 10.0.0.0/9; deny all;|" + office, `only one of`, IngressClosed},
		{`configuration-snippet=more_set_headers "Request-Id: $req_id";`, `key:"request-id" value:"${request_id}"`, IngressUnchanged},
		{"configuration-snippet=# nothing", `service:"web"`, IngressUnchanged},
		{"configuration-snippet=proxy_set_header Host inner;", `rewrite:{host:"inner"}`, IngressUnchanged},
		{"server-snippet=allow 10.0.0.0/9; deny all;", `clients:"10.0.0.0/9"`, IngressUnchanged},
		{"server-snippet=return 301 https://b.test$request_uri;", `b.test`, IngressUnchanged},
		{"server-snippet=if ($scheme = http) { return 403; }", `service:"web"`, IngressUnchanged},
		{"server-snippet=if ($host != a.test) { return 403; }", `except:{host_patterns:`, IngressUnchanged},
		{"server-snippet=location /x { proxy_pass http://b; }", `server-snippet`, IngressClosed},
		{"mirror-target=http://web.default.svc$request_uri", `mirror:{service:"web"`, IngressDiffers},
		{"mirror-target=http://web.b.svc$request_uri", `!mirror:`, IngressDiffers},
		{"proxy-buffering=on", `buffer_responses:true`, IngressUnchanged},
		{"custom-headers=b/headers", `custom-headers has no effect`, IngressDiffers},
	} {
		out := Translate(clusterOf(t, protectionObjects+annotated("a", withCertificate+below("/"), strings.Split(c.annotations, "|")...)))
		got := describe(t, out)
		want, absent := strings.CutPrefix(c.want, "!")
		if strings.Contains(got, want) == absent || out.Ingresses[0].Verdict != c.verdict {
			t.Errorf("%s: want %s and the verdict %d, got %v and\n%s", c.annotations, c.want, c.verdict, out.Ingresses[0], got)
		}
		if c.verdict == IngressClosed && regexp.MustCompile(`backends:|service:"web"`).MatchString(got) {
			t.Errorf("%s: a route reaches the backend:\n%s", c.annotations, got)
		}
	}
}

func TestIngress_ProtectionsOfSeveral(t *testing.T) {
	const canary = "canary=true"
	first := annotated("a", withCertificate+below("/"))
	policy := Policy{Message: &pb.Access{Deny: []*pb.AccessRule{{Methods: []string{"PUT"}}}}}
	protecting := func(kind, namespace, name string) []Policy {
		p := policyFor("p", kind, namespace, "", policy)
		p.Target = Reference{map[string]string{"Ingress": ingressGroup}[kind], kind, namespace, name}
		return []Policy{p}
	}
	for _, c := range []struct {
		name, input, verdicts, want string
		policies                    []Policy
	}{
		{"canary", first + annotated("b", below("/"), canary, "canary-weight=5"), "uu", "", nil},
		{"canary of another namespace", first + annotated("b, namespace: b", below("/"), canary), "uc", "no other Ingress", nil},
		{"canary with a protection", first + annotated("b", below("/"), canary, office), "uc", "must be the same", nil},
		{"canary with a policy", first + annotated("b", below("/"), canary), "uc", "a policy protects it", protecting("Ingress", "default", "b")},
		{"second canary", first + annotated("b", below("/"), canary) + annotated("c", below("/"), canary), "uuc", "older canary", nil},
		{
			"passthrough with a policy", annotated("a", below("/"), "ssl-passthrough=true"), "c", "!forward:",
			protecting("Ingress", "default", "a"),
		},
		{"passthrough of another namespace", first + annotated("b, namespace: b", below("/"), "ssl-passthrough=true"), "uc", "!forward:", nil},
		{
			"CA of another namespace", first + annotated("b, namespace: b", below("/b"), "auth-tls-secret=b/trust") +
				annotated("c, namespace: b", below("/c")), "ucc", "!client_cas", nil,
		},
		{"CA for a wildcard", annotated("a", withCertificate+withHost("'*.test'", below("/")), "auth-tls-secret=trust"), "c", "exact host", nil},
		{
			"CA behind a load balancer", data("ConfigMap", "lb", "trustedNetworks: 10.0.0.0/8") + manifest("IngressClass", "lb",
				"controller: test, parameters: {kind: ConfigMap, namespace: default, name: lb}") +
				strings.Replace(annotated("a", withCertificate+below("/"), "auth-tls-secret=trust"), "ours", "lb", 1),
			"u", "!x-forwarded-proto\" value", nil,
		},
		{"preflight", annotated("a", below("/"), "enable-cors=true"), "u", "status:204", nil},
		{"preflight with a policy", annotated("a", below("/"), "enable-cors=true"), "d", "!status:204", protecting("Ingress", "default", "a")},
		{"check past a policy", annotated("a", below("/"), "auth-url=http://web.b.svc"), "c", "would bypass", protecting("Service", "b", "web")},
	} {
		in := clusterOf(t, protectionObjects+c.input)
		in.Policies = c.policies
		out, verdicts := Translate(in), ""
		for _, r := range out.Ingresses {
			verdicts += string("udc"[r.Verdict])
		}
		want, absent := strings.CutPrefix(c.want, "!")
		if got := describe(t, out); verdicts != c.verdicts || strings.Contains(got, want) == absent {
			t.Errorf("%s: want %s and %s, got %s and\n%s", c.name, c.verdicts, c.want, verdicts, got)
		}
	}
}

// The pattern for the header matches exactly if the expression finds the subject, whatever the other names of the certificate are.
func TestSubjectPattern(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	join := func(parts ...string) (text string) {
		for range 1 + random.IntN(4) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}
	for range 3000 {
		expression := "CN=" + join("a", "b", ".*", "[^b]", "(a|bb)", `\w+`, ".") + []string{"", "$"}[random.IntN(2)]
		subject := "CN=" + join("a", "b", ",O=a", ",CN=b")
		header := fmt.Sprintf(`Hash=00;Subject="%s";URI="CN=%s";DNS=%s`, subject, join("a", "b"), join("a", "b"))
		want := regexp.MustCompile(expression).MatchString(subject)
		if got := regexp.MustCompile("^(?:" + subjectPattern(expression) + ")$").MatchString(header); got != want {
			t.Fatalf("%s in %s: got %t", expression, header, got)
		}
	}
}

func TestPasswordsIn(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	for range 200 {
		var file string
		var want []password
		for n := range random.IntN(6) {
			p := password{fmt.Sprint("user ", n), fmt.Sprint("$", random.Int())}
			file += []string{"", "\n", "#a:b\n", ":a\n", "a\n"}[random.IntN(5)] + p.user + ":" + p.hash +
				[]string{"\n", "\r\n", ":note\n", "\n" + p.user + ":later\n"}[random.IntN(4)]
			want = append(want, p)
		}
		if got := passwordsIn(file); !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: got %v", file, got)
		}
	}
}
