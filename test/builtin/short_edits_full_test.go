//go:build full

package builtin

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/wait"
)

func TestShort_EditsOfCheckedRoutesFailNoRequest(t *testing.T) {
	r := newRig(t)
	r.region()
	r.run(operator+"delete route site", 0)
	a, b := r.backend("a"), r.backend("b")
	apply := func(documents ...string) {
		r.Write("lb.yaml", documents...)
		r.run(operator+"apply -f lb.yaml --set s --prune", 0)
	}
	apply("{kind: route, name: shop, hosts: ['*'], service: long}",
		fmt.Sprintf("{kind: instance, service: long, address: 127.0.0.1, port: %d, checks: [{type: http, path: /health}]}", a.port))
	r.proxy("--engine builtin --cert edge.pem --key edge.key")
	r.eventually("200 a")
	stop := r.load("/", "200")
	apply(shortRoute("shop", "check: /health", a.address()))
	apply(shortRoute("shop", "check: '/health?again'", a.address()))
	apply(shortRoute("shop", "", a.address()))
	apply(shortRoute("shop", "check: /health", a.address()))
	apply(shortRoute("admin", "check: /health", a.address()))
	apply(shortRoute("store", "check: /health", b.address()))
	r.eventually("200 b")
	stop()

	// The first result replaces the presumed one.
	b.sick.Store(true)
	apply(shortRoute("last", "check: /health", b.address()))
	wait.For(t, patience, "the result", func() bool { return strings.Contains(r.run(operator+"service get last", 0), "critical") })
}

func TestShort_DeleteKeepsBackendsWithUnseenUsers(t *testing.T) {
	r := newRig(t)
	r.region()
	r.Write("rbac.yaml", "{kind: binding, name: ci, roles: [editor], namespaces: [default], subjects: [{token: ci}]}")
	r.run(operator+"apply -f rbac.yaml", 0)
	r.Write("ci", regexp.MustCompile(`sct_\S+`).FindString(r.run(operator+"token create ci", 0)))
	r.Write("lb.yaml", shortRoute("shop", "", "127.0.0.1:1"))
	r.run("--token-file ci apply -f lb.yaml", 0)
	r.run("--token-file ci route delete shop", 0, "service shop kept: you may not list")
	r.run(operator+"route delete shop", 0, "service shop deleted")
}
