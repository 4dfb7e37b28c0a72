package builtin

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestRegion_GatewayForAnotherTenant(t *testing.T) {
	r := newRig(t)
	r.region()
	apply := func(flags string, documents ...string) {
		r.Write("next.yaml", documents...)
		r.run(operator+"apply -f next.yaml "+flags, 0)
	}
	apply("", "{kind: tenant, name: shop}", "{kind: tenant, name: blog}")
	apply("-t blog", respond("ok"), requireKey, consumerWithKey("key"))
	apply("-t shop", "{kind: binding, name: edge, namespaces: [default], roles: [proxy, authenticator], subjects: [{token: edge}, {certificate: unlisted.example}]}")
	r.Write("shop.token", regexp.MustCompile(`sct_\S+`).FindString(r.run(operator+"token create edge -t shop", 0)))
	r.run("proxy bootstrap envoy --gateway edge --token-file shop.token", 0, "more than the role proxy (authenticator)")

	p := r.start("proxy run " + r.id + " --engine builtin --gateway edge --token-file shop.token")
	r.Prints(p, 0, "no listener yet")
	apply("-t shop", fmt.Sprintf("{kind: gateway, name: edge, proxies: ['shop/token:edge', 'certificate:unlisted.example'], serves: [{tenant: blog, hosts: ['*']}], "+
		"listeners: [{name: web, address: 127.0.0.1, port: %d}]}", r.port))
	r.Prints(p, 0, "is ready: listening on "+r.address)
	if out := p.Output(); strings.Count(out, "is ready:") != 1 || strings.Contains(out, "the token has more") {
		t.Errorf("the proxy was ready without a listener, or warns about its roles:\n%s", out)
	}
	r.awaitKey("key", 503)
	r.run(operator+"proxy status -t shop "+r.id, 0, `replace "shop/token:edge" with a client certificate`, "authenticator in blog/default")
	p.Stop()

	apply("-t blog", "{kind: binding, name: shop-edge, namespaces: [default], roles: [authenticator], subjects: [{certificate: unlisted.example}]}")
	r.run("whoami --cert unlisted.pem --key unlisted.key", 0, "certificate:unlisted.example")
	p = r.proxy("--engine builtin --gateway edge --tenant shop --cert unlisted.pem --key unlisted.key")
	r.expectKey("key", 200)
	r.expectKey("wrong", 401)
	if strings.Contains(p.Output(), "a key with the role") {
		t.Errorf("the proxy warns about its roles:\n%s", p.Output())
	}
}
