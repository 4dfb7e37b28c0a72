//go:build integration

package server

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/wait"
)

func TestBrowse(t *testing.T) {
	w := newWorld(t)
	t.Run("search", w.searchesVisibleNames)
	t.Run("access checks", w.checksAccessInBatches)
	t.Run("service filters", w.filtersServices)
	t.Run("changes are filtered", w.changesAreFiltered)
	t.Run("changes follow rights", w.changesFollowRights)
	t.Run("watch of all namespaces", w.watchesAllNamespaces)
}

// callAs returns the context of a caller's calls. It ends with the test, or if they hang.
func (w *world) callAs(t *testing.T, caller string) context.Context {
	ctx, cancel := context.WithTimeout(w.as(t.Context(), caller), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

type namedRecord interface {
	GetKind() string
	GetTenant() string
	GetNamespace() string
	GetName() string
}

func recordText(r namedRecord) string {
	return fmt.Sprintf("%s %s:%s:%s", r.GetKind(), r.GetTenant(), r.GetNamespace(), r.GetName())
}

func wantNames(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}

func (w *world) searchesVisibleNames(t *testing.T) {
	search := func(caller, request string) (names []string, more bool) {
		resp, err := pb.NewBrowseServiceClient(w.conn).Search(w.callAs(t, caller), parsed(t, &pb.SearchRequest{}, request))
		if err != nil || resp.GetIncomplete() {
			t.Fatal(resp, err)
		}
		for _, r := range resp.GetResults() {
			names = append(names, recordText(r))
		}
		return names, resp.GetMore()
	}
	got, _ := search("admin", `{"query":"PEARL"}`)
	wantNames(t, "admin", got, "service shop:default:pearl", "instance shop:default:web/pearl", "namespace shop::pearl",
		"binding shop::pearl", "route shop:default:pearl", "consumer shop:default:pearl", "flag shop:default:pearl",
		"secret shop:default:pearl", "config shop:default:web/pearl")
	got, _ = search("prefix", `{"query":"pearl"}`)
	wantNames(t, "a role limited to web", got, "instance shop:default:web/pearl", "namespace shop::pearl", "config shop:default:web/pearl")
	got, _ = search("rival", `{"query":"pearl"}`)
	wantNames(t, "another tenant", got)
	got, _ = search("namespace", `{"query":"db","limit":1}`)
	wantNames(t, "one namespace", got, "service shop:default:db", "config shop:default:db/password")
	got, more := search("root", `{"query":"192.0.2.1","limit":1,"first_tenant":"shop"}`)
	if wantNames(t, "by address", got, "instance shop:default:web/pearl"); !more {
		t.Error("more is not set, although the rival has an instance at the same address")
	}
	w.steps(t, step{"root", "BrowseService/Search", `{}`, "invalid", "query", ""})
}

func (w *world) checksAccessInBatches(t *testing.T) {
	rbac, ctx := pb.NewRBACServiceClient(w.conn), w.callAs(t, "prefix")
	allowed := &pb.AccessCheck{Tenant: shop, Verb: "put", Kind: "config", Name: "web/a"}
	resp, err := rbac.BatchCheckAccess(ctx, &pb.BatchCheckAccessRequest{Checks: []*pb.AccessCheck{
		allowed,
		{Tenant: shop, Verb: "put", Kind: "config", Name: "unaudited"},
		{Tenant: rival, Verb: "put", Kind: "config", Name: "web/a"},
		{Tenant: shop, Verb: "list", Kind: "instance", Name: "web"},
	}})
	if err != nil || !slices.Equal(resp.GetAllowed(), []bool{true, false, false, true}) {
		t.Errorf("%v, %v", resp, err)
	}
	w.steps(t, step{"root", "AuditService/ListAuditEntries", `{"tenant":"*"}`, "ok", "", "unaudited"})
	_, err = rbac.BatchCheckAccess(ctx, &pb.BatchCheckAccessRequest{Checks: []*pb.AccessCheck{allowed, {Verb: "eat", Kind: "config"}}})
	_ = wantFault(t, err, fault.Invalid, "checks[1].verb")
	_, err = rbac.BatchCheckAccess(ctx, &pb.BatchCheckAccessRequest{Checks: slices.Repeat([]*pb.AccessCheck{allowed}, 257)})
	_ = wantFault(t, err, fault.TooLarge, "checks")
}

// registerInShop registers an instance. One with a check is critical, because nothing runs it.
func (w *world) registerInShop(t *testing.T, namespace, service, id string, checked bool) {
	t.Helper()
	in := &pb.Instance{Tenant: shop, Namespace: namespace, Service: service, Id: id, Address: "192.0.2.9", Port: uint32(id[0]), Tags: []string{id}}
	if checked {
		in.Checks = []*pb.Check{{Id: "tcp", Type: pb.CheckType_CHECK_TYPE_TCP}}
	}
	if _, err := w.registry.RegisterInstance(w.callAs(t, "root"), &pb.RegisterInstanceRequest{Instance: in}); err != nil {
		t.Fatal(err)
	}
}

func (w *world) filtersServices(t *testing.T) {
	w.registerInShop(t, "default", "cart", "a", false)
	w.registerInShop(t, "default", "cart", "b", true)
	w.registerInShop(t, "prod", "a-cart", "b", true)
	for _, c := range []struct{ caller, filter, want, counts string }{
		{"reader", `"tag":""`, "default/cart default/db default/pearl default/web", "4 1 1 0 2"},
		{"reader", `"name_contains":"AR"`, "default/cart default/pearl", "2 0 1 0 1"},
		{"reader", `"names":["web","gone","cart","web"]`, "default/cart default/web", "2 1 1 0 0"},
		{"reader", `"names":["web","cart"],"tag":"a"`, "default/cart", "1 0 1 0 0"},
		{"reader", `"health":["SERVICE_HEALTH_PASSING","SERVICE_HEALTH_WARNING"]`, "default/cart default/web", "4 1 1 0 2"},
		{"reader", `"all_namespaces":true,"health":["SERVICE_HEALTH_CRITICAL"]`, "prod/a-cart", "6 1 1 1 3"},
		{"reader", `"all_namespaces":true,"tag":"b"`, "default/cart prod/a-cart", "2 0 1 1 0"},
		{"namespace", `"all_namespaces":true,"tag":"b"`, "default/cart", "1 0 1 0 0"},
	} {
		req, got := parsed(t, &pb.ListServicesRequest{}, `{"tenant":"shop","page_size":1,`+c.filter+`}`), []string{}
		for more := true; more; more = req.GetPageToken() != "" {
			page, err := w.registry.ListServices(w.callAs(t, c.caller), req)
			n := page.GetCounts()
			if counts := fmt.Sprint(n.GetTotal(), n.GetPassing(), n.GetWarning(), n.GetCritical(), n.GetEmpty()); err != nil || counts != c.counts {
				t.Fatalf("%s as %s: counts %s, want %s; %v", c.filter, c.caller, counts, c.counts, err)
			}
			for _, s := range page.GetServices() {
				got = append(got, s.GetNamespace()+"/"+s.GetName())
			}
			req.PageToken = page.GetNextPageToken()
		}
		wantNames(t, c.filter, got, strings.Fields(c.want)...)
	}
	first, err := w.registry.ListServices(w.callAs(t, "reader"), &pb.ListServicesRequest{Tenant: shop, PageSize: 1})
	if err != nil {
		t.Fatal(err)
	}
	const list = "RegistryService/ListServices"
	w.steps(t,
		step{"reader", list, `{"tenant":"shop","name_contains":"w","page_token":"` + first.GetNextPageToken() + `"}`, "invalid", "page_token", ""},
		step{"reader", list, `{"tenant":"shop","namespace":"prod","all_namespaces":true}`, "invalid", "all_namespaces", ""},
		step{"reader", list, `{"tenant":"shop","health":[0]}`, "invalid", "health", ""},
		step{"reader", list, `{"tenant":"shop","names":[` + strings.Repeat(`"a",`, 200) + `"a"]}`, "too-large", "names", ""},
		step{"prefix", list, `{"tenant":"shop","all_namespaces":true}`, "denied", "list service", "cart"},
	)
}

type changeStream = grpc.ServerStreamingClient[pb.WatchChangesResponse]

// openChanges opens a stream and reads its first message.
func (h *harness) openChanges(ctx context.Context) (changeStream, error) {
	stream, err := pb.NewBrowseServiceClient(h.conn).WatchChanges(ctx, &pb.WatchChangesRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	return stream, err
}

// changesUntil returns the distinct changes before one with a name, sorted.
func changesUntil(t *testing.T, stream changeStream, last string) (all []string) {
	t.Helper()
	for {
		msg, err := stream.Recv()
		if err != nil || msg.GetOverflow() {
			t.Fatal(msg, err)
		}
		for _, c := range msg.GetChanges() {
			if c.GetName() == last {
				slices.Sort(all)
				return slices.Compact(all)
			}
			all = append(all, map[bool]string{true: "-"}[c.GetDeleted()]+recordText(c))
		}
	}
}

func (w *world) changesAreFiltered(t *testing.T) {
	w.withRules(t, "lister", `{"verbs":["list"],"kinds":["service"]},{"verbs":["watch"],"kinds":["config"],"names":["web/end"]}`)
	streams := map[string]changeStream{}
	for _, caller := range []string{"root", "admin", "namespace", "prefix", "lister", "rival"} {
		var err error
		if streams[caller], err = w.openChanges(w.callAs(t, caller)); err != nil {
			t.Fatal(err)
		}
	}
	w.registerInShop(t, "default", "web", "c", true)
	if _, err := w.registry.DeregisterInstance(w.callAs(t, "root"), &pb.DeregisterInstanceRequest{Tenant: shop, Service: "cart", Id: "b"}); err != nil {
		t.Fatal(err)
	}
	w.write(t, `{"config":{"tenant":"shop","namespace":"prod","name":"key"}}`)
	w.write(t, `{"namespace":{"tenant":"shop","name":"test"}}`)
	w.write(t, `{"tenant":{"name":"third"}}`)
	w.grant(t, "guest", shop, "reader", "")
	w.write(t, `{"config":{"tenant":"shop","name":"web/end"}}`)
	w.write(t, `{"config":{"tenant":"rival","name":"web/end"}}`)

	const gone, added, namespace = "-instance shop:default:cart/b", "instance shop:default:web/c", "namespace shop::test"
	for caller, want := range map[string][]string{
		"root":      {gone, "binding shop::guest", "config shop:prod:key", added, namespace, "namespace third::default", "tenant ::third", "token shop::guest"},
		"admin":     {gone, "binding shop::guest", "config shop:prod:key", added, namespace, "token shop::guest"},
		"namespace": {gone, added},
		"prefix":    {added, namespace},
		"lister":    {namespace, "service shop:default:cart", "service shop:default:web"},
		"rival":     nil,
	} {
		wantNames(t, caller, changesUntil(t, streams[caller], "web/end"), want...)
	}
}

func (w *world) changesFollowRights(t *testing.T) {
	w.grant(t, "mover", shop, "reader", "default")
	req, err := http.NewRequestWithContext(w.callAs(t, "mover"), http.MethodGet, w.url+changesPath, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+w.tokens["mover"])
	resp, err := w.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	lines := bufio.NewScanner(resp.Body)
	await := func(text string) {
		t.Helper()
		for lines.Scan() {
			line := strings.ReplaceAll(lines.Text(), " ", "")
			if strings.Contains(line, "hidden") {
				t.Errorf("the stream names a record that the caller may not see: %s", line)
			}
			if strings.Contains(line, text) {
				return
			}
		}
		t.Fatalf("the stream ended before %s: %v", text, lines.Err())
	}
	await(`{"changes":[],"overflow":false`)
	w.write(t, `{"binding":{"tenant":"shop","name":"mover","roles":["reader"],"namespaces":["prod"],"subjects":[{"token":"mover"}]}}`)
	w.write(t, `{"config":{"tenant":"shop","name":"hidden"}}`)
	await(`"overflow":true,"rights_changed":true`)
	w.write(t, `{"config":{"tenant":"shop","name":"hidden"}}`)
	w.write(t, `{"config":{"tenant":"shop","namespace":"prod","name":"shown"}}`)
	await(`{"kind":"config","tenant":"shop","namespace":"prod","name":"shown","deleted":false}`)
	w.steps(t, step{"admin", "RBACService/RevokeToken", `{"tenant":"shop","name":"mover"}`, "ok", "", ""})
	w.write(t, `{"config":{"tenant":"shop","namespace":"prod","name":"hidden"}}`)
	await(`"kind":"unauthenticated"`)
}

func TestChanges_CountAsWatches(t *testing.T) {
	w := newQuotaHarness(t)
	w.limit(t, &pb.SetTenantQuotaRequest{MaxWatches: proto.Uint64(1)})
	ctx, leave := context.WithCancel(asTenantAdmin(t.Context(), shop))
	defer leave()
	if _, err := w.openChanges(ctx); err != nil || w.core.Watches.Open() != 1 {
		t.Fatal(err, w.core.Watches.Open())
	}
	_, err := w.openChanges(ctx)
	_ = wantFault(t, err, fault.Exhausted, "")
	leave()
	wait.For(t, 10*time.Second, "the watches to close", func() bool { return w.core.Watches.Open() == 0 })
}

func (w *world) watchesAllNamespaces(t *testing.T) {
	watch := func(from uint64) grpc.ServerStreamingClient[pb.WatchResponse] {
		stream, err := w.watch.Watch(w.callAs(t, "reader"), &pb.WatchRequest{Tenant: shop, AllNamespaces: true, Prefix: "all/", FromRevision: from})
		if err != nil {
			t.Fatal(err)
		}
		if header, err := stream.Header(); err != nil || len(header.Get(native.HeaderAllNamespaces)) != 1 {
			t.Fatal(header, err)
		}
		return stream
	}
	want := func(stream grpc.ServerStreamingClient[pb.WatchResponse], events ...string) (revision uint64) {
		t.Helper()
		for _, event := range events {
			msg, err := stream.Recv()
			if err != nil {
				t.Fatal(err)
			}
			e := msg.GetEvents()[0]
			wantNames(t, "event", []string{e.GetNamespace() + " " + e.GetName() + " " + e.GetConfig().GetNamespace()}, event)
			revision = msg.GetRevision()
		}
		return revision
	}
	live := watch(0)
	w.write(t, `{"config":{"tenant":"shop","name":"all/a"}}`)
	w.write(t, `{"config":{"tenant":"rival","name":"all/b"}}`)
	w.write(t, `{"config":{"tenant":"shop","namespace":"prod","name":"all/c"}}`)
	w.write(t, `{"namespace":{"tenant":"shop","name":"brief"}}`)
	w.write(t, `{"config":{"tenant":"shop","namespace":"brief","name":"all/d"}}`)
	first := want(live, "default all/a default")
	want(watch(first+1), "prod all/c prod", "brief all/d brief")
	w.steps(t,
		step{"admin", "ConfigService/DeleteConfig", `{"tenant":"shop","namespace":"brief","name":"all/d"}`, "ok", "", ""},
		step{"admin", "TenantService/DeleteNamespace", `{"tenant":"shop","name":"brief"}`, "ok", "", ""},
		step{"reader", "WatchService/Watch", `{"tenant":"shop","namespace":"prod","all_namespaces":true}`, "invalid", "all_namespaces", ""},
		step{"reader", "WatchService/Watch", `{"tenant":"shop","kind":"KIND_PLACEMENT","all_namespaces":true}`, "invalid", "all_namespaces", ""},
	)
	want(live, "prod all/c prod", "brief all/d brief", "brief all/d ")
	late := watch(first + 1)
	want(late, "prod all/c prod")
	_, err := late.Recv()
	_ = wantFault(t, err, fault.Compacted, "")
}
