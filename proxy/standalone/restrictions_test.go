package standalone

import (
	"context"
	"encoding/pem"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
)

// servedDuring returns the description and the routes of each state through which a reload leads the proxy.
func servedDuring(t *testing.T, before, after string, describe func(*registry.View, *pb.Gateway) []string) string {
	path, in := filepath.Join(t.TempDir(), "lb.yaml"), registry.NamespaceOf("", "")
	testio.WriteFile(t, path, before)
	r, _, err := New(Config{
		ReadFile: os.ReadFile, Remark: docfile.Discard,
		Paths: []string{path}, Proxy: Proxy{Namespace: in, Gateway: "edge"}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	r.store.replace(r.current, nil)
	testio.WriteFile(t, path, after)
	if r.current, err = r.load(examine(r.cfg.Paths)); err != nil {
		t.Fatal(err)
	}
	var states []string
	note := func() {
		v := r.store.served.View()
		g, _ := v.Gateway(registry.GatewayKey{NamespaceKey: in, Name: "edge"})
		words := describe(v, g.Message)
		for route := range v.Routes(in.Tenant, in.Namespace) {
			words = append(words, route.Key.Name)
		}
		states = append(states, strings.Join(words, " "))
	}
	r.store.complete = func(_ *configuration, rec record.Record) record.Record { note(); return rec }
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // there is no proxy to wait for
	if want, report := len(r.store.differences(r.current)), r.apply(ctx); report.Changed != want {
		t.Errorf("%d records changed, want %d", report.Changed, want)
	}
	note()
	return strings.Join(slices.Compact(states)[1:], ", ")
}

func edgeFile(route string, listeners ...string) string {
	return "- {kind: route, name: " + route + ", hosts: [a.example], answer: {status: 200}}\n" +
		"- {kind: gateway, name: edge, listeners: [{name: web, port: 8080" + strings.Join(listeners, "}, {") + "}]}\n"
}

// expectStates checks rows of the old files, the new files and the states in between.
func expectStates(t *testing.T, describe func(*registry.View, *pb.Gateway) []string, rows [][3]string) {
	for i, tt := range rows {
		if got := servedDuring(t, tt[0], tt[1], describe); got != tt[2] {
			t.Errorf("row %d: got %s, want %s", i, got, tt[2])
		}
	}
}

func TestReload_RestrictsListenersFirst(t *testing.T) {
	describe := func(_ *registry.View, g *pb.Gateway) (words []string) {
		for _, l := range g.GetListeners() {
			words = append(words, fmt.Sprint(l.GetName(), l.GetAllowClients(), l.GetDenyClients()))
		}
		return words
	}
	const inside, outside, second = ", allow_clients: [10.0.0.0/8]", ", deny_clients: [192.0.2.0/24]", "name: open, port: 8081"
	expectStates(t, describe, [][3]string{
		{edgeFile("a", ""), edgeFile("b", ""), "web[] [] b"},
		{edgeFile("a", ""), edgeFile("b", inside), "web[10.0.0.0/8] [] a, web[10.0.0.0/8] [] b"},
		{edgeFile("a", inside), edgeFile("b", ""), "web[10.0.0.0/8] [] b, web[] [] b"},
		{edgeFile("a", ", allow_clients: [10.1.0.0/16]"), edgeFile("b", inside), "web[10.1.0.0/16] [] b, web[10.0.0.0/8] [] b"},
		{
			edgeFile("a", outside), edgeFile("b", inside),
			"web[10.0.0.0/8] [192.0.2.0/24] a, web[10.0.0.0/8] [192.0.2.0/24] b, web[10.0.0.0/8] [] b",
		},
		{edgeFile("a", "", second), edgeFile("b", ""), "web[] [] a, web[] [] b"},
		{edgeFile("a", ""), edgeFile("b", "", second), "web[] [] b, web[] [] open[] [] b"},
	})
}

func TestReload_ServesOnlyCommonSocketsWhileAListenerMoves(t *testing.T) {
	describe := func(_ *registry.View, g *pb.Gateway) (words []string) {
		for _, l := range g.GetListeners() {
			if len(l.GetDenyClients()) == 0 {
				words = append(words, l.GetAddress())
			}
		}
		return words
	}
	const all, first, second = ", address: 0.0.0.0", ", address: 127.0.0.1", ", address: 127.0.0.2"
	expectStates(t, describe, [][3]string{
		{edgeFile("a", first), edgeFile("b", second), "a, b, 127.0.0.2 b"},
		{edgeFile("a", all), edgeFile("b", first), "127.0.0.1 a, 127.0.0.1 b"},
		{edgeFile("a", first), edgeFile("b", all), "127.0.0.1 b, 0.0.0.0 b"},
	})
}

func TestReload_ClosesListenersThatCannotBeRestricted(t *testing.T) {
	site := filepath.Join(t.TempDir(), "site")
	testca.Write(site, testca.New().Issue(testca.Names("a.example")))
	cas := map[string]string{}
	for _, name := range []string{"X", "Y"} {
		cas[name] = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: testca.New().Issue().Certificate[0]}))
	}
	describe := func(_ *registry.View, g *pb.Gateway) (words []string) {
		for _, l := range g.GetListeners() {
			word := strings.ToLower(strings.TrimPrefix(l.GetProtocol().String(), "LISTENER_PROTOCOL_"))
			for _, name := range []string{"X", "Y"} {
				if strings.Contains(l.GetClients().GetCa()+l.GetClientCas()["a.example"], strings.TrimSpace(cas[name])) {
					word += name
				}
			}
			if slices.Equal(l.GetDenyClients(), []string{"0.0.0.0/0", "::/0"}) {
				word = "closed"
			}
			words = append(words, word)
		}
		return words
	}
	https := fmt.Sprintf(", protocol: https, certificates: [{certificate: %s.pem, key: %[1]s.key}]", site)
	named := func(ca string) string {
		return https + fmt.Sprintf(", separate_hosts: [a.example], client_cas: {a.example: %q}", ca)
	}
	all := func(ca string) string { return https + fmt.Sprintf(", clients: {ca: %q}", ca) }
	x, y := cas["X"], cas["Y"]
	expectStates(t, describe, [][3]string{
		{edgeFile("a", ""), edgeFile("b", https), "closed a, closed b, https b"},
		{edgeFile("a", ""), edgeFile("b", ", protocol: udp, forward: [{service: dns}]"), "closed a, udp b"},
		{edgeFile("a", ""), edgeFile("b", ", proxy_protocol: true"), "closed a, closed b, http b"},
		{edgeFile("a", ", allow_clients: [10.0.0.0/8]"), edgeFile("b", ", allow_clients: [192.0.2.0/24]"), "closed a, closed b, http b"},
		{edgeFile("a", ""), strings.Replace(edgeFile("b", https), "web, port: 8080", "tls, port: 8443", 1), "closed a, closed b, https b"},
		{edgeFile("a", named(x)), edgeFile("b", named(y)), "https a, https b, httpsY b"},
		{edgeFile("a", named(x)), edgeFile("b", named(x+y)), "httpsX b, httpsXY b"},
		{edgeFile("a", named(x+y)), edgeFile("b", named(y)), "httpsY a, httpsY b"},
		{edgeFile("a", named(x)), edgeFile("b", all(x)), "closed a, closed b, httpsX b"},
		{edgeFile("a", all(x)), edgeFile("b", all(y)), "closed a, closed b, httpsY b"},
		{edgeFile("a", all(x)), edgeFile("b", all(x+y)), "httpsX b, httpsXY b"},
		// Nothing needs an order while the routes stay the same.
		{edgeFile("a", ""), edgeFile("a", https), "https a"},
		{edgeFile("a", all(x)), edgeFile("a", all(y)), "httpsY a"},
	})
}

func withKeys(name, settings string, keys ...string) string {
	for i, key := range keys {
		keys[i] = fmt.Sprintf("{name: %s, hash: '%s'}", key, registry.HashKey(key))
	}
	return fmt.Sprintf("- {kind: consumer, name: %s, keys: [%s]%s}\n", name, strings.Join(keys, ", "), settings)
}

func TestReload_RevokesCredentialsFirst(t *testing.T) {
	describe := func(v *registry.View, _ *pb.Gateway) (words []string) {
		for c := range v.Consumers(registry.NamespaceOf("", "")) {
			for _, key := range c.Message.GetKeys() {
				if !c.Message.GetDisabled() && key.GetExpires() == nil {
					words = append(words, key.GetName()+c.Message.GetPlan())
				}
			}
			if hash := c.Message.GetPasswordHash(); hash != "" {
				words = append(words, hash[len(hash)-2:])
			}
		}
		return words
	}
	password := func(end string) string { return ", password_hash: '$2a$04$" + strings.Repeat(".", 51) + end + "'" }
	a, b, one := edgeFile("a", ""), edgeFile("b", ""), withKeys("ann", "", "k1")
	gold, free := withKeys("ann", ", plan: gold", "k1"), withKeys("ann", ", plan: free", "k1")
	only := func(plan string) string {
		return "- {kind: access, name: plans, target: {kind: gateway, name: edge}, api_key: {}, allow: [{plans: [" + plan + "]}]}\n"
	}
	expiring := strings.Replace(one, "name: k1", "name: k1, expires: '2020-01-01T00:00:00Z'", 1)
	expectStates(t, describe, [][3]string{
		{a + one, b + one, "k1 b"},
		{a + one, b, "a, b"},
		{a, b + one, "k1 b"},
		{a + one, b + withKeys("bob", "", "k1"), "k1 b"},
		{a + withKeys("ann", "", "k1", "k2"), b + withKeys("ann", "", "k2", "k3"), "k2 a, k2 k3 b"},
		{a + one, b + withKeys("ann", ", disabled: true", "k1"), "a, b"},
		{a + one, b + expiring, "a, b"},
		{a + withKeys("ann", password("p1"), "k1"), b + withKeys("ann", password("p2"), "k1"), "k1 a, k1 p2 b"},
		{a + gold, b + free, "k1free b"},
		{a + one, a + withKeys("ann", ", plan: gold", "k2"), "k2gold a"},
		// A new policy may refer to a name or a plan, and a changed one may also have allowed more.
		{a, a + one + only("gold"), "k1 a"},
		{a + gold, b + free + only("gold"), "k1 a, k1free b"},
		{a + one, b + withKeys("bob", "", "k1") + only("gold"), "a, k1 b"},
		{a + only("free"), b + free + only("gold"), "b, k1free b"},
		{a + gold + only("free"), b + free + only("gold"), "k1 a, k1 b, k1free b"},
	})
}

func TestReload_AwaitsTheConsumersOfTheProxy(t *testing.T) {
	calls := 0
	r := &Region{store: newStore(), cfg: Config{Consumers: func() []*pb.Consumer {
		if calls++; calls < 3 {
			return []*pb.Consumer{{Name: "revoked"}}
		}
		return nil
	}}}
	r.awaitConsumers(t.Context())
	if calls != 3 {
		t.Errorf("the wait ended after %d calls, want 3", calls)
	}
}
