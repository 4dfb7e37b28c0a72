//go:build full

package node

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"supercluster/migrate/consul"
)

// answering returns the flag for a proxy of Consul that answers some paths itself.
func (c consulImport) answering(t *testing.T, answers map[string]string) string {
	upstream, _ := url.Parse(c.old.url)
	proxy := httputil.NewSingleHostReverseProxy(upstream)
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answer, ok := answers[strings.TrimPrefix(r.URL.Path, "/v1/")]; ok {
			_, _ = io.WriteString(w, answer)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return " --consul-addr " + server.URL
}

func (c consulImport) testLostData(t *testing.T) {
	const list, check = "connect/intentions", "connect/intentions/check"
	const server = "node old-server: skipped"
	full := c.answering(t, map[string]string{check: `{"Allowed":false}`, list: `[
		{"SourceName":"a","DestinationName":"db","Action":"allow"},{"SourceName":"b","DestinationName":"db","Action":"allow"}]`})
	denying := c.answering(t, map[string]string{check: `{"Allowed":false}`, list: "[]"})
	allowing := c.answering(t, map[string]string{check: `{"Allowed":true}`, list: "[]"})
	wantDeny := func(want bool) {
		t.Helper()
		if out := c.must(t, "", "get", "mesh", "-n", c.namespace, "-o", "json"); strings.Contains(out, "ACTION_DENY") != want {
			t.Errorf("a default deny must be %t in %s", want, out)
		}
	}
	for _, name := range []string{"a", "b"} {
		c.old.put(t, "kv/lost/"+name, "1")
		c.old.put(t, "catalog/register", `{"Node":"lost","Address":"192.0.2.9","Service":{"Service":"lost-`+name+`"}}`)
	}
	const all = "--only kv,services,intentions --prefix lost/ --prune"
	c.imports(t, all+full, 0, server)

	// The loss of the last part also stops the pruning of the first.
	c.old.do(t, http.MethodDelete, "kv/lost/a", "")
	c.old.put(t, "catalog/deregister", `{"Node":"lost"}`)
	c.imports(t, all+full, 5)
	c.old.do(t, http.MethodDelete, "kv/lost/b", "")
	c.imports(t, "--prefix lost/ --prune", 5)
	c.imports(t, "--only intentions --prune"+denying, 5)
	c.imports(t, "--only intentions --prune --overwrite"+allowing, 5)
	c.here.want(t, "kv/lost/?keys", `["lost/a","lost/b"]`)
	c.here.want(t, "catalog/services", "lost-a", "lost-b")

	// A prefix selects only keys.
	c.imports(t, "--prefix lost/ --prune --force", 0, "key lost/a: deleted", "key lost/b: deleted")
	c.imports(t, all+" --force"+denying, 0, "intention a => db: deleted", "intention b => db: deleted",
		"node lost: deleted", server, "service lost/lost-a: deleted", "service lost/lost-b: deleted")
	wantDeny(true)
	c.imports(t, "--only intentions --prune --overwrite"+allowing, 5, "intention * => *: failed: Consul no longer denies by default")
	wantDeny(true)
	c.imports(t, "--only intentions --prune --force"+allowing, 0, "intention * => *: deleted")
	wantDeny(false)
}

func (c consulImport) testServerName(t *testing.T) {
	var servers []struct{ Node string }
	if err := json.Unmarshal([]byte(c.here.do(t, http.MethodGet, "catalog/service/consul", "")), &servers); err != nil || len(servers) == 0 {
		t.Fatalf("servers %v (error %v)", servers, err)
	}
	name := servers[0].Node
	c.old.put(t, "catalog/register", fmt.Sprintf(`{"Node":%q,"Address":"192.0.2.9","Service":{"Service":"db"}}`, name))
	defer c.old.put(t, "catalog/deregister", fmt.Sprintf(`{"Node":%q}`, name))
	for _, mode := range []string{"", "--verify"} {
		out, _, code := c.run(t, "", strings.Fields("import consul --only services -n "+c.namespace+" "+mode)...)
		if code != 5 || !strings.Contains(strings.Join(strings.Fields(out), " "), "failed a SuperCluster server has its name") {
			t.Errorf("%s: exit %d: %s", mode, code, out)
		}
	}
}

func (c consulImport) testTakenID(t *testing.T) {
	const id = `"ID":"0b9c4a52-6f0e-4f7b-9d53-2a8c1e7d4b60","Address":"192.0.2.9"`
	c.here.put(t, "catalog/register", `{"Node":"first",`+id+`}`)
	c.old.put(t, "catalog/register", `{"Node":"second",`+id+`,"Service":{"Service":"db"}}`)
	defer c.old.put(t, "catalog/deregister", `{"Node":"second"}`)
	out, _, code := c.run(t, "", strings.Fields("import consul --only services -n "+c.namespace)...)
	if code != 5 || !strings.Contains(strings.Join(strings.Fields(out), " "), "failed the node first has its ID here") {
		t.Errorf("exit %d: %s", code, out)
	}
}

func (c consulImport) testPrefix(t *testing.T) {
	c.imports(t, "--prefix nothing/ --verify", 5)
	c.old.put(t, "kv/p/free", "1")
	sessions := func() string {
		_, rest, _ := strings.Cut(c.must(t, "", "import", "consul", "-n", c.namespace, "--prefix", "p/"), "not copied: sessions")
		names, _, _ := strings.Cut(rest, ":")
		return names
	}
	create := func() string { return jsonField(t, c.old.put(t, "session/create", "{}"), "ID") }
	first, second, _ := create(), create(), create()
	if got := sessions(); got != "" {
		t.Errorf("no key is locked, but the report has the sessions%s", got)
	}
	if r := c.imports(t, "--prefix p/ --verify", 0); r.Total(consul.Unchanged) != 1 {
		t.Errorf("counts %v", r.Counts)
	}
	c.old.put(t, "kv/p/one?acquire="+first, "")
	c.old.put(t, "kv/p/two?acquire="+second, "")
	if got, want := sessions(), " (unnamed on old-server x2)"; got != want {
		t.Errorf("sessions %q, want %q", got, want)
	}
}
