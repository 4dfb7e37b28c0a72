package builtin

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

func TestForeignIssuers(t *testing.T) {
	r := newRig(t)
	var fetched sync.Map
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		fetched.Store(q.URL.Path, true)
		http.NotFound(w, q)
	}))
	defer issuer.Close()
	r.Write("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})))
	namespaces, port := map[string]string{"own": "edge", "listed": "shop", "unlisted": "shop"}, r.backend("web").port
	documents := []string{"{kind: namespace, name: edge}", "{kind: namespace, name: shop}"}
	for name, namespace := range namespaces {
		documents = append(documents, strings.NewReplacer("NAME", name, "SPACE", namespace, "URL", issuer.URL, "PORT", fmt.Sprint(port)).Replace(`
{kind: service, namespace: SPACE, name: NAME, protocol: http}
---
{kind: instance, namespace: SPACE, service: NAME, address: 127.0.0.1, port: PORT}
---
{kind: access, namespace: SPACE, name: NAME, target: {kind: service, name: NAME}, jwt: {issuer: a, audiences: [b], keys: {url: "URL/NAME"}}}
---
{kind: route, namespace: edge, name: NAME, hosts: ['*'], prefix: /NAME, backends: [{namespace: SPACE, service: NAME}]}`))
	}
	r.Write("lb.yaml", documents...)
	r.run("proxy run lb -f lb.yaml --check --foreign-issuers= --listen "+r.address, 2, "--foreign-issuers: is empty")
	p := r.proxy("-f lb.yaml -n edge --issuer-ca ca.pem --foreign-issuers " + issuer.URL + "/listed")
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	token := encode(`{"alg": "EdDSA"}`) + "." + encode(`{"iss": "a", "aud": "b", "exp": 4000000000}`) + "." + encode("signature")
	for _, name := range []string{"unlisted", "listed", "own"} {
		status, _ := r.getWith("/"+name, "authorization", "Bearer "+token)
		if _, got := fetched.Load("/" + name); got != (name != "unlisted") || status != http.StatusServiceUnavailable {
			t.Errorf("%s: fetched %t, status %d", name, got, status)
		}
	}
	r.Prints(p, 0, "--foreign-issuers does not list")
	if strings.Contains(p.Output(), "rejected a resource") {
		t.Errorf("the proxy rejected the host:\n%s", p.Tail())
	}
}
