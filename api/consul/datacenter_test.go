//go:build integration

package consul_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"supercluster/api/authn"
	"supercluster/api/consul/crossdc"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/memregion"
	"supercluster/test/testutil/wait"
)

// datacenters is two servers and the link between them. The tenant `shop` of here is linked to `store`
// of there, which here calls dc2. There, here is called west.
type datacenters struct {
	unusedHomes
	here, there *client
	// before, if set, can change or fail a call.
	before         atomic.Pointer[func(*federation.ForwardedCall) error]
	open, parked   atomic.Int64
	requests, lose atomic.Int64
	// answer, if set, replaces every answer.
	answer atomic.Pointer[string]

	mu   sync.Mutex
	sent strings.Builder
}

type unusedHomes = core.Homes

var westID, dc2ID = [16]byte{7}, [16]byte{8}

func (*datacenters) Self() ([16]byte, uint64) { return westID, 0 }

func (*datacenters) Incarnation(context.Context) (uint64, <-chan struct{}, error) { return 0, nil, nil }

func (d *datacenters) Forward(ctx context.Context, _ [16]byte, sent *federation.ForwardedCall) ([]byte, error) {
	d.open.Add(1)
	defer d.open.Add(-1)
	call := *sent
	call.Origin, call.OriginName, call.RuleName = westID, "west", "west"
	call.Tenant, _ = d.there.views.View().Policy().TenantID("store")
	d.mu.Lock()
	fmt.Fprintf(&d.sent, "%s %v %s", call.Principal, call.Scope, call.Request)
	d.mu.Unlock()
	if call.Method == crossdc.MethodRequest {
		d.requests.Add(1)
	}
	if before := d.before.Load(); before != nil {
		if err := (*before)(&call); err != nil {
			return nil, err
		}
	}
	if answer := d.answer.Load(); answer != nil {
		return []byte(*answer + "\n"), nil
	}
	answer, err := d.there.api.Forwarded(ctx, &call)
	if strings.HasPrefix(string(answer), `{"Parked"`) {
		d.parked.Add(1)
	}
	if d.lose.CompareAndSwap(1, 0) {
		return nil, fault.New(fault.OutcomeUnknown, "the link closed")
	}
	return answer, err
}

func (d *datacenters) intercept(fn func(*federation.ForwardedCall) error) { d.before.Store(&fn) }

func newDatacenters(t *testing.T, change ...func(*server.Config)) *datacenters {
	d := linkedDatacenters(t, change...)
	d.setAccess(&pb.LinkAccess{Accept: true})
	return d
}

func (d *datacenters) setAccess(a *pb.LinkAccess) {
	tenant, _ := d.there.views.View().Policy().TenantID("store")
	_, err := d.there.region.Propose(d.there.t.Context(), rbac.LinkAccessOp(&record.Link{RegionID: westID, Tenant: tenant}, a))
	d.there.must(err)
}

// linkedDatacenters returns datacenters whose link has no access setting, as after an upgrade.
func linkedDatacenters(t *testing.T, change ...func(*server.Config)) *datacenters {
	t.Parallel()
	d := &datacenters{}
	start := func(tenant, peer string, id [16]byte, change ...func(*server.Config)) *client {
		c := &client{testServer: ownServer(t, change...), t: t, tenant: tenant, namespace: "default"}
		_, err := pb.NewTenantServiceClient(c.conn).CreateTenant(t.Context(), &pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: tenant}})
		c.must(err)
		op, err := memregion.PutRegionOp(&pb.Region{Id: registry.RegionRecordKey(id).Name, Name: peer}, 2)
		c.must(err)
		_, err = c.region.Propose(t.Context(), op)
		c.must(err)
		wait.For(t, patience, "the peer", func() bool { _, ok := c.views.View().RegionNamed(peer); return ok })
		return c
	}
	d.there = start("store", "west", westID, append(change, func(c *server.Config) { c.ForwardedRole = authn.ForwardedAs([]string{"*@west"}, nil) })...)
	d.here = start("shop", "dc2", dc2ID, func(c *server.Config) { c.Homes = d })
	return d
}

// bind gives a caller of here a role there, and returns the caller.
func (d *datacenters) bind(c *client, role string) *client {
	caller := "dev"
	if token, ok := c.views.View().Policy().Token(rbac.Accessor(c.token)); ok {
		caller = c.views.View().Policy().Identity(token).GetName()
	}
	d.there.putResource(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
		Tenant: "store", Name: fmt.Sprintf("peer-%x", caller), Roles: []string{role},
		Subjects: []*pb.Subject{{Type: &pb.Subject_Region{Region: &pb.RegionSubject{Name: "west", Caller: caller}}}},
	}}})
	return c
}

// park starts blocking queries on a key, and returns once they wait.
func (d *datacenters) park(c *client, key string, n int) (replies []func() *reply) {
	index, want := d.there.do(http.MethodGet, "/v1/kv/"+key, nil).index(), d.parked.Load()+int64(n)
	for range n {
		replies = append(replies, c.start(fmt.Sprintf("/v1/kv/%s?dc=dc2&raw&index=%d", key, index)))
	}
	wait.For(c.t, patience, "the parked queries", func() bool { return d.parked.Load() >= want })
	return replies
}

func TestDatacenter_KeysSessionsAndCatalog(t *testing.T) {
	d := newDatacenters(t)
	c := d.bind(d.here.as("editor"), "editor")
	c.put("/v1/kv/a%2F%2F%FF%3F?dc=dc2&flags=7&token="+c.token, "<html>")
	for _, path := range []string{"a%2F%2F%FF%3F?raw", "a?recurse&pretty", "?keys&separator=/&consistent", "missing?"} {
		got, want := c.do(http.MethodGet, "/v1/kv/"+path+"&dc=dc2", nil), d.there.do(http.MethodGet, "/v1/kv/"+path, nil)
		for _, name := range []string{"Date", "X-Request-Id"} {
			got.header[name] = want.header[name]
		}
		if got.status != want.status || got.body != want.body || fmt.Sprint(got.header) != fmt.Sprint(want.header) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	var session struct{ ID string }
	c.put("/v1/session/create?dc=dc2", `{"Partition": "shop", "TTL": "1h"}`).into(&session)
	c.put("/v1/kv/lock?dc=dc2&acquire="+session.ID, "").want(http.StatusOK, "true")
	c.put("/v1/kv/lock?dc=dc2&cas=0", "").want(http.StatusOK, "false")
	c.put("/v1/session/renew/"+session.ID+"?dc=dc2", nil)
	c.get("/v1/session/list?dc=dc2").want(http.StatusOK, session.ID)
	c.put("/v1/session/destroy/"+session.ID+"?dc=dc2", nil)
	c.do(http.MethodPut, "/v1/session/renew/"+session.ID+"?dc=dc2", nil).want(http.StatusNotFound, "Session id")
	c.get("/v1/kv/?keys").want(http.StatusOK, "[]")

	c.put(catalogRegister, `{"Datacenter": "DC2", "Partition": "shop", "Node": "h", "Address": "10.0.0.1", "Service": {"Service": "web"}, "token": "`+c.token+`"}`)
	c.put("/v1/txn?dc=dc2", `[{"KV": {"Verb": "set", "Key": "t", "Partition": "shop"}},
		{"Service": {"Verb": "get", "Node": "h", "Service": {"ID": "web", "Partition": "shop"}}}]`).want(http.StatusOK, `"Partition":"shop"`)
	c.put(catalogDeregister+"?dc=dc2", `{"Node": "h", "Datacenter": "dc1"}`)
	d.there.catalogList("/v1/catalog/service/web", "h/web")
	c.put(catalogDeregister+"?dc=dc2", `{"Node": "h"}`)
	d.there.catalogList("/v1/catalog/service/web", "")
	d.mu.Lock()
	defer d.mu.Unlock()
	if strings.Contains(d.sent.String(), c.token) {
		t.Error("the token was sent to the other region")
	}
}

func TestDatacenter_BothRegionsAuthorize(t *testing.T) {
	d := newDatacenters(t)
	held := d.there.session(`{}`)
	d.there.put("/v1/kv/theirs/1?acquire="+held, "v")
	// The list `operators` has every caller of west, but does not apply.
	d.here.do(http.MethodGet, "/v1/kv/a?dc=dc2", nil).want(http.StatusForbidden, `roles: [reader], namespaces: ["default"], subjects: [{region: {name: "west", caller: "dev"}}]`)
	d.bind(d.here, "reader").get("/v1/kv/theirs/1?dc=dc2")
	d.here.do(http.MethodPut, "/v1/kv/a?dc=dc2", nil).want(http.StatusForbidden, `{kind: binding, tenant: "store"`)

	c := d.bind(d.here.onKeys("kv", "mine/*"), "admin")
	c.put("/v1/kv/mine/1?dc=dc2", "v")
	for _, request := range []string{"GET theirs/1?", "PUT theirs/1?", "DELETE ?recurse&"} {
		method, path, _ := strings.Cut(request, " ")
		c.do(method, "/v1/kv/"+path+"dc=dc2", nil).want(http.StatusForbidden, `missing permission in region "west"`).want(http.StatusForbidden, "in both regions")
	}
	if r := c.get("/v1/kv/?keys&dc=dc2").want(http.StatusOK, `["mine/1"]`); r.header.Get("X-Consul-Results-Filtered-By-ACLs") != "true" {
		t.Errorf("the headers are %v", r.header)
	}
	c.do(http.MethodPut, "/v1/txn?dc=dc2", `[{"KV": {"Verb": "get", "Key": "theirs/1"}}]`).want(http.StatusConflict, "Permission denied")
	c.do(http.MethodPut, "/v1/session/destroy/"+held+"?dc=dc2", nil).want(http.StatusForbidden, "has a key")
	c.do(http.MethodDelete, "/v1/kv/mine/?recurse&dc=dc2", nil).want(http.StatusOK, "true")
	before := d.requests.Load()
	c.do(http.MethodGet, "/v1/kv/mine/1?dc=dc2&partition=default", nil).want(http.StatusForbidden, "Permission denied")
	c.do(http.MethodPut, catalogDeregister+"?dc=dc2", `{"Node": "h"}`).want(http.StatusForbidden, "Permission denied")
	if d.requests.Load() != before {
		t.Error("a request without any permission was sent")
	}
}

func TestDatacenter_LinkMustAcceptAccess(t *testing.T) {
	for _, dev := range []bool{false, true} {
		t.Run(fmt.Sprint("dev=", dev), func(t *testing.T) {
			d := linkedDatacenters(t, func(c *server.Config) { c.Dev = dev })
			c := d.here
			if !dev {
				d.bind(c, "editor")
			}
			const path = "/v1/kv/a?dc=dc2"
			c.do(http.MethodGet, path, nil).want(http.StatusForbidden, "--region west --as store --accept-access")
			d.setAccess(&pb.LinkAccess{Accept: true, CeilingKinds: []string{"config"}})
			c.do(http.MethodGet, path, nil).want(http.StatusForbidden, "ceiling")
			d.setAccess(&pb.LinkAccess{Accept: true})
			c.put(path, "v")
			c.put("/v1/session/create?dc=dc2", nil)
			c.put(catalogRegister+"?dc=dc2", `{"Node": "h", "Address": "10.0.0.1", "Service": {"Service": "web"}}`)
			d.setAccess(&pb.LinkAccess{Accept: true, CeilingVerbs: []string{"get"}})
			c.do(http.MethodPut, path, "w").want(http.StatusForbidden, "ceiling")
			reply := d.park(c, "a", 1)[0]
			d.setAccess(&pb.LinkAccess{})
			reply().want(http.StatusForbidden, "--accept-access")
		})
	}
}

func TestDatacenter_LostPollAtTheLimit(t *testing.T) {
	d := newDatacenters(t, func(c *server.Config) { c.Limits.BlockingQueries = 1 })
	var lost atomic.Bool
	d.intercept(func(call *federation.ForwardedCall) error {
		if call.Method == crossdc.MethodPoll && !lost.Swap(true) {
			return fault.New(fault.Unavailable, "the link closed")
		}
		return nil
	})
	reply := d.park(d.bind(d.here, "reader"), "a", 1)[0]
	wait.For(t, patience, "the query to be parked again", func() bool { return d.parked.Load() >= 2 })
	d.there.put("/v1/kv/a", "v")
	reply().want(http.StatusOK, "v")
}

func TestDatacenter_FaultyPeer(t *testing.T) {
	d := newDatacenters(t)
	c := d.bind(d.here, "reader")
	large := strings.Repeat("x", 64<<20)
	d.intercept(func(call *federation.ForwardedCall) error { call.RequestID = large; return nil })
	c.do(http.MethodGet, "/v1/kv/a?dc=dc2&index=99999&wait=20s", nil).want(http.StatusTooManyRequests, "has reached its limit")
	for _, answer := range []string{`{"Parked": "x"}`, `{"Status": 500, "Error": "No cluster leader"}`, `{"Status": 500}` + "\nNo cluster leader"} {
		d.answer.Store(&answer)
		c.do(http.MethodGet, "/v1/kv/a?dc=dc2&index=1&wait=1ns", nil).want(http.StatusInternalServerError, "No path to datacenter")
	}
}

func TestDatacenter_BlockingQueries(t *testing.T) {
	d := newDatacenters(t)
	c := d.bind(d.here.as("editor"), "editor")
	replies := d.park(c, "a", 100)
	wait.For(t, patience, "one call for all queries", func() bool { return d.open.Load() <= 1 })
	c.do(http.MethodGet, "/v1/kv/a?dc=dc2&index=99999&wait=50ms", nil).want(http.StatusNotFound, "")
	c.put("/v1/kv/a?dc=dc2", "first")
	for _, reply := range replies {
		reply().want(http.StatusOK, "first")
	}

	reply := d.park(c, "a", 1)[0]
	d.lose.Store(1)
	d.there.put("/v1/kv/a", "after a lost poll")
	reply().want(http.StatusOK, "after a lost poll")

	reply = d.park(c, "a", 1)[0]
	d.bind(c, "proxy")
	reply().want(http.StatusForbidden, "kind: binding")
}

func TestDatacenter_DepartedClientFreesItsQuery(t *testing.T) {
	d := newDatacenters(t, func(c *server.Config) { c.Limits.BlockingQueries = 2 })
	c := d.bind(d.here, "reader")
	stays := d.park(c, "a", 1)[0] // keeps the mailbox from expiring
	const path = "/v1/kv/b?dc=dc2&index=99999"
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	go func() { _, _ = c.send(ctx, http.MethodGet, path, nil) }()
	wait.For(t, patience, "the second query", func() bool { return d.parked.Load() == 2 })
	c.do(http.MethodGet, path, nil).want(http.StatusTooManyRequests, "dev@west")
	leave()
	wait.For(t, patience, "room for a query", func() bool { return c.do(http.MethodGet, path+"&wait=100ms", nil).status == http.StatusNotFound })
	d.there.put("/v1/kv/a", "v")
	stays().want(http.StatusOK, "v")
}

func TestDatacenter_Failures(t *testing.T) {
	d := newDatacenters(t)
	c := d.bind(d.here, "editor")
	for i := range 5 {
		c.put(fmt.Sprint("/v1/kv/big/", i, "?dc=dc2"), make([]byte, 512<<10))
	}
	c.do(http.MethodGet, "/v1/kv/big?recurse&dc=dc2", nil).want(http.StatusRequestEntityTooLarge, "max size: 3145728")
	c.do(http.MethodGet, "/v1/kv/a?dc=dc9", nil).want(http.StatusInternalServerError, `No path to datacenter "dc9": it is not a peer`)

	agent := newLocalAgent(t, c.newClient(t)).started()
	agent.header = http.Header{"X-Consul-Namespace": {"default"}}
	agent.get("/v1/agent/self?dc=dc2").want(http.StatusOK, `"Datacenter":"dc1"`)
	before := d.requests.Load()
	d.lose.Store(1)
	agent.do(http.MethodPut, "/v1/kv/a?dc=dc2&partition=shop", "v").want(http.StatusInternalServerError, "may have applied")
	if n := d.requests.Load() - before; n != 1 {
		t.Errorf("the write was sent %d times", n)
	}
	agent.get("/v1/kv/a?dc=dc2&partition=shop")
	agent.put("/v1/session/create?dc=dc2&partition=shop", nil)

	for text, err := range map[string]error{
		"unreachable":       fault.New(fault.Unavailable, "unreachable"),
		"it runs a release": fault.New(fault.Unsupported, "there is no method x").WithReason(fault.UnknownMethod, nil),
		"it did not":        fault.New(fault.OutcomeUnknown, "timeout"),
	} {
		d.intercept(func(*federation.ForwardedCall) error { return err })
		c.do(http.MethodGet, "/v1/kv/a?dc=dc2&index=1", nil).want(http.StatusInternalServerError, `No path to datacenter "dc2": `+text)
	}
	for target, text := range map[string]string{"/v1/kv/a?dc=west": "only once", "/v1/agent/self": "does not serve", `"`: "malformed"} {
		d.intercept(func(call *federation.ForwardedCall) error {
			call.Request = []byte(strings.Replace(string(call.Request), "/v1/kv/a?", target, 1))
			return nil
		})
		if r := c.do(http.MethodGet, "/v1/kv/a?dc=dc2", nil); r.status == http.StatusOK || !strings.Contains(r.body, text) {
			t.Errorf("%s: got %d %s", target, r.status, r.body)
		}
	}
}

func TestDatacenter_WithoutTheConsulAPI(t *testing.T) {
	d := newDatacenters(t, func(c *server.Config) { c.Consul = false })
	d.here.do(http.MethodPut, "/v1/kv/a?dc=dc2", "v").want(http.StatusInternalServerError, `No path to datacenter "dc2": the Consul API is disabled`)
}
