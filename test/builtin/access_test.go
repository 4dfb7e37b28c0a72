package builtin

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"supercluster/registry"
	"supercluster/test/testutil/wait"
)

const requireKey = "{kind: access, name: site, target: {kind: route, name: site}, api_key: {}}"

func consumerWithKey(key string) string {
	return fmt.Sprintf("{kind: consumer, name: alice, keys: [{name: a, hash: %q}]}", registry.HashKey(key))
}

// getWith returns the status and the headers of the response to a request with one header.
func (r *rig) getWith(path, name, value string) (int, http.Header) {
	r.Helper()
	req, err := http.NewRequestWithContext(r.Context(), http.MethodGet, "http://"+r.address+path, nil)
	r.Must(err)
	req.Header.Set(name, value)
	res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	r.Must(err)
	r.Must(res.Body.Close())
	return res.StatusCode, res.Header
}

func (r *rig) expectKey(key string, want int) {
	r.Helper()
	if got, _ := r.getWith("/", "x-api-key", key); got != want {
		r.Fatalf("key %q: status %d, want %d", key, got, want)
	}
}

func (r *rig) awaitKey(key string, want int) {
	r.Helper()
	wait.WithBackoff(patience, func() bool { got, _ := r.getWith("/", "x-api-key", key); return got == want })
	r.expectKey(key, want)
}

func TestRegion_ConsumersRequireTheRole(t *testing.T) {
	r := newRig(t)
	region := r.region()
	apply := func(documents ...string) {
		r.Write("next.yaml", documents...)
		wait.For(t, patience, "the write", func() bool {
			p := r.start(operator + "apply -f next.yaml")
			<-p.Ended()
			return p.Cmd.ProcessState.Success()
		})
	}
	const flags = "--engine builtin --token-file edge.token --data-dir saved"
	const role = "{kind: binding, name: keys, namespaces: [default], roles: [authenticator], subjects: [{token: edge}, {certificate: edge.example}]}"
	apply(requireKey, consumerWithKey("old"))
	p := r.proxy(flags)
	r.expectKey("old", 503)
	r.expectKey("", 503)
	r.Prints(p, 0, "the role authenticator")
	r.run(operator+"proxy status "+r.id, 0, "the role authenticator in default/default")
	apply(role)
	r.awaitKey("old", 200)
	apply(consumerWithKey("new"))
	r.awaitKey("old", 401)

	r.Must(region.Servers[0].Kill())
	r.expectKey("new", 200)
	p.Stop()
	p = r.proxy(flags)
	r.expectKey("new", 200)
	r.expectKey("old", 401)
	r.Must(region.Restart(0))
	apply(consumerWithKey("last"))
	r.awaitKey("last", 200)

	r.run(operator+"token revoke edge", 0)
	r.awaitKey("last", 503)
	p.Stop()
	if _, err := os.Stat(r.Path("saved/consumers")); err == nil {
		t.Error("the saved consumers outlive the token")
	}

	r.proxy("--engine builtin --cert edge.pem --key edge.key")
	r.expectKey("last", 200)
	apply(strings.Replace(role, "authenticator", "proxy", 1))
	r.awaitKey("last", 503)
}

func TestFiles_Consumers(t *testing.T) {
	r := newRig(t)
	r.Write("lb.yaml", respond("ok"))
	p := r.proxy("-f lb.yaml --data-dir saved")
	stop := r.load("/", "200", "401") // requests wait for the first consumers
	r.after(p, changed, func() { r.Write("lb.yaml", respond("ok"), requireKey, consumerWithKey("old")) })
	r.expectKey("old", 200)
	r.after(p, changed, func() { r.Write("lb.yaml", respond("ok"), requireKey, consumerWithKey("new")) })
	r.awaitKey("old", 401)
	r.expectKey("new", 200)
	stop()
	if _, err := os.Stat(r.Path("saved/consumers")); err == nil || strings.Contains(p.Output(), "supercluster auth") {
		t.Errorf("the proxy saved its consumers, or asks for an auth server:\n%s", p.Output())
	}
}
