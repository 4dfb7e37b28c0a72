package proxies

import (
	"context"
	"testing"
)

// awaitGateway repeats a request until the gateway produces its wanted values.
func (p *pair) awaitGateway(r request) {
	p.Helper()
	p.await(p.gateway, r.String(), func(ctx context.Context) bool {
		seen := p.gateway.observe(ctx, r)
		for key, want := range r.want {
			if seen[key] != want {
				return false
			}
		}
		return true
	})
}

const gatewayManifests = `apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: any
  listeners:
  - {name: wide, protocol: HTTP, port: @P1@, hostname: "*.test"}
  - {name: own, protocol: HTTP, port: @P1@, hostname: own.test}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ports: [{name: http, port: 80, targetPort: 8080}, {name: admin, port: 81}, {name: rpc, port: 82}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop}
spec:
  parentRefs: [{name: edge, sectionName: wide}]
  rules:
  - backendRefs: [{name: web, port: 80}, {name: web, port: 81, weight: 0}]
    timeouts: {request: 2m}
    retry: {codes: [503], attempts: 1}
  - matches: [{path: {value: /api/}}, {path: {value: /v1-}}, {headers: [{name: Version, value: two}]}]
    backendRefs: [{name: web, port: 81}]
    sessionPersistence: {sessionName: id}
    filters:
    - {type: URLRewrite, urlRewrite: {hostname: inner.example, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}
    - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: X-A, value: "1"}], remove: [X-B]}}
    - {type: CORS, cors: {allowOrigins: ["https://*.example"], allowHeaders: ["*"]}}
  - matches: [{path: {value: /api/old}}]
    filters: [{type: RequestRedirect, requestRedirect: {path: {type: ReplacePrefixMatch, replacePrefixMatch: ""}, hostname: b.test}}]
  - matches: [{path: {type: Exact, value: /secure}}]
    filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]
  - matches: [{path: {value: /private}}]
    filters: [{type: ExtensionRef, extensionRef: {group: example.com, kind: Login, name: a}}]
    backendRefs: [{name: web, port: 80}]
  - matches: [{path: {value: /foreign}}]
    backendRefs: [{name: other, namespace: other, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: rpc}
spec:
  parentRefs: [{name: edge}]
  hostnames: [own.test]
  rules: [{matches: [{method: {service: a.Shop}}], backendRefs: [{name: web, port: 82}]}]
`

func TestImportGatewayAPI_Envoy(t *testing.T) {
	t.Parallel()
	p := envoy.prepare(t, scenario{config: gatewayManifests, files: map[string]string{
		"instance.yaml": "{kind: instance, service: web, id: pod, address: 127.0.0.1, port: @B1@, ports: {http: @B1@, admin: @B2@, rpc: @B3@}}",
	}})
	p.startGateway("gateway-api", 8)
	t.Cleanup(p.explain)
	mustRun(t, "apply", "-n", p.namespace, "-f", p.gateway.path("instance.yaml"))
	rpc := request{host: "own.test", method: "POST", path: "/a.Shop/Buy", want: observation{"backend": "B3", "protocol": "HTTP/2.0"}}
	for _, r := range []request{{want: observation{"backend": "B1"}}, {path: "/api", want: observation{"backend": "B2", "uri": "/new"}}, rpc} {
		p.awaitGateway(r)
	}
	for _, r := range []request{
		{path: "/api/old", want: observation{"status": "302", "response.location": "http://b.test:@P1@/"}},
		{path: "/apix", want: observation{"backend": "B1", "uri": "/apix"}},
		{path: "/api/a?b", headers: []string{"X-B: 1", "Origin: https://a.example"}, want: observation{
			"uri": "/new/a?b", "host": "inner.example", "request.x-a": "1", "request.x-b": "", "response.access-control-allow-origin": "https://a.example",
		}},
		{path: "/v1-/a", want: observation{"backend": "B2", "uri": "/new/a"}},
		{path: "/v1-a", want: observation{"backend": "B1"}},
		{path: "/a", headers: []string{"Version: two"}, want: observation{"backend": "B2", "uri": "/new/a"}},
		{path: "/api/old/a?b", want: observation{"status": "302", "response.location": "http://b.test:@P1@/a?b"}},
		{path: "/secure", host: "a.test:@P1@", want: observation{"status": "301", "response.location": "https://a.test/secure"}},
		{path: "/private/a", want: observation{"status": "403"}},
		{path: "/foreign", want: observation{"status": "500"}},
		{host: "own.test", want: observation{"status": "404"}},
		{host: "a.example", want: observation{"status": "404"}},
	} {
		seen := p.gateway.observe(t.Context(), r)
		for key, want := range r.want {
			if seen[key] != want {
				t.Errorf("%v: %s is %q, want %q", r, key, seen[key], want)
			}
		}
	}
}
