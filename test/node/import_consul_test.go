//go:build full

package node

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/migrate/consul"
	"supercluster/test/testutil/testio"
)

func TestImportConsul(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	old := startImportedConsul(t)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "CONSUL_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("CONSUL_HTTP_ADDR", strings.TrimPrefix(old.url, "http://"))
	t.Setenv("CONSUL_HTTP_TOKEN", consulRootToken)
	withSecretCLI(t, func(s secretCLI) {
		address := regexp.MustCompile(`"http_?[aA]ddress": ?"([^"]+)"`).FindStringSubmatch(s.must(t, "", "members", "-o", "json"))
		c := consulImport{secretCLI: s, old: old, here: consulSide{url: "http://" + address[1]}}
		t.Run("keys", c.in(t, "keys").testKeys)
		t.Run("changed keys", c.in(t, "changes").testChangedKeys)
		t.Run("edited", c.in(t, "edited").testEditedHere)
		t.Run("restored", c.testRestoredRegion)
		t.Run("catalog", c.in(t, "catalog").testCatalog)
		t.Run("intentions", c.in(t, "mesh").testIntentions)
		t.Run("lost data", c.in(t, "lost").testLostData)
		t.Run("server name", c.in(t, "clash").testServerName)
		t.Run("taken ID", c.in(t, "taken").testTakenID)
		t.Run("prefix", c.in(t, "prefix").testPrefix)
		t.Run("own API", c.in(t, "own").testOwnAPI)
		t.Run("skipped later", c.in(t, "later").testSkippedLater)
		t.Run("dry run", c.in(t, "dry").testDryRun)
		t.Run("access", c.in(t, "access").testAccess)
		t.Run("ACLs", c.in(t, "acl").testACLs)
	})
}

type importedKey struct {
	Verb  string `json:",omitempty"`
	Key   string
	Value []byte
	Flags uint64
}

func (s consulSide) tree(t *testing.T, prefix string) (keys []importedKey) {
	t.Helper()
	if err := json.Unmarshal([]byte(s.do(t, http.MethodGet, "kv/"+prefix+"?recurse", "")), &keys); err != nil {
		t.Fatal(err)
	}
	return keys
}

// Other tools have lost the slash of folders (hashicorp/consul#10906, #13562, hashicorp/consul-replicate#25), and
// confused a prefix with a folder (hashicorp/consul-replicate#48).
func (c consulImport) testKeys(t *testing.T) {
	random := rand.NewChaCha8([32]byte{44})
	names := []string{"a", "a/", "a//b", "a/../b", "a/ b?c#d%2F+", "a/größe", "ab"}
	for i := range 150 {
		names = append(names, fmt.Sprint("a/many/", i))
	}
	for batch := range slices.Chunk(names, 64) {
		var ops []map[string]importedKey
		for _, name := range batch {
			value := make([]byte, random.Uint64()%4*50)
			_, _ = random.Read(value)
			ops = append(ops, map[string]importedKey{"KV": {"set", name, value, random.Uint64()}})
		}
		body, _ := json.Marshal(ops)
		c.old.put(t, "txn", string(body))
	}
	for i := range 3 {
		c.old.put(t, fmt.Sprint("kv/a/large", i), strings.Repeat("x", 512<<10))
	}
	c.imports(t, "--only kv --dry-run", 0)
	c.here.want(t, "kv/?keys", "[]")
	if r := c.imports(t, "--only kv --prefix a/", 0); r.Total(consul.Created) != len(names)+1 {
		t.Errorf("the import of a/ has the counts %v", r.Counts)
	}
	c.imports(t, "--only kv --verify", 5, "key a: different: it is missing here", "key ab: different")
	c.imports(t, "--only kv", 0)
	if !reflect.DeepEqual(c.old.tree(t, "a"), c.here.tree(t, "a")) {
		t.Error("the keys differ")
	}
	before := c.here.do(t, http.MethodGet, "kv/?recurse", "")
	if c.imports(t, "--only kv --overwrite --prune", 0); c.here.do(t, http.MethodGet, "kv/?recurse", "") != before {
		t.Error("an import without changes wrote something")
	}
	c.imports(t, "--only kv --verify", 0)

	session := jsonField(t, c.old.put(t, "session/create", `{"Name":"patroni"}`), "ID")
	c.old.put(t, "kv/b/leader?acquire="+session, "pg1")
	c.old.put(t, "kv/b/huge", strings.Repeat("x", 512<<10+1))
	c.old.put(t, "kv/b/%FF", "")
	c.old.put(t, "kv/b/small", "copied")
	c.old.do(t, http.MethodPost, "query", `{"Name":"nearest","Token":"`+consulRootToken+`","Service":{"Service":"db"}}`)
	c.old.put(t, "config", `{"Kind":"service-defaults","Name":"db","Protocol":"tcp"}`)
	r := c.imports(t, "--only kv --prefix b/", 5,
		"key b/huge: failed: its value has 524289 bytes", "key b/leader: skipped: a session", "key b/\uFFFD: failed: its name is not valid")
	c.here.want(t, "kv/b?keys", `["b/small"]`)
	var left []string
	for _, n := range r.NotCopied {
		left = append(left, fmt.Sprint(n.What, " ", len(n.Names)))
	}
	if want := []string{"sessions 1", "prepared queries 1", "ACL tokens 2", "ACL policies 1", "service-defaults config entries 1"}; !slices.Equal(left, want) {
		t.Errorf("not copied: %+v, want %q", r.NotCopied, want)
	}
}

func (c consulImport) testChangedKeys(t *testing.T) {
	const flags = "--only kv --prefix c/ "
	for _, name := range []string{"both", "deleted", "locked", "moved", "own", "removed", "reused"} {
		c.old.put(t, "kv/c/"+name, "first")
	}
	c.here.put(t, "kv/c/own", "here")
	c.here.put(t, "kv/c/extra", "here")
	c.imports(t, flags, 0, "key c/own: kept: it exists here")
	for _, name := range []string{"both", "locked", "moved"} {
		c.old.put(t, "kv/c/"+name, "second")
	}
	c.old.do(t, http.MethodDelete, "kv/c/re?recurse", "")
	c.here.put(t, "kv/c/both", "here")
	c.here.put(t, "kv/c/reused", "here")
	c.here.put(t, "kv/c/locked?acquire="+jsonField(t, c.here.put(t, "session/create", "{}"), "ID"), "here")
	c.here.do(t, http.MethodDelete, "kv/c/deleted", "")
	wantValues := func(want string) {
		t.Helper()
		var got []string
		for _, k := range c.here.tree(t, "c/") {
			got = append(got, k.Key[2:]+"="+string(k.Value))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %q, want %s", got, want)
		}
	}
	items := []string{
		"key c/both: kept: it was changed here", "key c/deleted: kept: it was deleted here", "key c/locked: skipped: a session holds it here",
		"key c/own: kept", "key c/removed: kept: it was removed from Consul; --prune", "key c/reused: kept: it was removed from Consul, but changed here; --prune --overwrite",
	}
	c.imports(t, flags, 0, items...)
	wantValues("both=here extra=here locked=here moved=second own=here removed=first reused=here")
	items[4] = "key c/removed: deleted"
	c.imports(t, flags+"--prune", 0, items...)
	wantValues("both=here extra=here locked=here moved=second own=here reused=here")
	c.imports(t, flags+"--prune --overwrite", 0, items[2], "key c/reused: deleted")
	wantValues("both=second deleted=first extra=here locked=here moved=second own=first")
}

func (c consulImport) testCatalog(t *testing.T) {
	register := func(node, rest string) {
		c.old.put(t, "catalog/register", fmt.Sprintf(`{"Node":"Host-%[1]s","Address":"192.0.2.%[1]s","ID":"11111111-1111-1111-1111-11111111111%[1]s",
			"NodeMeta":{"rack":"r1"},%s}`, node, rest))
	}
	web := func(node, serf, status string) {
		register(node, fmt.Sprintf(`"Service":{"ID":"web/1","Service":"Web_App","Port":80,"Tags":["b","a"],"Meta":{"v":"1"},"Weights":{"Passing":3,"Warning":2}},
			"Checks":[{"CheckID":"serfHealth","Name":"Serf","Status":%q},
			{"CheckID":"up","Name":"Up","ServiceID":"web/1","Status":%q,"Definition":{"TCP":"192.0.2.1:80","Interval":"5s"}}]`, serf, status))
	}
	web("1", "passing", "passing")
	web("2", "critical", "passing")
	web("3", "passing", "passing")
	register("3", `"Check":{"CheckID":"_service_maintenance:web/1","Name":"M","ServiceID":"web/1","Notes":"upgrade","Status":"critical"}`)
	register("1", `"Service":{"Service":"web-proxy","Kind":"connect-proxy","Port":21000,"Proxy":{"DestinationServiceName":"web"}}`)
	register("1", `"Service":{"Service":"web.app"}`)
	const flags = "--only services "
	proxy, server := "service host-1/web-proxy: skipped: it is a connect-proxy", "node old-server: skipped: it is a Consul server"
	for _, mode := range []string{"--dry-run", ""} {
		r := c.imports(t, flags+mode, 5, server, proxy, "service host-1/web.app: failed: the names")
		if r.StaticChecks != 3 || len(r.Warnings) != 2 {
			t.Errorf("%d static checks, warnings %q", r.StaticChecks, r.Warnings)
		}
	}
	c.here.want(t, "health/service/Web_App?passing", `"Host-1"`, `!Host-2`, `!Host-3`, `"Tags":["b","a"]`, `"Warning":2`, `"rack":"r1"`, `!serfHealth`)
	c.old.put(t, "catalog/deregister", `{"Node":"Host-1","ServiceID":"web.app"}`)
	c.imports(t, flags+"--verify", 0, server, proxy)

	web("1", "passing", "critical")
	web("2", "passing", "passing")
	c.old.put(t, "catalog/deregister", `{"Node":"Host-3","CheckID":"_service_maintenance:web/1"}`)
	c.imports(t, flags, 0, server, proxy)
	c.here.want(t, "health/service/Web_App?passing", `!Host-1`, `Host-2`, `Host-3`)

	// An agent with another ID takes over a node, and its services are no longer the import's.
	c.here.put(t, "catalog/register", `{"Node":"host-2","Address":"192.0.2.2","ID":"22222222-1111-1111-1111-111111111111",
		"Check":{"CheckID":"serfHealth","Status":"passing","Definition":{"TTL":"10m"}}}`)
	web("2", "critical", "critical")
	c.old.put(t, "catalog/deregister", `{"Node":"Host-3"}`)
	c.imports(t, flags+"--prune --overwrite", 0, "node host-2: skipped: it belongs to an agent", "node host-3: deleted", server, proxy,
		"service host-2/web/1: skipped", "service host-3/web/1: deleted")
	c.old.put(t, "catalog/deregister", `{"Node":"Host-2"}`)
	c.old.put(t, "catalog/deregister", `{"Node":"Host-1"}`)
	c.here.put(t, "catalog/register", `{"Node":"Host-1","SkipNodeUpdate":true,"Service":{"Service":"new"}}`)
	c.imports(t, flags+"--prune", 0, "node host-1: kept: it was removed from Consul, but has other", server, "service host-1/web/1: deleted")
	c.here.want(t, "health/service/Web_App?passing", `!Host-1`, `Host-2`, `!Host-3`)
	c.here.want(t, "catalog/service/new", `Host-1`)
}

func (c consulImport) testIntentions(t *testing.T) {
	create := func(source, destination, action string) string {
		body := fmt.Sprintf(`{"SourceName":%q,"DestinationName":%q,"Action":%q,"Meta":{"team":"a"}}`, source, destination, action)
		return "connect/intentions/" + jsonField(t, c.old.do(t, http.MethodPost, "connect/intentions", body), "ID")
	}
	wantList := func(kind string, rows ...string) {
		t.Helper()
		out := c.must(t, "", "get", kind, "-n", c.namespace, "-o", "json")
		got := regexp.MustCompile(`INTENTION_ACTION_\w+`).FindAllString(out, -1)
		if slices.Sort(got); strings.ReplaceAll(strings.Join(got, " "), "INTENTION_ACTION_", "") != strings.Join(rows, " ") {
			t.Errorf("want %q in %s", rows, out)
		}
	}
	const flags = "--only intentions "
	web := create("web", "db", "allow")
	create("Batch_Job", "db", "deny")
	create("*", "cache", "allow")
	c.imports(t, flags, 0)
	c.imports(t, flags+"--verify", 0)
	wantList("intention", "ALLOW", "ALLOW", "DENY")
	wantList("mesh", "DENY") // the default of Consul's ACLs

	c.old.put(t, web, `{"SourceName":"web","DestinationName":"db","SourceNS":"default","DestinationNS":"default","SourceType":"consul","Action":"deny"}`)
	c.imports(t, flags, 0)
	wantList("intention", "ALLOW", "DENY", "DENY")
	c.old.do(t, http.MethodDelete, web, "")
	c.imports(t, flags+"--prune", 0, "intention web => db: deleted")
	wantList("intention", "ALLOW", "DENY")

	create("guest", "*", "deny")
	create("*", "*", "allow")
	if r := c.imports(t, flags, 5, "intention * => *: skipped: allow: it would admit", "intention guest => *: skipped: deny: Unsupported"); r.MissingDenies != 1 {
		t.Errorf("%d missing denies", r.MissingDenies)
	}
	wantList("mesh", "DENY")
}

func (c consulImport) testAccess(t *testing.T) {
	const flags = "--only kv --prefix d/ "
	c.old.put(t, "kv/d/open", "1")
	c.old.put(t, "kv/d/secret", "CANARY")
	c.old.put(t, "acl/policy", `{"Name":"open","Rules":"key \"d/open\" { policy = \"read\" }"}`)
	file := filepath.Join(t.TempDir(), "token")
	token := jsonField(t, c.old.put(t, "acl/token", `{"Policies":[{"Name":"open"}]}`), "SecretID")
	testio.WriteFile(t, file, "\xef\xbb\xbf"+token+"\r\n")
	if r := c.imports(t, flags+"--consul-token-file "+file, 0); r.Total(consul.Created) != 1 || !strings.Contains(fmt.Sprint(r.Warnings), "ACLs may hide") {
		t.Errorf("a limited token: %+v", r)
	}

	// Newer versions report what their ACLs hide. This proxy also fails its first request.
	upstream, _ := url.Parse(c.old.url)
	proxy, transport := httputil.NewSingleHostReverseProxy(upstream), &http.Transport{DisableKeepAlives: true}
	var requests atomic.Int64
	proxy.Transport = transport
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			http.Error(w, "No cluster leader", http.StatusInternalServerError)
			return
		}
		w.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()
	c.old.do(t, http.MethodDelete, "kv/d/open", "")
	c.imports(t, flags+"--prune --consul-addr "+server.URL, 3)
	c.here.want(t, "kv/d/?keys", `["d/open","d/secret"]`)

	for line, want := range map[string]int{
		"--prune --consul-token-file " + file: 3, "--only keys": 2, "--only services --prefix a": 2,
		"--verify --prune": 2, "--datacenter none": 2,
		"--consul-addr " + c.here.url: 2, "--consul-addr http://user:CANARY@127.0.0.1": 2, "--consul-token-file CANARY": 2, "-n none": 4,
	} {
		if out, text, code := c.run(t, "", append([]string{"import", "consul"}, strings.Fields(line)...)...); code != want || strings.Contains(out+text, "CANARY") {
			t.Errorf("%s: exit %d, want %d: %s%s", line, code, want, out, text)
		}
	}
}
