//go:build integration

package server

import (
	"regexp"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
)

// The tenant and the namespace of a write may stand in its query, as those of a read do.
func TestHTTP_QueryBesideABody(t *testing.T) {
	h := newHarness(t)
	h.do(t, "POST", "/api/v1/tenants", `{"tenant":{"name":"shop"}}`)
	h.do(t, "POST", "/api/v1/tenants/shop/namespaces?tenant=shop", `{"namespace":{"name":"blue"}}`)
	const in = "?tenant=shop&namespace=blue"
	for _, tt := range []struct{ method, path, body, read string }{
		{"PUT", "/config/a" + in, config(`{}`), "/config/a"},
		{"PUT", "/config/b" + in + "&tenant=shop&pretty", `{"config":{"tenant":"shop","value":"e30=","format":"FORMAT_JSON"}}`, "/config/b"},
		{"PUT", "/resources" + in, `{"resource":{"config":{"name":"c","value":"e30=","format":"FORMAT_JSON"}}}`, "/config/c"},
		{"POST", "/txn" + in, `{"then":[{"put":{"name":"d","value":"e30=","format":"FORMAT_JSON"}}]}`, "/config/d"},
		{"PUT", "/services/web" + in, `{"service":{}}`, "/services/web"},
		{"PUT", "/routes/web" + in, `{"route":{"hosts":["web.test"],"service":"web"}}`, "/routes/web"},
	} {
		if a := h.do(t, tt.method, "/api/v1"+tt.path, tt.body); a.status != 200 {
			t.Errorf("%s %s: %d %s", tt.method, tt.path, a.status, a.text)
		}
		if a := h.do(t, "GET", "/api/v1"+tt.read+in, ""); a.status != 200 {
			t.Errorf("%s is not where %s says: %d %s", tt.read, tt.path, a.status, a.text)
		}
		if a := h.do(t, "GET", "/api/v1"+tt.read, ""); a.status != 404 {
			t.Errorf("%s is in the default tenant: %d %s", tt.read, a.status, a.text)
		}
	}
}

// What a query names of the request beside that, and what contradicts the body, is refused: nothing is written.
func TestHTTP_QueryBesideABodyIsRefused(t *testing.T) {
	h := newHarness(t)
	const shop = `{"config":{"tenant":"shop","value":"e30=","format":"FORMAT_JSON"}}`
	for _, tt := range []struct{ method, path, body, field, says string }{
		{"PUT", "/config/a?create_only=true", config(`{}`), "create_only", "set create_only in the body"},
		{"PUT", "/config/a?createOnly=true", config(`{}`), "createOnly", "set create_only in the body"},
		{"PUT", "/config/a?expect_revision=7", config(`{}`), "expect_revision", "set expect_revision in the body"},
		{"PUT", "/config/a?config.tenant=shop", config(`{}`), "config.tenant", "set config.tenant in the body"},
		{"PUT", "/config/a?options.message=why", config(`{}`), "options.message", "set options.message in the body"},
		{"PUT", "/config/a?message=why", config(`{}`), "message", "set options.message in the body"},
		{"PUT", "/config/a?format=FORMAT_JSON", config(`{}`), "format", "set config.format in the body"},
		{"PUT", "/resources?format=FORMAT_JSON", `{"resource":{"config":{"name":"a","value":"e30="}}}`, "format", "set resource.config.format in the body"},
		{"PUT", "/config/a?tenant=default", shop, "tenant", `the query specifies "default", but the request already specifies "shop"`},
		{"PUT", "/config/a?tenant=a&tenant=b", config(`{}`), "tenant", `the query specifies "b", but the request already specifies "a"`},
		{"PUT", "/config/a?tenant=%zz", config(`{}`), "", "cannot parse the query string"},
		{"PUT", "/config/a?namepsace=staging", config(`{}`), "namepsace", "unknown query parameter"},
		{"PUT", "/config/a?read.max_age=5s", config(`{}`), "read.max_age", "unknown query parameter"},
		{"PUT", "/config/a?namespace=", config(`{}`), "namespace", "is empty"},
		{"PUT", "/config/a?tenant", config(`{}`), "tenant", "is empty"},
		{"POST", "/heartbeat?tenant=shop", `{"targets":[{"service":"web","instance":"a"}]}`, "tenant", "set targets[].tenant in the body"},
		{"POST", "/instances?tenant=shop", `{}`, "tenant", "set instance.tenant in the body"},
		{"POST", "/tenants?tenant=shop", `{"tenant":{"name":"shop"}}`, "tenant", "set tenant in the body"},
	} {
		a := h.do(t, tt.method, "/api/v1"+tt.path, tt.body)
		a.wantError(t, 400, fault.Invalid, tt.field)
		if message, _ := a.json["message"].(string); !strings.Contains(message, tt.says) {
			t.Errorf("%s: %s\nwant %s", tt.path, a.text, tt.says)
		}
	}
	if a := h.do(t, "GET", "/api/v1/config/a", ""); a.status != 404 {
		t.Errorf("a refused put wrote: %d %s", a.status, a.text)
	}
}

// A request without a body honours each parameter or rejects it, and nothing is deleted.
func TestHTTP_SelectorsWithoutABody(t *testing.T) {
	h := newHarness(t)
	h.do(t, "PUT", "/api/v1/config/a", config(`{}`))
	for _, tt := range []struct{ method, path, body, field string }{
		{"DELETE", "/config/a?namespace=", "", "namespace"},
		{"DELETE", "/config/a?namepsace=staging", "", "namepsace"},
		{"DELETE", "/config/a?name=b", "", "name"},
		{"DELETE", "/config/a", `{"namespace":"staging"}`, ""},
		{"GET", "/config/a?tenant=", "", "tenant"},
		{"GET", "/config?prefix=", "", "prefix"},
		{"GET", "/lookup/web?tag=", "", "tag"},
		{"GET", "/lookup/web?service=db", "", "service"},
		{"GET", "/watch?namespace=", "", "namespace"},
		{"GET", "/watch?namespace=staging;tenant=shop", "", ""},
	} {
		h.do(t, tt.method, "/api/v1"+tt.path, tt.body).wantError(t, 400, fault.Invalid, tt.field)
	}
	// The client libraries send the empty values.
	for _, path := range []string{"/config/a?pretty", "/config?page_token=&pretty=true"} {
		if a := h.do(t, "GET", "/api/v1"+path, ""); a.status != 200 {
			t.Errorf("%s: %d %s", path, a.status, a.text)
		}
	}
	if a := h.do(t, "DELETE", "/api/v1/config/a?options.message=", "{}"); a.status != 200 {
		t.Errorf("a valid deletion: %d %s", a.status, a.text)
	}
}

// No route of the API ignores a parameter that it does not know.
func TestHTTP_EveryRouteRejectsAnUnknownParameter(t *testing.T) {
	h := newHarness(t)
	variable := regexp.MustCompile(`\{[^}]*\}`)
	for route := range h.rowsByRoute() {
		method, path, _ := strings.Cut(variable.ReplaceAllString(route, "1"), " ")
		if !strings.HasPrefix(path, "/api/v1/") {
			continue
		}
		if a := h.do(t, method, path+"?namepsace=staging", "{}"); a.status != 400 || !strings.Contains(a.text, "query parameter") {
			t.Errorf("%s: %d %s", route, a.status, a.text)
		}
	}
}
