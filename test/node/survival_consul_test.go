package node

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// askConsul returns the status and the body of a response of the Consul API as one text, and its headers.
func (r meshRegion) askConsul(method, path, body string) (string, http.Header) {
	url := "http://" + r.Config.Listen.HTTP + "/v1/" + path
	req := importOK(http.NewRequestWithContext(within(r.t, time.Minute), method, url, strings.NewReader(body)))
	req.Close = true
	res := importOK(http.DefaultClient.Do(req))
	defer res.Body.Close()
	return fmt.Sprintf("%d %s", res.StatusCode, importOK(io.ReadAll(res.Body))), res.Header
}

// wantConsul requires a response that contains a text, and returns it.
func (r meshRegion) wantConsul(method, path, body, want string) string {
	r.t.Helper()
	got, _ := r.askConsul(method, path, body)
	if !strings.Contains(got, want) {
		r.t.Fatalf("%s: %s %s: got %q, want %q", r.Config.Region, method, path, got, want)
	}
	return got
}

func TestSurvival_Consul(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	one, two, blocked := all[0], all[1], make(chan string, 1)
	go func() {
		got, _ := two.askConsul(http.MethodGet, "kv/k?index=1", "")
		blocked <- got
	}()
	surviveEverywhere(all)
	if got := <-blocked; !strings.HasPrefix(got, "50") || !strings.Contains(got, "moving") {
		t.Errorf("a blocking query on the region's store ended with %q", got)
	}

	register := func(r meshRegion, status string) {
		r.wantConsul(http.MethodPut, "catalog/register", `{"Node":"n","Address":"127.0.0.1","Check":{"Name":"c","Status":"`+status+`"}}`, "200")
	}
	create := func(r meshRegion) string {
		var session struct{ ID string }
		created := r.wantConsul(http.MethodPut, "session/create", `{"Node":"n","NodeChecks":["c"],"TTL":"1h","LockDelay":0}`, "200")
		importOK(0, json.Unmarshal([]byte(created[len("200 "):]), &session))
		return session.ID
	}
	register(one, "passing")
	register(two, "passing")
	one.wantConsul(http.MethodPut, "session/create", `{}`, "needs a TTL")
	first, second := create(one), create(two)
	one.wantConsul(http.MethodPut, "kv/k?acquire="+first, "1", "true")
	two.wantConsul(http.MethodPut, "kv/k?acquire="+second, "2", "false")
	two.wantConsul(http.MethodPut, "session/renew/"+first, "", first)
	_, here := one.askConsul(http.MethodGet, "kv/k", "")
	if got, there := one.askConsul(http.MethodGet, "kv/k?dc=dc2", ""); !strings.Contains(got, first) ||
		there.Get("X-Consul-Index") != here.Get("X-Consul-Index") {
		t.Errorf("the other datacenter has %q with the headers %v, and this one %v", got, there, here)
	}

	// Both regions have a node of that name. Each judges only its own session.
	register(two, "critical")
	awaitText(t, "200 []", func() string { return one.wantConsul(http.MethodGet, "session/info/"+second, "", "200") })
	two.wantConsul(http.MethodGet, "kv/k", "", first)
	register(one, "critical")
	if got := two.wantConsul(http.MethodGet, "kv/k?index="+here.Get("X-Consul-Index"), "", "200"); strings.Contains(got, first) {
		t.Errorf("the lock has outlived the check of its session: %s", got)
	}

	key, node := `{"KV":{"Verb":"set","Key":"t"}}`, `{"Node":{"Verb":"set","Node":{"Node":"m","Address":"127.0.0.1"}}}`
	one.wantConsul(http.MethodPut, "txn", "["+key+","+node+"]", "cannot combine keys with the catalog")
	one.wantConsul(http.MethodPut, "txn", "["+key+"]", "200")
	one.wantConsul(http.MethodPut, "txn", "["+node+"]", "200")
	one.wantConsul(http.MethodPut, "txn", `[{"Node":{"Verb":"get","Node":{"Node":"m"}}}]`, "200")
	one.wantConsul(http.MethodPut, "txn", `[{"Node":{"Verb":"get","Node":{"Node":"x"}}}]`, "409")
	one.wantConsul(http.MethodPost, "query", `{"Session":"`+first+`","Service":{"Service":"web"}}`, "cannot have a session")
	one.wantConsul(http.MethodPut, "event/fire/deploy", "", "200")
	two.wantConsul(http.MethodGet, "event/list", "", "deploy")

	for _, other := range []string{"dc2", "dc3"} {
		importOK(0, d.SetCut("dc1", other, true))
	}
	knownLeader := func(path string) string {
		_, header := one.askConsul(http.MethodGet, path, "")
		return header.Get("X-Consul-KnownLeader")
	}
	awaitText(t, "false", func() string { return knownLeader("kv/t?stale") })
	if got := knownLeader("catalog/nodes"); got != "true" {
		t.Errorf("the catalog of a region that is cut off has X-Consul-KnownLeader %q", got)
	}
}

func TestSurvival_ConsulIntentionsCompareAndSet(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	surviveEverywhere(all)
	entry := func(sources ...string) string {
		for i, name := range sources {
			sources[i] = `{"Name":"` + name + `","Action":"deny"}`
		}
		return `{"Kind":"service-intentions","Name":"api","Sources":[` + strings.Join(sources, ",") + `]}`
	}
	results := make(chan string, len(all))
	for _, r := range all {
		go func() {
			got, _ := r.askConsul(http.MethodPut, "config?cas=0", entry(r.Config.Region, "web"+r.Config.Region))
			results <- strings.TrimSpace(got)
		}()
	}
	got := []string{<-results, <-results, <-results}
	slices.Sort(got)
	if !slices.Equal(got, []string{"200 false", "200 false", "200 true"}) {
		t.Fatalf("three regions created the entry at once: %q", got)
	}
	indexIn := func(r meshRegion) string {
		var read struct{ ModifyIndex uint64 }
		importOK(0, json.Unmarshal([]byte(r.wantConsul(http.MethodGet, "config/service-intentions/api", "", "200")[len("200 "):]), &read))
		return fmt.Sprint(read.ModifyIndex)
	}
	one, two := indexIn(all[0]), indexIn(all[1])
	all[1].wantConsul(http.MethodPut, "config?cas="+two, entry("batch"), "200 true")
	all[0].wantConsul(http.MethodPut, "config?cas="+one, entry("late"), "200 false")
	if got := all[0].wantConsul(http.MethodGet, "config/service-intentions/api", "", `"batch"`); strings.Contains(got, "webdc") {
		t.Errorf("the former sources remain: %s", got)
	}
	all[0].wantConsul(http.MethodDelete, "config/service-intentions/api?cas="+indexIn(all[0]), "", "200 true")
	all[0].wantConsul(http.MethodGet, "config/service-intentions/api", "", "404")
}
