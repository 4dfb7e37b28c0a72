package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/migrate/consul"
)

// fails runs a command that must fail with a text.
func (s secretCLI) fails(t *testing.T, line, want string) {
	t.Helper()
	if out, text, code := s.run(t, "", strings.Fields(line)...); code == 0 || !strings.Contains(out+text, want) {
		t.Errorf("%s: exit %d, want a failure with %q:\n%s%s", line, code, want, out, text)
	}
}

// readOnly makes the commands of a test use a token that cannot write.
func (s secretCLI) readOnly(t *testing.T) {
	s.must(t, `{"kind":"role","name":"preview","rules":[{"verbs":["get","list"],"kinds":["secret","kv"]}]}`, "apply", "-f", "-")
	s.must(t, `{"kind":"binding","tenant":"default","name":"preview","roles":["preview","reader"],"subjects":[{"token":"preview"}]}`, "apply", "-f", "-")
	t.Setenv("SUPERCLUSTER_TOKEN", strings.TrimSpace(s.must(t, "", "token", "create", "preview")))
}

// SuperCluster takes over the address of Consul, before an import or between any two of its requests.
func (c consulImport) testOwnAPI(t *testing.T) {
	const flags = "--prefix own/ "
	for _, name := range []string{"a", "b", "c"} {
		c.old.put(t, "kv/own/"+name, "old")
	}
	c.imports(t, flags, 0)
	c.here.put(t, "kv/own/a", "changed")
	c.here.put(t, "kv/own/new", "created")
	var left atomic.Int64
	address := httptest.NewServer(&httputil.ReverseProxy{Transport: &http.Transport{DisableKeepAlives: true}, Rewrite: func(r *httputil.ProxyRequest) {
		if left.Add(-1) >= 0 {
			r.SetURL(importOK(url.Parse(c.old.url)))
			return
		}
		r.SetURL(importOK(url.Parse(c.here.url + "?" + c.here.query)))
		r.Out.Header.Del("X-Consul-Token")
	}})
	defer address.Close()
	from := flags + "--consul-addr " + address.URL
	for _, mode := range []string{" --prune", " --verify", " --dry-run"} {
		for requests := range int64(6) {
			left.Store(requests)
			c.fails(t, "import consul -n own "+from+mode, "is SuperCluster, not Consul")
		}
	}
	c.imports(t, from+" --from-supercluster", 0)
	c.imports(t, flags+"--prune", 0, "key own/a: kept")
	c.here.want(t, "kv/own/new?raw", "created")
	other := c.in(t, "copy")
	other.imports(t, from+" --from-supercluster", 0)
	other.here.want(t, "kv/own/a?raw", "changed")
}

// The copy of an item must not stay behind when the item becomes one that is skipped.
func (c consulImport) testSkippedLater(t *testing.T) {
	const flags = "--prefix pg/ "
	c.old.put(t, "kv/pg/leader", "node-a")
	c.imports(t, flags, 0)
	c.old.put(t, "kv/pg/leader?acquire="+jsonField(t, c.old.put(t, "session/create", "{}"), "ID"), "node-b")
	c.imports(t, flags+"--verify", 5, "key pg/leader: different")
	c.imports(t, flags+"--prune", 0)
	c.here.want(t, "kv/pg/leader?raw", "node-b")
	c.imports(t, flags+"--verify", 0)
	c.here.put(t, "kv/pg/leader", "local")
	c.imports(t, flags+"--overwrite", 0, "key pg/leader: skipped")
	c.here.want(t, "kv/pg/leader?raw", "local")

	defer c.old.put(t, "catalog/deregister", `{"Node":"later"}`)
	c.old.put(t, "catalog/register", `{"Node":"later","Address":"127.0.9.1","Service":{"Service":"side","Port":1}}`)
	c.report(t, "--only services")
	c.here.want(t, "catalog/node/later", `"side"`)
	c.old.put(t, "catalog/register", `{"Node":"later","Address":"127.0.9.1","Service":{"Service":"side","Port":2,"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"web"}}}`)
	c.report(t, "--only services --prune")
	c.here.want(t, "catalog/node/later", `!"side"`)
}

// report runs an import, whatever its result is.
func (c consulImport) report(t *testing.T, flags string) (r consul.Report, code int) {
	t.Helper()
	out, text, code := c.run(t, "", strings.Fields("import consul -o json -n "+c.namespace+" "+flags)...)
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		t.Fatalf("%s: exit %d: %s%s", flags, code, out, text)
	}
	return r, code
}

func (c consulImport) testDryRun(t *testing.T) {
	list := func(n int, format string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf(format, i)
		}
		return "[" + strings.Join(items, ",") + "]"
	}
	for node, rest := range map[string]string{
		"dry-valid":  `"Service":{"Service":"web"},"Checks":` + list(2, `{"Name":"c%d","ServiceID":"web"}`),
		"dry-checks": `"Service":{"Service":"web"},"Checks":` + list(18, `{"Name":"c%d"}`),
		"dry-flood":  `"Service":{"Service":"web"},"Checks":` + list(300, `{"Name":"c%d"}`),
		"dry-tags":   `"Service":{"Service":"web","Tags":` + list(5000, `"t%d"`) + "}",
	} {
		c.old.put(t, "catalog/register", fmt.Sprintf(`{"Node":%q,"Address":"127.0.9.1",%s}`, node, rest))
	}
	for _, name := range []string{"a", "b", "c", strings.Repeat("n", 20_000)} {
		c.old.put(t, "kv/dry/"+name, strings.Repeat("v", 1000))
	}
	const flags = "--only kv,services --prefix dry/"
	dry, dryCode := c.report(t, flags+" --dry-run")
	c.here.want(t, "catalog/nodes", "!dry-")
	c.here.want(t, "kv/?keys", "!dry/")
	actual, code := c.report(t, flags)
	if dryCode != code || !reflect.DeepEqual(dry.Counts, actual.Counts) || !strings.Contains(fmt.Sprint(dry.Items), "dry-tags/web failed") {
		t.Errorf("the dry run has exit %d and %v, the import %d and %v\n%.200v\n%.200v", dryCode, dry.Counts, code, actual.Counts, dry.Items, actual.Items)
	}
	instances := actual.Counts[consul.KindNode][consul.Created] + actual.Counts[consul.KindService][consul.Created]
	for i, limit := range []string{"--max-entries=2", "--max-bytes=2000", fmt.Sprint("--max-instances=", instances-1)} {
		tenant := fmt.Sprint("small", i)
		c.must(t, "", "tenant", "create", tenant)
		c.must(t, "", "tenant", "quota", tenant, limit)
		c.fails(t, "import consul --dry-run -t "+tenant+" "+flags, "quota")
		c.fails(t, "import consul -t "+tenant+" "+flags, "quota")
	}
	c.readOnly(t)
	line := "import consul --dry-run --http-server " + strings.TrimPrefix(c.here.url, "http://")
	c.fails(t, line+" --prefix dry/a", "Permission denied")
	c.fails(t, line+" --only intentions", "permission denied")
}

func (v vaultImport) testDryRun(t *testing.T) {
	v.put(t, "dry/a", "1")
	v.put(t, "dry/b", "1")
	v.must(t, "", "tenant", "create", "small")
	v.must(t, "", "tenant", "quota", "small", "--max-entries=1")
	v.fails(t, "import vault secret/dry -t small --dry-run", "quota")
	v.fails(t, "import vault secret/dry -t small", "quota")
	v.readOnly(t)
	v.imports(t, "secret/dry/a --dry-run", 3, map[string]string{"secret/dry/a": "failed 0 writing it requires"})
}

func TestImportVault_FromSuperCluster(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	region := startImportRegion(t)
	s := secretCLI{region.server}
	s.must(t, `{"kind":"role","name":"source","rules":[{"verbs":["get","list","reveal"],"kinds":["secret"]}]}`, "apply", "-f", "-")
	s.must(t, `{"kind":"binding","tenant":"default","name":"source","roles":["source"],"subjects":[{"token":"source"}]}`, "apply", "-f", "-")
	useVault(t, "http://"+region.vault, strings.TrimSpace(s.must(t, "", "token", "create", "source")))
	s.must(t, "", "secret", "put", "db", "a=CANARY")
	for _, mode := range []string{"", "--dry-run", "--overwrite"} {
		s.fails(t, "import vault "+mode, "the source is SuperCluster")
	}
	s.must(t, "", "namespace", "create", "copy")
	for _, want := range []string{"copied 1", "unchanged"} {
		if r := s.imports(t, "-n copy", 0, map[string]string{"secret/db": want}); !strings.Contains(fmt.Sprint(r.Warnings), "not Vault") {
			t.Errorf("warnings: %q", r.Warnings)
		}
	}
}

func TestImportEtcd_FromItsOwnRegion(t *testing.T) {
	r := startImportRegion(t)
	r.put("/a", "1")
	from := "--etcd-endpoints " + r.etcd
	for _, mode := range []string{" --verify", " --mirror --dry-run", " --mirror"} {
		r.rejects("the source is the namespace", from+mode)
	}
	other := r.in(t, "copy")
	for _, mode := range []string{"", " --verify"} {
		if got := other.imports(0, from+mode); !got.Verified || !strings.Contains(fmt.Sprint(got.Warnings), "not etcd") {
			t.Errorf("into another namespace: %+v", got)
		}
	}
	s := secretCLI{r.server}
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	s.readOnly(t)
	s.fails(t, "import etcd --verify "+from, "the source is the namespace")
}
