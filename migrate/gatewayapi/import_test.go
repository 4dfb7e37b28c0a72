package gatewayapi

import (
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
)

const apiGroup = "gateway.networking.k8s.io"

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func manifest(kind, metadata, spec string) string {
	version := map[string]string{"Service": "v1", "Namespace": "v1", "SecurityPolicy": "example.com/v1"}[kind]
	if version == "" {
		version = apiGroup + "/v1"
	}
	return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n", version, kind, metadata, spec)
}

func edge(listeners string) string { return manifest("Gateway", "edge", "listeners: ["+listeners+"]") }

func route(metadata, rules string) string {
	return manifest("HTTPRoute", metadata, "parentRefs: [{name: edge, namespace: default}], rules: ["+rules+"]")
}

const (
	web   = "backendRefs: [{name: web, port: 80}]"
	toWeb = "{" + web + "}"
)

var plain = edge("{name: h, protocol: HTTP, port: 80}")

func importText(t *testing.T, text string) (*conversion.Result, error) {
	t.Helper()
	directory := t.TempDir()
	testio.WriteFile(t, filepath.Join(directory, "in.yaml"), text)
	r, err := Import(directory, conversion.Options{})
	if err != nil {
		return nil, err
	}
	for _, d := range r.Documents {
		if err := conversion.Check(d.Message); err != nil {
			t.Errorf("%v does not apply: %v\n%s", d.Message, err, text)
		}
	}
	for _, d := range r.Directives {
		if d.Verdict == "" || d.Line == 0 {
			t.Errorf("%+v has no verdict or no line", d)
		}
	}
	return r, nil
}

// summary lists the routes in the order of their priorities.
func summary(r *conversion.Result) string {
	var routes []*pb.Route
	for _, d := range r.Documents {
		if route, ok := d.Message.(*pb.Route); ok {
			routes = append(routes, route)
		}
	}
	slices.SortStableFunc(routes, func(a, b *pb.Route) int { return int(b.GetPriority() - a.GetPriority()) })
	var lines []string
	for _, route := range routes {
		action := strings.TrimSuffix(route.GetService()+":"+route.GetPort(), ":")
		for _, b := range route.GetBackends() {
			action += fmt.Sprintf("%s=%d ", b.GetService(), b.GetWeight())
		}
		if route.GetAnswer() != nil {
			action = fmt.Sprint(route.GetAnswer().GetStatus())
		}
		lines = append(lines, strings.TrimSpace(fmt.Sprint(route.GetName(), " ", route.GetHosts(), " ", action)))
	}
	return strings.Join(lines, "; ")
}

func matching(match string) string { return "{matches: [{" + match + "}], " + web + "}" }

var (
	foreign = route("a", "{backendRefs: [{name: web, namespace: b, port: 80}]}")
	grant   = "from: [{group: " + apiGroup + ", kind: HTTPRoute, namespace: default}], to: [{group: '', kind: Service, name: %s}]"
	byLabel = edge("{name: h, protocol: HTTP, port: 80, allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {open: 'true'}}}}}")
	ports   = manifest("Service", "web", "ports: [{name: admin, port: 80, targetPort: 81}, {name: http, port: 81, targetPort: 80}]")
	withTLS = manifest("BackendTLSPolicy", "p", "targetRefs: [{group: '', kind: Service, name: web}], validation: {hostname: web.test, caCertificateRefs: [{kind: ConfigMap, name: ca}]}")
)

var cases = []struct {
	name, input, routes string
	manual              bool
	// output is a part of the files or the report.
	output string
}{
	{name: "precedence", routes: "a-exact [*] web; a-long [*] web; a-method [*] web; a-headers [*] web; a-query [*] web; a-1 [*] web", input: plain + route("a", toWeb+
		", {name: query, matches: [{queryParams: [{name: a, value: b}]}], "+web+"}, {name: headers, matches: [{headers: [{name: a, value: b}]}], "+web+"}"+
		", {name: method, matches: [{method: GET}], "+web+"}, {name: long, matches: [{path: {value: /a}}], "+web+"}, {name: exact, matches: [{path: {type: Exact, value: /}}], "+web+"}")},
	{name: "ties", routes: "z [*] web; a [*] web; b [*] web", input: plain + route("b", toWeb) + route("a", toWeb) + route("z, creationTimestamp: '2020-01-01T00:00:00Z'", toWeb)},
	{name: "hosts", routes: "a [*.x.test b.test] web; http-80-own-not-found [own.test] 404", input: edge(`{name: w, protocol: HTTP, port: 80, hostname: "*.test"}, {name: own, protocol: HTTP, port: 80, hostname: own.test}`) +
		manifest("HTTPRoute", "a", `parentRefs: [{name: edge, sectionName: w}], hostnames: [b.test, own.test, test, "*.x.test", c.example], rules: [`+toWeb+"]")},
	{name: "other port", input: plain + manifest("HTTPRoute", "a", "parentRefs: [{name: edge, port: 81}], rules: ["+toWeb+"]")},
	{name: "other namespace", input: plain + route("a, namespace: b", toWeb)},
	{name: "selected namespace", routes: "a [*] web", input: byLabel + route("a, namespace: b", toWeb) + manifest("Namespace", "b, labels: {open: 'true'}", "")},
	{name: "unknown namespace", manual: true, input: byLabel + route("a, namespace: b", toWeb)},
	{name: "weights", routes: "a [*] web=4 v2=1", input: plain + route("a", "{backendRefs: [{name: web, port: 80, weight: 3}, {name: v2, port: 80}, {name: off, port: 80, weight: 0}, {name: web, port: 80}]}")},
	{name: "only weight 0", routes: "a [*] 500", input: plain + route("a", "{backendRefs: [{name: web, port: 80, weight: 0}]}")},
	{name: "grant", routes: "a [*] web", input: plain + foreign + manifest("ReferenceGrant", "g, namespace: b", fmt.Sprintf(grant, "web"))},
	{name: "wrong grant", routes: "a [*] 500", manual: true, input: plain + foreign + manifest("ReferenceGrant", "g, namespace: b", fmt.Sprintf(grant, "db"))},
	{name: "service port", routes: "a [*] web:admin", input: plain + route("a", toWeb) + ports},
	{name: "unnamed ports", routes: "a [*] 500", manual: true, input: plain + route("a", "{backendRefs: [{name: web, port: 80}, {name: web, port: 81}]}")},
	{name: "same name, unused", routes: "a [*] web", output: "must set namespaces: [default]", input: plain + route("a", toWeb) + manifest("Service", "web, namespace: b", "")},
	{name: "same name, route left out", routes: "a [*] web", input: plain + route("a", toWeb) + route("c, namespace: b", toWeb)},
	{name: "same name, used", routes: "a [*] web-b; c [*] web-default", output: "qualify_names: true", input: plain + foreign + route("c", toWeb) +
		manifest("ReferenceGrant", "g, namespace: b", fmt.Sprintf(grant, "web"))},
	{name: "same name, namespace followed", routes: "a [*] web; c [*] db", manual: true, input: plain + foreign + route("c", "{backendRefs: [{name: db, port: 80}]}") +
		manifest("ReferenceGrant", "g, namespace: b", fmt.Sprintf(grant, "web")) + manifest("Service", "web", "")},
	{name: "unknown condition", routes: "a [*] 403", manual: true, input: plain + route("a", matching("cookie: a"))},
	{name: "not RE2", routes: "a [*] 403", manual: true, output: "starts_with: /api", input: plain + route("a", matching("path: {type: RegularExpression, value: '/api/(?!a).*'}"))},
	{name: "policy for a rule", routes: "a-x [*] 403; a-2 [*] web", manual: true, input: plain + route("a", "{name: x, "+web+"}, "+toWeb) +
		manifest("SecurityPolicy", "p", "targetRefs: [{group: "+apiGroup+", kind: HTTPRoute, name: a, sectionName: x}], password: CANARY")},
	{name: "policy for a gateway", routes: "a [*] 403", manual: true, input: plain + route("a", toWeb) + manifest("SecurityPolicy", "p", "targetRef: {kind: Gateway, name: edge}")},
	{name: "policy by selector", routes: "a [*] 403", manual: true, input: plain + route("a", toWeb) + manifest("SecurityPolicy", "p", "targetSelectors: [{kind: HTTPRoute}]")},
	{name: "plugin", routes: "a [*] 403", manual: true, input: plain + route("a, annotations: {konghq.com/plugins: CANARY}", toWeb)},
	{name: "backend TLS", routes: "a [*] web", output: "name: web.test", input: plain + route("a", toWeb) + withTLS +
		fmt.Sprintf("---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: ca}, data: {ca.crt: %q}}\n", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: testca.New().Certificate.Certificate[0]}))},
	{name: "backend TLS without CA", routes: "a [*] 403", manual: true, input: plain + route("a", toWeb) + withTLS},
	{name: "HTTPS", routes: "a [*] web", manual: true, output: "/etc/gateway-tls/site/tls.key", input: route("a", toWeb) +
		edge("{name: s, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: site}]}}") + "---\n{apiVersion: v1, kind: Secret, metadata: {name: site}, data: {tls.key: CANARY}}\n"},
	{name: "two gateways", routes: "a [*] web", output: "[edge-http-80]", input: plain + route("a", toWeb) + manifest("Gateway", "inner", "listeners: [{name: h, protocol: HTTP, port: 80}]")},
	{name: "mirror", routes: "a [*] web", output: "percent: 25", input: plain +
		route("a", "{filters: [{type: RequestMirror, requestMirror: {backendRef: {name: m, port: 80}, fraction: {numerator: 1, denominator: 4}}}], "+web+"}")},
	{name: "JSON list", output: "name: imported", input: "\ufeff" + `{"apiVersion": "v1", "kind": "List", "items": [{"apiVersion": "` + apiGroup + `/v1", "kind": "Gateway",` + "\r\n" +
		`"metadata": {"name": "e"}, "spec": {"listeners": [{"name": "h", "protocol": "HTTP", "port": 80}]}, "status": {"addresses": []}}]}`},
}

func TestImport(t *testing.T) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			r, err := importText(t, c.input)
			if err != nil {
				t.Fatal(err)
			}
			files, err := r.Files(document.Scope{})
			if err != nil {
				t.Fatal(err)
			}
			report := r.Report(files)
			text := strings.ReplaceAll(string(report.Markdown()), `\`, "")
			for _, f := range files {
				text += string(f.Data)
			}
			if got := summary(r); got != c.routes || (report.Summary.Manual > 0) != c.manual || !strings.Contains(text, c.output) || strings.Contains(text, "CANARY") {
				t.Errorf("got %q, want %q with %q\n%s", got, c.routes, c.output, text)
			}
		})
	}
}

func TestImport_BadInput(t *testing.T) {
	bomb := "a0: &a0 [x]\n"
	for i := range 200 {
		bomb += fmt.Sprintf("a%d: &a%d [*a%d]\n", i+1, i+1, i)
	}
	for input, want := range map[string]string{
		"": "there is no Gateway", plain + "a: [\n": "in.yaml:", plain + "---\na: b\n": "in.yaml:7: this is not a Kubernetes object",
		plain + plain: "already defined", plain + "kind: Gateway\n": "in.yaml:6", bomb: "nested more than 100 levels deep",
	} {
		if _, err := importText(t, input); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.100q: got %v, want %q", input, err, want)
		}
	}
}

func TestImport_TooManyMatches(t *testing.T) {
	if _, err := importText(t, plain+route("a", strings.Repeat("{}, ", conversion.MaxDocuments)+"{}")); !fault.Is(err, fault.TooLarge) {
		t.Error(err)
	}
}

func TestImport_DamagedManifestsApply(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	values := []string{"null", "[]", "{}", "-1", "''", "'*'", "[a]", "{a: b}", "99999999999", "A_b"}
	for _, c := range cases {
		for range 8 {
			parts := strings.Split(c.input, ": ")
			at := 1 + random.IntN(len(parts)-1)
			parts[at] = values[random.IntN(len(values))] + ", other: " + parts[at]
			if _, err := importText(t, strings.Join(parts, ": ")); err != nil && !fault.Is(err, fault.Invalid) {
				t.Error(err)
			}
		}
	}
}
