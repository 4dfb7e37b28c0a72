package gatewayapi

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/testca"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// manifest returns an object in the namespace `default`, unless its metadata says otherwise.
func manifest(kind, metadata, spec string) string {
	version := map[string]string{"Service": "v1", "Namespace": "v1", "Ingress": ingressGroup + "/v1", "IngressClass": ingressGroup + "/v1"}[kind]
	if version == "" {
		version = apiGroup + "/v1"
	}
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {name: %s}, spec: {%s}}\n", version, kind, metadata, spec)
}

func data(kind, metadata, entries string) string {
	return fmt.Sprintf("---\n{apiVersion: v1, kind: %s, metadata: {name: %s}, data: {%s}}\n", kind, metadata, entries)
}

var ca = testca.New()

func pemOf(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func secret(metadata string, c tls.Certificate) string {
	key, _ := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	return data("Secret", metadata, "tls.crt: "+encode(pemOf("CERTIFICATE", c.Certificate[0]))+", tls.key: "+encode(pemOf("PRIVATE KEY", key)))
}

func edge(listeners string, more ...string) string {
	return manifest("Gateway", "edge", "gatewayClassName: ours, listeners: ["+listeners+"], "+strings.Join(more, ", "))
}

func routeOf(kind, metadata, rules string, more ...string) string {
	return manifest(kind, metadata, "parentRefs: [{name: edge, namespace: default}], rules: ["+rules+"], "+strings.Join(more, ", "))
}

func ingressOf(metadata, spec string) string {
	return manifest("Ingress", metadata, "ingressClassName: ours, "+spec)
}

func paths(kind, path string) string {
	return "rules: [{host: a.test, http: {paths: [{pathType: " + kind + ", path: '" + path + "', backend: {service: {name: web, port: {name: main}}}}]}}]"
}

func withHost(host, rules string) string { return strings.Replace(rules, "a.test", host, 1) }

func expression(path string) string {
	return "{matches: [{path: {type: RegularExpression, value: '" + path + "'}}], " + web + "}"
}

func invalidRoutes(n int) (all string) {
	for i := range n {
		all += routeOf("HTTPRoute", fmt.Sprint("a", i), expression("("), "hostnames: [a.test]")
	}
	return all
}

func prefix(path string) string { return "{matches: [{path: {value: " + path + "}}], " + web + "}" }

func allowing(issuers string) string {
	return edge(open, "infrastructure: {parametersRef: {group: '', kind: ConfigMap, name: p}}") + data("ConfigMap", "p", "foreignIssuers: '"+issuers+"'")
}

func rewrite(prefix, with string) string {
	return "{matches: [{path: {value: " + prefix + "}}], filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: " + with + "}}}], " + web + "}"
}

const (
	web    = "backendRefs: [{name: web, port: 80}]"
	toWeb  = "{" + web + "}"
	open   = "{name: h, protocol: HTTP, port: 80, allowedRoutes: {namespaces: {from: All}}}"
	older  = ", creationTimestamp: '2020-01-01T00:00:00Z'"
	secure = "{name: s, protocol: HTTPS, port: 443, hostname: a.test, tls: {certificateRefs: [{name: site}]}}"
)

var (
	common = manifest("GatewayClass", "ours", "controllerName: test") + manifest("IngressClass", "ours", "controller: test") +
		manifest("Service", "web", "ports: [{name: main, port: 80}, {name: dns, port: 53, protocol: UDP}, {name: s, port: 443, appProtocol: https}]") +
		manifest("Service", "web, namespace: b", "ports: [{port: 80}]") + secret("site", ca.Issue(testca.Names("a.test"))) +
		data("ConfigMap", "ca", fmt.Sprintf("ca.crt: %q", pemOf("CERTIFICATE", ca.Certificate.Certificate[0])))
	plain     = edge(open)
	withTLS   = "targetRefs: [{group: '', kind: Service, name: web}], validation: {hostname: web.test, caCertificateRefs: [{group: '', kind: ConfigMap, name: %s}]}"
	longLabel = strings.Repeat("a", 64) + ".test"
	allowSets = "allowedListeners: {namespaces: {from: All}}"
	localOnly = &pb.Access{Allow: []*pb.AccessRule{{Clients: []string{"10.0.0.0/8"}}}}

	fetchesKeys = &pb.Access{Jwt: &pb.Jwt{Issuer: "https://id.test", Keys: &pb.KeyService{Url: "https://id.test/keys"}}}
)

func policyFor(name, kind, namespace, section string, p Policy) Policy {
	p.Reference, p.Target, p.Section = Reference{"supercluster.io", "Policy", namespace, name}, Reference{apiGroup, kind, namespace, "a"}, section
	if kind == "Gateway" {
		p.Target.Name = "edge"
	}
	return p
}

func clusterOf(t testing.TB, text string) *Cluster {
	t.Helper()
	core := map[Reference]map[string]any{}
	c := &Cluster{
		Controller: "test", Tenant: "default", Suffix: "dc1", Namespace: "system",
		Get:     func(r Reference) map[string]any { return core[r] },
		Backend: func(b Backend) (string, string) { return b.Name, fmt.Sprint("p", b.Port) },
	}
	for _, document := range strings.Split(common+text, "---\n")[1:] {
		var o map[string]any
		if err := yaml.Unmarshal([]byte(document), &o); err != nil {
			t.Fatal(err, document)
		}
		if metadata, ok := o["metadata"].(map[string]any); ok && metadata["namespace"] == nil {
			metadata["namespace"] = "default"
		}
		if r := objectOf(o).Reference; r.Group == "" {
			core[r] = o
		} else {
			c.Objects = append(c.Objects, o)
		}
	}
	return c
}

var (
	hashes = regexp.MustCompile(`-[0-9a-f]{16}`)
	spaces = regexp.MustCompile(`\s+`)
)

// describe returns a line for each document, condition and warning, and checks that the documents are valid.
func describe(t *testing.T, out *Output) string {
	t.Helper()
	var lines []string
	for _, g := range out.Gateways {
		lines = append(lines, fmt.Sprint("proxies ", g.Namespace, "/", g.Name, " ", g.Ports, " ", g.Parameters.Engine, " frozen=", g.Frozen))
		for _, d := range g.Documents {
			m := d.ProtoReflect()
			if err := conversion.Check(m.Get(m.WhichOneof(m.Descriptor().Oneofs().Get(0))).Message().Interface()); err != nil {
				t.Errorf("%v is not valid: %v", d.Resource, err)
			}
			lines = append(lines, spaces.ReplaceAllString(prototext.MarshalOptions{}.Format(d.Resource), " "))
		}
	}
	add := func(subject string, conditions []Condition) {
		for _, c := range conditions {
			lines = append(lines, fmt.Sprint(subject, " ", c.Type, "=", c.True, " ", c.Reason, " ", c.Message))
		}
	}
	for _, r := range slices.SortedFunc(maps.Keys(out.Statuses), func(a, b Reference) int { return strings.Compare(a.String(), b.String()) }) {
		s := out.Statuses[r]
		add(r.Kind+" "+r.Name, s.Conditions)
		for _, p := range s.Parents {
			add(r.Kind+" "+r.Name, p.Conditions)
		}
		for _, l := range s.Listeners {
			add(fmt.Sprint("listener ", l.Name, " routes=", l.AttachedRoutes), l.Conditions)
		}
	}
	for _, w := range out.Warnings {
		lines = append(lines, "warning "+w.Reason+" "+w.Message)
	}
	var backends []string
	for _, b := range out.Backends {
		backends = append(backends, fmt.Sprintf("{%s %s %d %v}", b.Namespace, b.Name, b.Port, b.UDP))
	}
	return strings.Join(append(lines, fmt.Sprint("backends ", backends)), "\n")
}

// Each of want is an expression that must match a line, or after `!` must match none.
var clusterCases = []struct {
	name, input string
	policies    []Policy
	rejected    map[Reference]string
	want        []string
}{
	{name: "route", input: plain + routeOf("HTTPRoute", "a", toWeb), want: []string{
		`proxies default/edge-dc1 \[{80 false}\] builtin`, `gateway:.*explicit_routes:true`, `route:.*service:"web" namespace:"default" port:"p80".*protocol:"http"`,
		`HTTPRoute a Accepted=true`, `listener h routes=1 Accepted=true`, `backends \[{default web 80 false}\]`,
	}},
	{name: "another controller", input: manifest("Gateway", "edge", "gatewayClassName: theirs, listeners: ["+open+"]") + routeOf("HTTPRoute", "a", toWeb), want: []string{
		`!proxies`, `!HTTPRoute`, `!Gateway edge`, `backends \[\]`,
	}},
	{name: "missing backend beside another", input: plain + routeOf("HTTPRoute", "a", "{backendRefs: [{name: web, port: 80}, {name: gone, port: 80, weight: 3}]}"), want: []string{
		`backends:{weight:3 status:500}`, `Accepted=true`, `HTTPRoute a ResolvedRefs=false BackendNotFound`,
	}},
	{name: "no grant", input: plain + routeOf("HTTPRoute", "a", "{backendRefs: [{name: web, namespace: b, port: 80}]}"), want: []string{
		`answer:{status:500}`, `RefNotPermitted`, `backends \[\]`,
	}},
	{name: "registry service", input: plain + routeOf("HTTPRoute", "a", "{backendRefs: [{group: supercluster.io, kind: Service, name: billing.api}]}"), want: []string{
		`service:"billing" namespace:"default" port:"api"`, `HTTPRoute a ResolvedRefs=true`, `backends \[\]`,
	}},
	{name: "registry service without a grant", input: plain + routeOf("HTTPRoute", "a", "{backendRefs: [{group: supercluster.io, kind: Service, namespace: b, name: db}]}"), want: []string{
		`RefNotPermitted`, `!"db"`,
	}},
	{name: "unsupported filter", input: plain + routeOf("HTTPRoute", "a", "{matches: [{path: {value: /admin}}], filters: [{type: ExtensionRef}], "+web+"}, "+toWeb), want: []string{
		`prefix:"/admin".*answer:{status:500}`, `service:"web"`, `PartiallyInvalid=true UnsupportedValue Dropped Rule.*spec.rules\[0\].filters\[0\].type`, `!403`,
	}},
	{name: "field of another version", input: plain + routeOf("HTTPRoute", "a", toWeb, "authentication: required"), want: []string{
		`answer:{status:500}`, `!service:"web"`, `HTTPRoute a Accepted=false UnsupportedValue .*spec.authentication`,
	}},
	{name: "TLS without a policy", input: plain + routeOf("HTTPRoute", "a", "{backendRefs: [{name: web, port: 443}]}"), want: []string{`status:500`, `UnsupportedProtocol`}},
	{name: "backend TLS", input: plain + routeOf("HTTPRoute", "a", toWeb) + manifest("BackendTLSPolicy", "new", fmt.Sprintf(withTLS, "ca")) +
		manifest("BackendTLSPolicy", "old"+older, fmt.Sprintf(withTLS, "ca")), want: []string{
		`sni:"web.test" through_sidecars:true`, `BackendTLSPolicy old Accepted=true`, `BackendTLSPolicy new Accepted=false Conflicted`,
	}},
	{name: "backend TLS on an HTTP port", input: plain +
		manifest("Namespace", "default, namespace: '', labels: {supercluster.io/inject: enabled}", "") +
		manifest("Service", "webs", "ports: [{name: http, port: 80}]") + strings.ReplaceAll(
		routeOf("HTTPRoute", "a", toWeb)+manifest("BackendTLSPolicy", "p", fmt.Sprintf(withTLS, "ca")), "name: web", "name: webs",
	), want: []string{`sni:"webs.test"`, `!through_sidecars`, `SidecarConflict Port 80`}},
	{name: "backend TLS without CA", input: plain + routeOf("HTTPRoute", "a", toWeb) + manifest("BackendTLSPolicy", "p", fmt.Sprintf(withTLS, "gone")), want: []string{
		`status:500`, `!service:"web"`, `Accepted=false NoValidCACertificate`,
	}},
	{name: "missing Secret", input: edge("{name: s, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: gone}]}}") + routeOf("HTTPRoute", "a", toWeb), want: []string{
		`proxies .*{443 false}`, `!gateway:`, `listener s routes=1 ResolvedRefs=false InvalidCertificateRef`, `Gateway edge Programmed=false`,
	}},
	{name: "rejected Secret", input: edge(open + ", " + secure), rejected: map[Reference]string{{"", "Secret", "default", "site"}: "it has expired"}, want: []string{
		`!certificate:`, `InvalidCertificateRef .*it has expired`, `Gateway edge Accepted=true ListenersNotValid`,
	}},
	{name: "conflict in one Gateway", input: edge(open + ", {name: t, protocol: TCP, port: 80}, {name: u, protocol: UDP, port: 80}"), want: []string{
		`listener h .*Conflicted=true ProtocolConflict`, `listener t .*Conflicted=true`, `listener u .*Conflicted=false`,
	}},
	{name: "listener isolation", input: edge(open+", {name: own, protocol: HTTP, port: 80, hostname: a.test}") + routeOf("HTTPRoute", "a, namespace: b", toWeb, "hostnames: [a.test, b.test]"), want: []string{
		`hosts:"a.test" answer:{status:404}`, `name:"a" hosts:"b.test" backends`,
	}},
	{name: "certificate for another's host", input: edge(secure, allowSets) + secret("own, namespace: b", ca.Issue(testca.Names("b.test", "x.test"))) + secret("wide, namespace: c", ca.Issue(testca.Names("c.test", "x.test", "b.test"))) +
		manifest("ListenerSet", "one, namespace: b", "parentRef: {name: edge, namespace: default}, listeners: [{name: b, protocol: HTTPS, port: 443, hostname: '*.test', tls: {certificateRefs: [{name: own}]}}]") +
		secret("thief, namespace: d", ca.Issue(testca.Names("d.test", "new.test"))) +
		manifest("ListenerSet", "two, namespace: c", "parentRef: {name: edge, namespace: default}, listeners: [{name: c, protocol: HTTPS, port: 443, hostname: c.test, tls: {certificateRefs: [{name: wide}]}}]") +
		manifest("ListenerSet", "three, namespace: d", "parentRef: {name: edge, namespace: default}, listeners: [{name: d, protocol: HTTPS, port: 443, hostname: d.test, tls: {certificateRefs: [{name: thief}]}}]"), want: []string{
		`ListenerSet one Accepted=true`, `ListenerSet two Accepted=true`, `listener d .*InvalidCertificateRef .*new.test`, `!name:"thief"`, `separate_hosts:"c.test"`,
	}},
	{name: "oldest TCPRoute", input: edge("{name: t, protocol: TCP, port: 9, allowedRoutes: {namespaces: {from: All}}}") + routeOf("TCPRoute", "a", toWeb) + routeOf("TCPRoute", "z, namespace: b"+older, toWeb), want: []string{
		`forward:{backends:{service:"web" namespace:"b"[^{]*}}}`, `listener t routes=2`,
	}},
	{name: "TLS listeners", input: edge("{name: p, protocol: TLS, port: 443, hostname: '*.test', tls: {mode: Passthrough}}, {name: s, protocol: TLS, port: 443, hostname: a.test, tls: {certificateRefs: [{name: site}]}}") +
		manifest("TLSRoute", "a", "parentRefs: [{name: edge, sectionName: p}], hostnames: ['*.test'], rules: ["+toWeb+"]"), want: []string{
		`LISTENER_PROTOCOL_TLS`, `hosts:"\*.test" backends:{service:"web"[^}]*} passthrough:true`, `hosts:"a.test" backends:{status:500}}`,
	}},
	{name: "parameters", input: edge(open, "infrastructure: {parametersRef: {group: '', kind: ConfigMap, name: p}}") + data("ConfigMap", "p", "engine: envoy"), want: []string{`envoy frozen=false`}},
	{name: "misspelt parameter", input: edge(open, "infrastructure: {parametersRef: {group: '', kind: ConfigMap, name: p}}") + data("ConfigMap", "p", "replica: '2'"), want: []string{
		`frozen=true`, `gateway:`, `Gateway edge Accepted=false InvalidParameters .*"replica"`,
	}},

	{name: "policy", input: plain + routeOf("HTTPRoute", "a", toWeb), policies: []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: localOnly})}, want: []string{
		`access:.*TARGET_KIND_ROUTE name:"a"`, `service:"web"`, `Policy p Accepted=true`,
	}},
	{
		name: "policy and filter", input: plain + routeOf("HTTPRoute", "a", "{filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: a, value: filter}]}}], "+web+"}"),
		policies: []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: &pb.Transform{Request: &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{"a": "policy", "b": "policy"}}}}})},
		want:     []string{`transform:.*key:"a" value:"filter".*key:"b" value:"policy"`},
	},
	{
		name: "invalid policy", input: plain + routeOf("HTTPRoute", "a", toWeb) + routeOf("HTTPRoute", "other", "{matches: [{path: {value: /b}}], "+web+"}"),
		policies: []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: &pb.Access{}})},
		want:     []string{`name:"a" .*answer:{status:500}`, `name:"other" .*service:"web"`, `Policy p Accepted=false Invalid`, `HTTPRoute a Accepted=false .*Policy default/p`},
	},
	{
		name: "rejected policy for a Gateway", input: edge(open+", {name: t, protocol: TCP, port: 9}") + routeOf("HTTPRoute", "a", toWeb) + routeOf("TCPRoute", "a", toWeb),
		policies: []Policy{policyFor("p", "Gateway", "default", "", Policy{Message: localOnly})}, rejected: map[Reference]string{{"supercluster.io", "Policy", "default", "p"}: "no"},
		want: []string{`!service:"web"`, `!access:`, `HTTPRoute a Accepted=false`},
	},
	{
		name: "two access policies", input: plain + routeOf("HTTPRoute", "a", "{name: x, "+web+"}"),
		policies: []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: localOnly}), policyFor("q", "HTTPRoute", "default", "x", Policy{Message: localOnly, Created: time.Unix(1, 0)})},
		want:     []string{`!service:"web"`, `Policy q Accepted=false Conflicted`},
	},
	{
		name: "misspelt section", input: plain + routeOf("HTTPRoute", "a", "{name: admin, "+web+"}"), policies: []Policy{policyFor("p", "HTTPRoute", "default", "admn", Policy{Message: localOnly})},
		want: []string{`!service:"web"`, `TargetNotFound`},
	},
	{
		name: "policy that uses the gateway's namespace", input: plain + routeOf("HTTPRoute", "a, namespace: b", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "b", "", Policy{Message: &pb.Access{
			Jwt: &pb.Jwt{Issuer: "id", Keys: &pb.KeyService{Service: "auth"}},
		}})},
		want: []string{`!service:"web"`, `!access:`, `Policy p Accepted=false Invalid service cannot`},
	},
	{
		name: "policy for a route that is not served", input: plain,
		policies: []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: localOnly})}, want: []string{`Policy p Accepted=false TargetNotFound`},
	},
	{
		name: "invalid policy for a Service", input: plain + routeOf("HTTPRoute", "a", toWeb),
		policies: []Policy{{Target: Reference{"", "Service", "default", "web"}, Message: &pb.Access{}, Invalid: "no"}}, want: []string{`!service:"web"`, `status:500`},
	},

	{name: "Ingress", input: ingressOf("a", "tls: [{hosts: [a.test], secretName: site}], "+paths("Prefix", "/app/")), want: []string{
		`proxies system/ours-ingress-dc1 \[{80 false} {443 false}\]`, `prefix:"/app" redirect:{scheme:"https" status:308}.*listeners:"http-80"`,
		`prefix:"/app" backends:{service:"web" namespace:"default" port:"p80".*listeners:"https-443"`, `!backends:.*http-80`,
	}},
	{name: "Ingress of another class", input: manifest("Ingress", "a", "ingressClassName: nginx, "+paths("Prefix", "/")), want: []string{`!proxies`}},
	{name: "rewrite", input: ingressOf("a, annotations: {nginx.ingress.kubernetes.io/rewrite-target: /$2, "+
		"nginx.ingress.kubernetes.io/http2-push-preload: 'true'}",
		paths("ImplementationSpecific", "/app(/|$)(.*)")), want: []string{
		`rewrite:{regex:.* substitution:"/\\\\2"}`, `warning UnsupportedAnnotation .*http2-push-preload`,
	}},
	{name: "source ranges", input: ingressOf("a, annotations: {nginx.ingress.kubernetes.io/whitelist-source-range: '10.0.0.0/8, 192.0.2.1'}", paths("Exact", "/")), want: []string{
		`access:.*clients:"10.0.0.0/8" clients:"192.0.2.1"`, `service:"web"`,
	}},
	{name: "invalid source ranges", input: ingressOf("a, annotations: {nginx.ingress.kubernetes.io/whitelist-source-range: office}", paths("Exact", "/")), want: []string{`status:403`, `!service:"web"`}},
	{name: "restricting annotation", input: ingressOf("admin, annotations: {nginx.ingress.kubernetes.io/auth-url: 'ldap://auth'}",
		paths("Prefix", "/admin")) + ingressOf("a", paths("Prefix", "/")), want: []string{
		`name:"admin".*prefix:"/admin" answer:{status:403}`, `name:"a" .*service:"web"`, `warning NotServed .*auth-url`,
	}},
	{name: "canary", input: ingressOf("a, annotations: {nginx.ingress.kubernetes.io/canary: 'true'}", paths("Prefix", "/")), want: []string{`!route:`, `warning NotServed`}},
	{name: "canary in capitals", input: ingressOf("a, annotations: {nginx.ingress.kubernetes.io/canary: 'True'}", paths("Prefix", "/")), want: []string{`!route:`}},
	{name: "secure backends", input: ingressOf("a, annotations: {ingress.kubernetes.io/secure-backends: 'true'}", paths("Prefix", "/")), want: []string{`!service:"web"`}},
	{name: "ACME challenge", input: ingressOf("a", "tls: [{hosts: [a.test], secretName: gone}], "+paths("Prefix", "/")) +
		ingressOf("exact", paths("Exact", acmeChallenge+"t")) + ingressOf("start", paths("ImplementationSpecific", acmeChallenge+"t_")), want: []string{
		`name:"a" .*redirect:`, `name:"exact".*service:"web".*http-80`, `name:"start".*service:"web".*http-80`, `!acme.*redirect:`,
	}},
	{name: "TLS without hosts", input: ingressOf("a", "tls: [{secretName: site}], "+paths("Prefix", "/")), want: []string{`redirect:.*http-80`, `!backends:.*http-80`}},
	{name: "TLS for a host of a wider rule", input: ingressOf("a", "tls: [{hosts: [a.test], secretName: site}], defaultBackend: {service: {name: web, port: {number: 80}}}"), want: []string{
		`hosts:"a.test" redirect:.*http-80`, `hosts:"\*" backends:.*http-80`,
	}},
	{
		name: "invalid paths of an Ingress",
		input: ingressOf("a", paths("ImplementationSpecific", "/app/?(.*) x")) + ingressOf("b", paths("Exact", "/b#c")) +
			ingressOf("c, annotations: {nginx.ingress.kubernetes.io/use-regex: 'true'}",
				withHost("c.test", paths("Prefix", "/cs?(?!x)"))),
		want: []string{
			`starts_with:"/app"} answer:{status:403}`, `starts_with:"/b"} answer:{status:403}`, `regex:"\(\?i\)/c\.\*"} answer:{status:403}`,
		},
	},
	{
		name: "invalid policy for a section of an Ingress", input: ingressOf("a", paths("Prefix", "/")),
		policies: []Policy{{Target: Reference{ingressGroup, "Ingress", "default", "a"}, Section: "x", Message: &pb.Access{}, Invalid: "no"}}, want: []string{`!service:"web"`},
	},
	{
		name: "invalid policy for a missing section", input: plain + routeOf("HTTPRoute", "a", toWeb),
		policies: []Policy{policyFor("p", "Gateway", "default", "x", Policy{Invalid: "no"})}, want: []string{`!service:"web"`},
	},
	{
		name: "firewall for a route of another namespace", input: plain + routeOf("HTTPRoute", "a, namespace: b", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "b", "", Policy{Message: &pb.Waf{Service: "waf"}})}, want: []string{`waf:`, `service:"web"`},
	},
	{
		name: "invalid policy for a misspelt rule", input: plain + routeOf("HTTPRoute", "a", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "default", "x", Policy{Invalid: "no"})}, want: []string{`!service:"web"`},
	},
	{
		name: "filter that removes a policy's header", input: plain + routeOf("HTTPRoute", "a", "{filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [a]}}], "+web+"}"),
		policies: []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: &pb.Transform{Request: &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{"a": "policy"}}}}})},
		want:     []string{`transform:.*remove:"a"`, `!value:"policy"`},
	},
	{
		name: "locked field", input: plain + routeOf("HTTPRoute", "a", "{retry: {attempts: 5}, "+web+"}"),
		policies: []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: &pb.Resilience{Retry: &pb.Retry{Attempts: new(uint32(1))}, Locked: []string{"retry"}}})},
		want:     []string{`retry:{attempts:1}`},
	},

	{name: "invalid header condition", input: plain + routeOf("HTTPRoute", "a", toWeb+", {matches: [{headers: [{name: x, type: RegularExpression, value: '(?!a)'}]}], "+web+"}"), want: []string{
		`header_patterns:{key:"x" value:"\.\*"}} answer:{status:500} priority:[1-9]`, `service:"web"`,
	}},
	{name: "unknown condition", input: plain + routeOf("HTTPRoute", "a", toWeb+", {matches: [{cookie: a}], "+web+"}"), want: []string{`answer:{status:500} priority:[1-9]`}},
	{name: "invalid expression", input: plain + routeOf("HTTPRoute", "a", expression("/.*")+", "+expression("/admin(?!x)(a|b)")), want: []string{
		`starts_with:"/admin"} answer:{status:500}.*order:"1008`, `regex:"/\.\*".*service:"web".*order:"1021`,
	}},
	{name: "expression without a literal start", input: plain + routeOf("HTTPRoute", "a", toWeb+", "+expression("*.foo.bar.com")+", "+expression("/a(?!x)|/b")), want: []string{
		`hosts:"\*" answer:{status:500} priority:[1-9]`, `!starts_with`, `PartiallyInvalid=true`,
	}},
	{
		name: "expression without a literal start beside another namespace",
		input: plain + routeOf("HTTPRoute", "a", expression("(?!x)")+", "+prefix("/own"), "hostnames: [a.test]") + routeOf("HTTPRoute", "theirs, namespace: b", prefix("/b")) +
			routeOf("HTTPRoute", "wide", prefix("/wide")) + routeOf("HTTPRoute", "elsewhere", prefix("/else"), "hostnames: [b.test]") +
			routeOf("HTTPRoute", "first", "{matches: [{path: {type: Exact, value: /first}}], "+web+"}", "hostnames: [a.test]"),
		want: []string{
			`!hosts:"[^"]*" answer`, `name:"theirs".*service:"web"`, `!prefix:"/b".*answer`, `!/else.*answer`, `!/first.*answer`, `HTTPRoute a PartiallyInvalid=true`,
			`hosts:"a.test" prefix:"/own" answer:{status:500}.*HTTPRoute 0000~"`, `hosts:"\*" prefix:"/wide" match:{host_pattern:"a\\\\.test"} answer:{status:500}`,
		},
	},
	{
		name: "expression without a literal start, with a header",
		input: plain + routeOf("HTTPRoute", "a", "{matches: [{path: {type: RegularExpression, value: '('}, headers: [{name: x, value: '1'}]}], "+web+"}, "+prefix("/own")) +
			routeOf("HTTPRoute", "theirs, namespace: b", prefix("/b")),
		want: []string{`prefix:"/own" match:{headers:{key:"x" value:"1"}} answer:{status:500}`, `!hosts:"\*" (match.*)?answer`, `prefix:"/own" backends`},
	},
	{
		name: "expression without a literal start in an Ingress",
		input: ingressOf("a, annotations: {nginx.ingress.kubernetes.io/use-regex: 'true'}", paths("Prefix", "/(?!admin)(.*)")) +
			ingressOf("own", paths("Prefix", "/own")) + ingressOf("theirs, namespace: b", strings.Replace(paths("Prefix", "/b"), "name: main", "number: 80", 1)),
		want: []string{`!name:"a" `, `/own\)\.\*"} answer:{status:403}`, `name:"theirs".*service:"web"`, `!prefix:"/b".*answer`},
	},
	{
		name: "expression without a literal start, with a method",
		input: plain + routeOf("HTTPRoute", "a", "{matches: [{path: {type: RegularExpression, value: '('}, method: POST}], "+web+"}, "+
			"{matches: [{path: {value: /get}, method: GET}], "+web+"}, "+prefix("/any")) + routeOf("HTTPRoute", "theirs, namespace: b", prefix("/b")),
		want: []string{`!/get.*answer`, `prefix:"/any" match:{methods:"POST"} answer`},
	},
	{
		name: "expression without a literal start beside a wildcard Ingress",
		input: ingressOf("a, annotations: {nginx.ingress.kubernetes.io/use-regex: 'true'}", withHost("a.shop.test", paths("Prefix", "/(?!admin)(.*)"))) +
			ingressOf("own", withHost("'*.shop.test'", paths("Prefix", "/own"))) +
			ingressOf("theirs, namespace: b", withHost("''", strings.Replace(paths("Prefix", "/b"), "name: main", "number: 80", 1))),
		want: []string{`prefix:"/own" match:{host_pattern:"a\\\\.shop\\\\.test"} answer`},
	},
	{
		name: "too many expressions without a literal start",
		input: plain + invalidRoutes(maxConfined+1) +
			routeOf("HTTPRoute", "own", prefix("/own"), "hostnames: [c.test]") + routeOf("HTTPRoute", "theirs, namespace: b", prefix("/b")),
		want: []string{`hosts:"c.test" prefix:"/own" answer:{status:500}`, `!hosts:"a.test"`, `!prefix:"/b".*answer`},
	},
	{
		name: "keys for a route of another namespace", input: plain + routeOf("HTTPRoute", "a, namespace: b", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "b", "", Policy{Message: fetchesKeys})},
		want:     []string{`!service:"web"`, `!access:`, `Policy p Accepted=false Invalid .*https://id.test/keys.*foreignIssuers`},
	},
	{
		name: "discovery for a route of another namespace", input: allowing("https://id.test/keys") + routeOf("HTTPRoute", "a, namespace: b", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "b", "", Policy{Message: &pb.Access{Jwt: &pb.Jwt{Issuer: "https://id.test"}}})},
		want:     []string{`!service:"web"`, `!access:`, `Policy p Accepted=false Invalid`},
	},
	{
		name: "keys beside an allowed issuer", input: allowing("https://id.test") + routeOf("HTTPRoute", "a, namespace: b", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "b", "", Policy{Message: fetchesKeys})}, want: []string{`!access:`},
	},
	{
		name: "allowed keys", input: allowing("https://other.test, https://id.test/keys") + routeOf("HTTPRoute", "a, namespace: b", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "b", "", Policy{Message: fetchesKeys})}, want: []string{`service:"web"`, `access:`, `Policy p Accepted=true`},
	},
	{
		name: "keys for the Gateway's namespace", input: plain + routeOf("HTTPRoute", "a", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: fetchesKeys})}, want: []string{`access:`, `Policy p Accepted=true`},
	},
	{
		name: "origin for a route of another namespace", input: plain + routeOf("HTTPRoute", "a, namespace: b", toWeb),
		policies: []Policy{policyFor("p", "HTTPRoute", "b", "", Policy{
			Message: &pb.Access{External: &pb.ExternalAuthorization{Origin: "https://sso.test", Path: "/"}},
		})},
		want: []string{`!service:"web"`, `!access:`, `Policy p Accepted=false Invalid .*external.origin`},
	},
	{name: "invalid issuer in the parameters", input: allowing("id.test"), want: []string{`Gateway edge Accepted=false InvalidParameters`}},
	{name: "host name that no request has", input: edge(open+", {name: p, protocol: TLS, port: 443, tls: {mode: Passthrough}}") +
		routeOf("HTTPRoute", "a", toWeb, "hostnames: [a.test, "+longLabel+"]") + routeOf("TLSRoute", "a", toWeb, "hostnames: [a.test, "+longLabel+"]"), want: []string{
		`route:.*hosts:"a.test" backends`, `forward:{hosts:"a.test" backends:{service`, `warning UnsupportedValue spec.hostnames\[1\]`,
	}},
	{name: "large weights", input: plain + routeOf("HTTPRoute", "a", "{backendRefs: [{name: web, port: 80, weight: 1000000}, {name: x, port: 1, weight: 1000000}, {name: z, port: 1, weight: 1000000}]}"), want: []string{
		`service:"web".*weight:500000.*weight:1000000 status:500`,
	}},
	{name: "header that a rule removes and a backend adds", input: plain + routeOf("HTTPRoute", "a", "{filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [user]}}], "+
		"backendRefs: [{name: web, port: 80, filters: [{type: RequestHeaderModifier, requestHeaderModifier: {add: [{name: user, value: a}]}}]}]}"), want: []string{`request_headers:{[^}]*remove:"user"|request_headers:{add:{[^}]*} remove:"user"`}},
	{name: "backend TLS for a port that does not exist", input: plain + routeOf("HTTPRoute", "a", toWeb) +
		manifest("BackendTLSPolicy", "p", strings.Replace(fmt.Sprintf(withTLS, "ca"), "name: web", "name: web, sectionName: '80'", 1)), want: []string{
		`!service:"web"`, `BackendTLSPolicy p Accepted=false TargetNotFound`,
	}},
	{name: "backend TLS for a port before the Service's", input: plain + routeOf("HTTPRoute", "a", toWeb) + manifest("BackendTLSPolicy", "all"+older, fmt.Sprintf(withTLS, "gone")) +
		manifest("BackendTLSPolicy", "p", strings.Replace(fmt.Sprintf(withTLS, "ca"), "name: web", "name: web, sectionName: main", 1)), want: []string{`sni:"web.test"`}},
	{name: "backend TLS for a registry service", input: plain + routeOf("HTTPRoute", "a", "{backendRefs: [{group: supercluster.io, kind: Service, name: web.api}]}") +
		manifest("BackendTLSPolicy", "p", strings.Replace(fmt.Sprintf(withTLS, "ca"), "''", registryGroup, 1)), want: []string{`sni:"web.test"`, `BackendTLSPolicy p Accepted=true`}},
	{name: "overlapping listeners", input: edge(secure+", "+strings.NewReplacer("name: s,", "name: w,", "a.test", "'*.test'").Replace(secure)+", "+
		strings.NewReplacer("name: s,", "name: o,", "a.test", "a.org").Replace(secure)) + routeOf("HTTPRoute", "a", toWeb), want: []string{
		`listener s .*OverlappingTLSConfig=true`, `listener w .*OverlappingTLSConfig=true`, `!listener o .*Overlapping`, `hosts:"\*.test" hosts:"a.org" hosts:"a.test" backends`,
	}},

	// Faults that other controllers have had.
	{name: "nested wildcard listeners", input: edge("{name: w, protocol: HTTP, port: 80, hostname: '*.test'}, {name: n, protocol: HTTP, port: 80, hostname: '*.dev.test'}") +
		routeOf("HTTPRoute", "a", toWeb, "hostnames: [a.dev.test]"), want: []string{`name:"a" hosts:"a.dev.test" backends`}},
	{name: "prefix rewrites", input: plain + routeOf("HTTPRoute", "a", rewrite("/", "/foo/")+", "+rewrite("/service/", "/api/service/")), want: []string{
		`hosts:"\*" backends.*rewrite:{prefix:"/foo"}`, `prefix:"/service" .*rewrite:{prefix:"/api/service"}`,
	}},
	{name: "no backends", input: plain + routeOf("HTTPRoute", "a", "{matches: [{path: {value: /}}]}") + routeOf("GRPCRoute", "a", "{backendRefs: [{name: web, port: 80, weight: 0}]}"), want: []string{
		`answer:{status:500}`, `answer:{status:503}`,
	}},
	{name: "missing Secret beside HTTP", input: edge(open+", "+strings.Replace(secure, "site", "gone", 1)) + routeOf("HTTPRoute", "a", toWeb), want: []string{`service:"web".*http-80`, `!https-443`}},
}

func TestTranslate(t *testing.T) {
	for _, c := range clusterCases {
		t.Run(c.name, func(t *testing.T) {
			in := clusterOf(t, c.input)
			in.Policies, in.Rejected, in.Memory = c.policies, c.rejected, &Memory{}
			whole := describe(t, Translate(in))
			got := hashes.ReplaceAllString(whole, "")
			for _, want := range c.want {
				if pattern, absent := strings.CutPrefix(want, "!"); regexp.MustCompile(pattern).MatchString(got) == absent {
					t.Errorf("want %s in\n%s", want, got)
				}
			}
			slices.Reverse(in.Objects)
			if again := describe(t, Translate(in)); again != whole {
				t.Errorf("the reverse order gives\n%s\ninstead of\n%s", again, whole)
			}
		})
	}
}

// A new route or rule must not rewrite the documents of others, apart from their position in the route.
func TestTranslate_DocumentsAreStable(t *testing.T) {
	rule := func(path string) string { return "{matches: [{path: {value: " + path + "}}], " + web + "}" }
	routes := func(text string) map[string]string {
		all := map[string]string{}
		for _, d := range Translate(clusterOf(t, plain+text)).Gateways[0].Documents {
			if r := d.GetRoute(); r != nil {
				all[r.GetPrefix()] = fmt.Sprint(r.GetName(), " ", r.GetPriority())
			}
		}
		return all
	}
	before := routes(routeOf("HTTPRoute", "a", rule("/a")))
	after := routes(routeOf("HTTPRoute", "a", rule("/new")+", "+rule("/a")) + routeOf("HTTPRoute", "b"+older, rule("/longer")))
	if len(after) != 3 || before["/a"] != after["/a"] {
		t.Errorf("got %v after %v", after, before)
	}
}

// The CA certificates of many routes must not make the gateway document too large for the region.
func TestTranslate_GatewayStaysSmall(t *testing.T) {
	one := pemOf("CERTIFICATE", ca.Certificate.Certificate[0])
	text := edge("{name: s, protocol: TLS, port: 443, tls: {certificateRefs: [{name: site}]}}") + manifest("BackendTLSPolicy", "p", fmt.Sprintf(withTLS, "large")) +
		data("ConfigMap", "large", fmt.Sprintf("ca.crt: %q", strings.Repeat(one, 60_000/len(one))))
	for i := range 6 {
		text += routeOf("TLSRoute", fmt.Sprint("r", i), toWeb, fmt.Sprintf("hostnames: [r%d.test]", i))
	}
	got := describe(t, Translate(clusterOf(t, text)))
	if served := strings.Count(got, `sni:"web.test"`); served != 4 || strings.Count(got, "Accepted=false TooManyRoutes") != 2 || !strings.Contains(got, `hosts:"r5.test" backends:{status:500}`) {
		t.Errorf("%d routes are served, want 4 and the others closed", served)
	}
}

// Unlike a cluster, an import keeps the first of the listeners that conflict, and ranks GRPCRoutes first.
func TestImport_SharedPort(t *testing.T) {
	var m Manifests
	text := edge("{name: p, protocol: TLS, port: 443, hostname: b.test, tls: {mode: Passthrough}}, "+secure+", "+strings.Replace(secure, "name: s,", "name: again,", 1)) +
		routeOf("HTTPRoute", "http"+older, toWeb) + routeOf("GRPCRoute", "grpc", toWeb)
	if err := m.Add("in.yaml", []byte(text)); err != nil {
		t.Fatal(err)
	}
	result, err := Import("in.yaml", &m, false)
	if err != nil {
		t.Fatal(err)
	}
	priorities := map[string]int32{}
	for _, d := range result.Documents {
		if r, ok := d.Message.(*pb.Route); ok {
			priorities[r.GetName()] = r.GetPriority()
		}
	}
	if want := map[string]int32{"grpc": 2, "http": 1}; !maps.Equal(priorities, want) {
		t.Errorf("got %v, want %v", priorities, want)
	}
}

func BenchmarkTranslate(b *testing.B) {
	text := plain
	for i := range 1000 {
		text += routeOf("HTTPRoute", fmt.Sprint("r", i), "{matches: [{path: {type: PathPrefix, value: /}}], "+web+"}", fmt.Sprintf("hostnames: [r%d.test]", i))
	}
	in := clusterOf(b, text)
	in.Memory = &Memory{}
	for b.Loop() {
		Translate(in)
	}
}
