package kubernetes

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discovery"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testdiscovery"
	"supercluster/test/testutil/testio"
)

// fakeAPI serves one slice on each page, and the events that it is sent. An empty event ends a watch.
type fakeAPI struct {
	events chan string

	mu       sync.Mutex
	slices   []string
	requests []*http.Request
}

func (f *fakeAPI) set(slices ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.slices = slices
}

func (f *fakeAPI) last() *http.Request {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.requests[len(f.requests)-1]
}

func (f *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	f.requests = append(f.requests, r)
	all := f.slices
	f.mu.Unlock()
	if !r.URL.Query().Has("watch") {
		at, next := len(r.FormValue("continue")), ""
		if at+1 < len(all) {
			next = strings.Repeat("x", at+1)
		}
		fmt.Fprintf(w, `{"metadata": {"resourceVersion": "7", "continue": %q}, "items": [%s]}`, next, all[at])
		return
	}
	for {
		_ = http.NewResponseController(w).Flush()
		select {
		case <-r.Context().Done():
			return
		case e := <-f.events:
			if e == "" {
				return
			}
			_, _ = io.WriteString(w, e)
		}
	}
}

func (f *fakeAPI) send(kind, object string) {
	f.events <- fmt.Sprintf(`{"type": %q, "object": %s}`, kind, object)
}

// sliceOf returns a slice with one pod. Slices with higher addresses are younger.
func sliceOf(namespace, name, service, address string) string {
	family := map[bool]string{false: "IPv4", true: "IPv6"}[strings.Contains(address, ":")]
	return fmt.Sprintf(`{"metadata": {"namespace": %q, "name": %q, "resourceVersion": "8", "creationTimestamp": %[4]q, "labels": {"kubernetes.io/service-name": %[3]q}},
		"addressType": %[5]q, "ports": [{"port": 80}], "endpoints": [{"addresses": [%[4]q], "targetRef": {"kind": "Pod", "name": "pod"}}]}`,
		namespace, name, service, address, family)
}

func follow(t *testing.T, spec *pb.KubernetesDiscovery, slices ...string) (*testdiscovery.Rig, *fakeAPI, <-chan error) {
	r, api := testdiscovery.New(t), &fakeAPI{events: make(chan string), slices: slices}
	r.Serve(api, nil)
	spec.Address, spec.TokenSecret = "http://api.test/cluster/", "token"
	return r, api, r.Follow(r.Provider(New, &pb.Discovery{Kubernetes: spec}))
}

func TestFollow_ResumesFromBookmarksAndListsAfterExpiry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, api, result := follow(t, &pb.KubernetesDiscovery{Namespaces: []string{"shop"}, Selector: "a in (b)"},
			sliceOf("shop", "a", "a", "10.0.0.1"), sliceOf("shop", "x", "excluded", "10.0.0.9"), sliceOf("shop", "y", "", "10.0.0.9"), sliceOf("shop", "b", "b", "10.0.0.2"))
		r.Expect("a/pod 10.0.0.1:80 PASSING", "b/pod 10.0.0.2:80 PASSING")
		api.send("MODIFIED", sliceOf("shop", "a", "renamed", "10.0.0.1"))
		api.send("DELETED", sliceOf("shop", "b", "b", "10.0.0.2"))
		api.send("BOOKMARK", `{"metadata": {"resourceVersion": "99"}, "endpoints": null, "ports": null}`)
		r.SetSecret("rotated")
		api.events <- ""
		r.Expect("renamed/pod 10.0.0.1:80 PASSING")
		last := api.last()
		got := fmt.Sprintln(last.URL.Path, last.FormValue("resourceVersion"), last.FormValue("labelSelector"), last.Header.Get("Authorization"))
		if want := "/cluster/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices 99 a in (b) Bearer rotated\n"; got != want {
			t.Errorf("the watch was renewed with %q, want %q", got, want)
		}
		api.set(sliceOf("shop", "c", "c", "10.0.0.3"))
		api.send("ERROR", `{"kind": "Status", "code": 410, "message": "too old"}`)
		r.Expect("c/pod 10.0.0.3:80 PASSING")
		r.Fails(result, "did not respond in time") // the connection stays open, but nothing arrives
		r.Expect("c/pod 10.0.0.3:80 PASSING")
	})
}

func TestFollow_ListsAgainWhenWatchesStayQuiet(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, api, _ := follow(t, &pb.KubernetesDiscovery{}, sliceOf("shop", "a", "a", "10.0.0.1"))
		r.Expect("a/pod 10.0.0.1:80 PASSING")
		api.set(sliceOf("shop", "a", "a", "10.0.0.2"))
		for range relistEvery/watchTime + 1 {
			time.Sleep(watchTime)
			api.events <- ""
		}
		r.Expect("a/pod 10.0.0.2:80 PASSING")
	})
}

func TestFollow_NeverMergesNamespaces(t *testing.T) {
	shop, staging := sliceOf("shop", "a", "web", "10.0.0.2"), sliceOf("staging", "a", "web", "10.0.0.3")
	bubble.Test(t, func(t *testing.T) {
		r, api, _ := follow(t, &pb.KubernetesDiscovery{}, staging, shop)
		r.Expect("web/pod 10.0.0.2:80 PASSING")
		api.set(sliceOf("staging", "a", "web", "10.0.0.1"), shop)
		api.send("ERROR", `{"code": 410}`)
		r.Expect("web/pod 10.0.0.2:80 PASSING")
		if problem := r.Problems()["endpointslice/staging/a"]; !strings.Contains(problem, "qualify_names") {
			t.Errorf("got the problem %q", problem)
		}
		r.Follow(r.Provider(New, &pb.Discovery{Kubernetes: &pb.KubernetesDiscovery{Address: "http://api.test"}})) // as on a new leader
		r.Expect("web/pod 10.0.0.2:80 PASSING")
	})
	bubble.Test(t, func(t *testing.T) {
		r, api, _ := follow(t, &pb.KubernetesDiscovery{}, staging, shop)
		api.send("DELETED", shop)
		r.Expect("web/pod 10.0.0.3:80 PASSING")
		if len(r.Problems()) > 0 {
			t.Errorf("got the problems %v", r.Problems())
		}
	})
	bubble.Test(t, func(t *testing.T) {
		r, _, _ := follow(t, &pb.KubernetesDiscovery{QualifyNames: true}, staging, shop)
		r.Expect("web-shop/pod 10.0.0.2:80 PASSING", "web-staging/pod 10.0.0.3:80 PASSING")
	})
}

func TestFollow_BadResponsesRemoveNothing(t *testing.T) {
	respond := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "http://elsewhere.test/")
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}
	for _, c := range []struct {
		handler http.HandlerFunc
		want    string
	}{
		{respond(200, `{}`), "not in the format"},
		{respond(200, `<html>`), "not in the format"},
		{respond(200, `{"metadata": {"resourceVersion": "1", "continue": "same"}}`), "not in the format"},
		{respond(200, `{"metadata": {"resourceVersion": "1"}, "items": [`), "unexpected EOF"},
		{respond(302, ``), "redirects are not followed"},
		{respond(401, `{"message": "bad token secret-1"}`), "bad token [token]"},
		{respond(410, `{"message": "the continue token is too old"}`), "status 410"},
	} {
		bubble.Test(t, func(t *testing.T) {
			r := testdiscovery.New(t)
			r.Serve(c.handler, nil)
			r.Update("kept", (&endpointSlice{Ports: []slicePort{{Port: 1}}, Endpoints: []sliceEndpoint{{Addresses: []string{"a"}}}}).mustEndpoints(t))
			r.Fails(r.Follow(r.Provider(New, &pb.Discovery{Kubernetes: &pb.KubernetesDiscovery{Address: "http://api.test", TokenSecret: "token"}})), c.want)
			r.Expect("web/a-1 a:1 PASSING")
			if dialed := slices.Compact(r.Dialed()); !slices.Equal(dialed, []string{"api.test:80"}) {
				t.Errorf("dialed %v", dialed)
			}
		})
	}
}

func TestFollow_LimitsEvents(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, api, result := follow(t, &pb.KubernetesDiscovery{}, "")
		api.send("ADDED", `"`+strings.Repeat("x", maxEvent)+`"`)
		r.Fails(result, "larger than 16")
	})
}

func TestFollow_InCluster(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("KUBERNETES_SERVICE_HOST", "api.test")
	t.Setenv("KUBERNETES_SERVICE_PORT", "6443")
	bubble.Test(t, func(t *testing.T) {
		r, ca := testdiscovery.New(t), testca.New()
		api := &fakeAPI{events: make(chan string), slices: []string{sliceOf("shop", "a", "a", "10.0.0.1")}}
		r.Serve(api, &tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names("api.test"))}})
		p := r.Provider(New, &pb.Discovery{Kubernetes: &pb.KubernetesDiscovery{InCluster: true}}).(*provider)
		p.accountDir = dir
		r.Fails(r.Follow(p), "automountServiceAccountToken")
		testca.Write(filepath.Join(dir, "ca"), ca.Certificate)
		if err := os.Rename(filepath.Join(dir, "ca.pem"), filepath.Join(dir, "ca.crt")); err != nil {
			t.Fatal(err)
		}
		for i, token := range []string{"first", "second"} {
			testio.WriteFile(t, filepath.Join(dir, "token"), token)
			if i == 0 {
				r.Follow(p)
			} else {
				api.events <- ""
			}
			r.Expect("a/pod 10.0.0.1:80 PASSING")
			if got := api.last().Header.Get("Authorization"); got != "Bearer "+token {
				t.Errorf("got %q, want the token %q", got, token)
			}
		}
	})
}

func parseSlice(t *testing.T, text string) *endpointSlice {
	t.Helper()
	var s endpointSlice
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		t.Fatal(err)
	}
	return &s
}

func (s *endpointSlice) mustEndpoints(t *testing.T) []discovery.Endpoint {
	t.Helper()
	endpoints, problem := s.endpoints("web")
	if problem != "" {
		t.Fatal(problem)
	}
	return endpoints
}

func TestSlice_ConditionsAndPorts(t *testing.T) {
	for _, c := range []struct{ conditions, ports, want string }{
		{`{}`, `[{"name": "", "port": 80}]`, "HEALTH_PASSING false 80 map[]"},
		{`{"ready": true, "serving": false}`, `[{"name": "z", "port": 2}, {"name": "a", "port": 3}]`, "HEALTH_PASSING false 2 map[a:3 z:2]"},
		{`{"ready": false}`, `[{"name": "dns", "port": 1, "protocol": "UDP"}, {"name": "tcp", "port": 2}]`, "HEALTH_CRITICAL false 2 map[dns:1 tcp:2]"},
		{`{"ready": false, "serving": true, "terminating": true}`, `[{"name": "a", "port": 1}, {"name": "grpc", "port": 2}]`, "HEALTH_PASSING true 2 map[a:1 grpc:2]"},
		{`{"ready": false, "serving": false, "terminating": true}`, `[{"name": "http", "port": null}, {"name": "a", "port": 1}]`, "HEALTH_CRITICAL true 1 map[a:1]"},
	} {
		e := parseSlice(t, fmt.Sprintf(`{"ports": %s, "endpoints": [{"addresses": []}, {"addresses": ["a", "b"], "conditions": %s}]}`, c.ports, c.conditions)).mustEndpoints(t)
		if got := fmt.Sprint(e[0].Health, e[0].Draining, e[0].Port, e[0].Ports); got != c.want || len(e) != 1 {
			t.Errorf("%s %s: got %s in %d endpoints, want %s", c.conditions, c.ports, got, len(e), c.want)
		}
	}
	if _, problem := parseSlice(t, `{"ports": null, "endpoints": [{"addresses": ["a"]}]}`).endpoints("web"); problem == "" {
		t.Error("a slice without ports has no problem")
	}
}

// After any events, the sink has what a list would report.
func TestCatalog_EventsEqualAList(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		watched, listed := testdiscovery.New(t), testdiscovery.New(t)
		c, current := newCatalog(false, watched.Environment()), map[string]*endpointSlice{}
		pick := func(of ...string) string { return of[random.IntN(len(of))] }
		for step := range 60 {
			s := parseSlice(t, sliceOf(pick("a", "b"), pick("1", "2", "3"), pick("web", "api", "excluded"), pick("10.0.0.1", "10.0.0.2", "fd00::1")))
			deleted := random.IntN(3) == 0
			if current[s.group()] = s; deleted {
				delete(current, s.group())
			}
			err := c.update(s, deleted, watched)
			next := c.newListing()
			for _, s := range current {
				err = errors.Join(err, next.add(s))
			}
			objects := c.objects
			c.replace(next, listed)
			if err != nil || objects != next.objects || !reflect.DeepEqual(watched.Endpoints(), listed.Endpoints()) {
				t.Fatalf("seed %d, step %d: got %v, want %v (%v)", seed, step, watched.Endpoints(), listed.Endpoints(), err)
			}
		}
	}
}

func TestCatalog_ReportsAnEmptyNamespace(t *testing.T) {
	r := testdiscovery.New(t)
	c := newCatalog(false, r.Environment())
	c.namespaces = []string{"shop", "shpo"}
	c.replace(c.newListing(), r)
	slice := parseSlice(t, `{"metadata": {"name": "a", "namespace": "shop", "labels": {"kubernetes.io/service-name": "web"}}}`)
	for _, deleted := range []bool{false, true} {
		if err := c.update(slice, deleted, r); err != nil {
			t.Fatal(err)
		}
		if got := r.Problems(); got["namespace/shpo"] == "" || (got["namespace/shop"] != "") != deleted {
			t.Errorf("deleted %v: got the problems %v", deleted, got)
		}
	}
}
