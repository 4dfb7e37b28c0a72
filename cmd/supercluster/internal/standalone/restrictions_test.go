package standalone

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"supercluster/cmd/supercluster/cli"
	"supercluster/region/record"
	"supercluster/registry"
)

// servedDuring returns the listeners and routes of each state through which a reload leads the proxy.
func servedDuring(t *testing.T, before, after string) string {
	path, in := filepath.Join(t.TempDir(), "lb.yaml"), registry.NamespaceOf("", "")
	write(t, path, before)
	r, _, err := New(Config{
		App: &cli.App{Err: io.Discard}, Paths: []string{path}, Proxy: Proxy{Namespace: in, Gateway: "edge"}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	r.store.replace(r.current, nil)
	write(t, path, after)
	if r.current, err = r.load(examine(r.cfg.Paths)); err != nil {
		t.Fatal(err)
	}
	var states []string
	note := func() {
		v := r.store.served.View()
		g, _ := v.Gateway(registry.GatewayKey{NamespaceKey: in, Name: "edge"})
		var words []string
		for _, l := range g.Message.GetListeners() {
			words = append(words, fmt.Sprint(l.GetName(), l.GetAllowClients(), l.GetDenyClients()))
		}
		for route := range v.Routes(in.Tenant, in.Namespace) {
			words = append(words, route.Key.Name)
		}
		states = append(states, strings.Join(words, " "))
	}
	r.store.complete = func(_ *configuration, rec record.Record) record.Record { note(); return rec }
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // there is no proxy to wait for
	if report := r.apply(ctx); report.Changed != 2 && report.Changed != 3 {
		t.Errorf("%d records changed, want two routes and at most the gateway", report.Changed)
	}
	note()
	return strings.Join(slices.Compact(states)[1:], ", ")
}

func TestReload_RestrictsListenersFirst(t *testing.T) {
	file := func(route string, listeners ...string) string {
		return "- {kind: route, name: " + route + ", hosts: [a.example], answer: {status: 200}}\n" +
			"- {kind: gateway, name: edge, listeners: [{name: web, port: 8080" + strings.Join(listeners, "}, {") + "}]}\n"
	}
	const inside, outside, second = ", allow_clients: [10.0.0.0/8]", ", deny_clients: [192.0.2.0/24]", "name: open, port: 8081"
	for _, tt := range [][3]string{
		{file("a", ""), file("b", ""), "web[] [] b"},
		{file("a", ""), file("b", inside), "web[10.0.0.0/8] [] a, web[10.0.0.0/8] [] b"},
		{file("a", inside), file("b", ""), "web[10.0.0.0/8] [] b, web[] [] b"},
		{file("a", ", allow_clients: [10.1.0.0/16]"), file("b", inside), "web[10.1.0.0/16] [] b, web[10.0.0.0/8] [] b"},
		{
			file("a", outside), file("b", inside),
			"web[10.0.0.0/8] [192.0.2.0/24] a, web[10.0.0.0/8] [192.0.2.0/24] b, web[10.0.0.0/8] [] b",
		},
		{file("a", ", address: 127.0.0.1"), file("b", ", address: '::1'"+inside), "web[10.0.0.0/8] [] a, web[10.0.0.0/8] [] b"},
		{file("a", "", second), file("b", ""), "web[] [] a, web[] [] b"},
		{file("a", ""), file("b", "", second), "web[] [] b, web[] [] open[] [] b"},
	} {
		if got := servedDuring(t, tt[0], tt[1]); got != tt[2] {
			t.Errorf("from\n%sto\n%sgot %s, want %s", tt[0], tt[1], got, tt[2])
		}
	}
}
