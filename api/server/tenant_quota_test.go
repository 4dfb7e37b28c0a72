//go:build integration

package server

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
	"supercluster/test/testutil/wait"
)

// Quota implements core.QuotaStore. It always counts, so tests compare Apply's decisions with a count.
func (r *fakeRegion) Quota(tenant uint32) (record.Quota, record.Usage, error) {
	rows := r.Rows()
	n, _, err := state.Count(rows, tenant, 0)
	if err != nil {
		return record.Quota{}, record.Usage{}, err
	}
	used, err := state.Measure(rows, tenant)
	return n.Quota, used, err
}

const tenantAdminHeader = "x-test-tenant"

// asTenantAdmin makes the calls of a context come from an administrator of one tenant.
func asTenantAdmin(ctx context.Context, tenant string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, tenantAdminHeader, tenant)
}

// tenantAdminOrOperator identifies the callers of asTenantAdmin. All others are operators.
func tenantAdminOrOperator(ctx context.Context) (access.Principal, error) {
	tenants := metadata.ValueFromIncomingContext(ctx, tenantAdminHeader)
	if h, ok := ctx.Value(httpCallKey{}).(*httpCall); ok {
		tenants = h.header.Values(tenantAdminHeader)
	}
	if len(tenants) == 0 {
		return access.Principal{Name: "operator", Role: access.RoleOperator}, nil
	}
	name := tenants[0] + "/token:admin"
	return access.Principal{Name: name, Role: access.RoleOperator, Tenant: tenants[0], Identity: &pb.Identity{Name: name, Tenant: tenants[0]}}, nil
}

// quotaHarness is a server with the tenants shop and blog.
type quotaHarness struct {
	*harness
	quotas pb.QuotaServiceClient
}

func newQuotaHarness(t *testing.T) quotaHarness {
	t.Helper()
	h := newHarness(t, func(c *Config) { c.Principal, c.Log = tenantAdminOrOperator, nil })
	if _, err := h.region.Propose(t.Context(), record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}}); err != nil {
		t.Fatal(err)
	}
	return withTwoTenants(t, h)
}

func withTwoTenants(t testing.TB, h *harness) quotaHarness {
	t.Helper()
	for _, name := range []string{"shop", "blog"} {
		if _, err := h.tenants.CreateTenant(t.Context(), &pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: name}}); err != nil {
			t.Fatal(err)
		}
	}
	return quotaHarness{h, pb.NewQuotaServiceClient(h.conn)}
}

// limit changes the quota of shop.
func (h quotaHarness) limit(t testing.TB, req *pb.SetTenantQuotaRequest) *pb.SetTenantQuotaResponse {
	t.Helper()
	req.Tenant = "shop"
	resp, err := h.quotas.SetTenantQuota(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func (h quotaHarness) shopQuota(t *testing.T) *pb.TenantQuota {
	t.Helper()
	resp, err := h.quotas.GetTenantQuota(t.Context(), &pb.GetTenantQuotaRequest{Tenant: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	return resp.GetQuota()
}

func (h quotaHarness) write(ctx context.Context, tenant, name string) error {
	_, err := h.config.PutConfig(ctx, &pb.PutConfigRequest{Config: &pb.Config{Tenant: tenant, Name: name, Value: []byte("v")}})
	return err
}

func TestTenantQuota_ConcurrentWritesStopAtTheLimit(t *testing.T) {
	h, shop := newQuotaHarness(t), asTenantAdmin(t.Context(), "shop")
	h.limit(t, &pb.SetTenantQuotaRequest{MaxEntries: proto.Uint64(5)})
	var written atomic.Int32
	var writers sync.WaitGroup
	for i := range 20 {
		writers.Go(func() {
			if h.write(shop, "shop", fmt.Sprint("k", i)) == nil {
				written.Add(1)
			}
		})
	}
	writers.Wait()
	if used := h.shopQuota(t).GetEntries().GetUsed(); written.Load() != 5 || used != 5 {
		t.Errorf("%d writes succeeded and the usage is %d, want 5", written.Load(), used)
	}
	e := wantFault(t, h.write(shop, "shop", "more"), fault.Exhausted, "")
	if !strings.Contains(e.Message, `tenant "shop": max-entries is 5, the usage is 5`) || !strings.Contains(e.Hint, "region-wide administrator") {
		t.Errorf("the error is %q (%s)", e.Message, e.Hint)
	}
	if err := h.write(t.Context(), "blog", "a"); err != nil {
		t.Errorf("another tenant: %v", err)
	}
}

func TestTenantQuota_OnlyRegionWideCallersChangeIt(t *testing.T) {
	h, shop := newQuotaHarness(t), asTenantAdmin(t.Context(), "shop")
	resources := pb.NewResourceServiceClient(h.conn)
	h.limit(t, &pb.SetTenantQuotaRequest{MaxEntries: proto.Uint64(5)})
	_, err := h.quotas.SetTenantQuota(shop, &pb.SetTenantQuotaRequest{Tenant: "shop", MaxEntries: proto.Uint64(0)})
	_ = wantFault(t, err, fault.Denied, "")
	_, err = h.tenants.DeleteTenant(shop, &pb.DeleteTenantRequest{Name: "shop"})
	_ = wantFault(t, err, fault.Denied, "")
	// Not even an operator changes it through the tenant's document.
	document := &pb.Resource{Value: &pb.Resource_Tenant{Tenant: &pb.Tenant{Name: "shop", Description: "changed"}}}
	if _, err := resources.PutResource(t.Context(), &pb.PutResourceRequest{Resource: document}); err != nil {
		t.Fatal(err)
	}
	own, err := h.quotas.GetTenantQuota(shop, &pb.GetTenantQuotaRequest{Tenant: "shop"})
	if err != nil || own.GetQuota().GetEntries().GetLimit() != 5 {
		t.Errorf("the tenant reads %v, %v", own, err)
	}
	for _, other := range []string{"blog", "absent", "*"} {
		_, err = h.quotas.GetTenantQuota(shop, &pb.GetTenantQuotaRequest{Tenant: other})
		_ = wantFault(t, err, fault.Denied, "")
	}
	_, err = h.quotas.SetTenantQuota(t.Context(), &pb.SetTenantQuotaRequest{Tenant: "shop"})
	_ = wantFault(t, err, fault.Invalid, "")
	_, err = h.quotas.SetTenantQuota(t.Context(), &pb.SetTenantQuotaRequest{Tenant: "absent", MaxBytes: proto.Uint64(1)})
	_ = wantFault(t, err, fault.NotFound, "tenant")
}

func TestTenantQuota_Requests(t *testing.T) {
	h, shop := newQuotaHarness(t), asTenantAdmin(t.Context(), "shop")
	h.limit(t, &pb.SetTenantQuotaRequest{MaxRequests: proto.Uint64(1)})
	for range 3 {
		_ = wantFault(t, h.write(asTenantAdmin(t.Context(), "blog"), "shop", "a"), fault.Denied, "")
	}
	// The denied calls cost nothing, and a transaction is one request.
	put := func(name string) *pb.TxnOp {
		return &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: name}}}
	}
	if _, err := h.config.Txn(shop, &pb.TxnRequest{Tenant: "shop", Then: []*pb.TxnOp{put("a"), put("b"), put("c")}}); err != nil {
		t.Fatal(err)
	}
	wait.For(t, 10*time.Second, "the request quota to apply", func() bool {
		a := h.do(t, "GET", "/api/v1/config/a?tenant=shop", "", tenantAdminHeader+": shop")
		return a.status == http.StatusTooManyRequests && a.header.Get("Retry-After") == "1" && strings.Contains(a.text, "max-requests is 1 per second")
	})
	beat := &pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{{Tenant: "shop", Service: "web", Instance: "a"}}}
	for range 5 {
		if err := h.write(t.Context(), "shop", "a"); err != nil {
			t.Fatalf("a region-wide administrator: %v", err)
		}
		if err := h.write(asTenantAdmin(t.Context(), "blog"), "blog", "a"); err != nil {
			t.Fatalf("another tenant: %v", err)
		}
		_, err := h.registry.Heartbeat(shop, beat)
		_ = wantFault(t, err, fault.Unsupported, "") // it got past the quota, to a node without a health runner
	}
	for _, perSecond := range []uint64{100, 1, 0} { // raising and removing take effect at once
		h.limit(t, &pb.SetTenantQuotaRequest{MaxRequests: &perSecond})
		for i := 0; i < 5 && (perSecond != 1 || i == 0); i++ {
			if err := h.write(shop, "shop", "a"); err != nil {
				t.Fatalf("with a limit of %d: %v", perSecond, err)
			}
		}
	}
}

func TestTenantQuota_Watches(t *testing.T) {
	h := newQuotaHarness(t)
	watch := func(ctx context.Context) error {
		stream, err := h.watch.Watch(ctx, &pb.WatchRequest{Tenant: "shop", Kind: pb.Kind_KIND_CONFIG, FromRevision: 1})
		if err == nil {
			_, err = stream.Recv()
		}
		return err
	}
	if err := h.write(t.Context(), "shop", "a"); err != nil {
		t.Fatal(err)
	}
	shop, closeWatches := context.WithCancel(asTenantAdmin(t.Context(), "shop"))
	defer closeWatches()
	for range 2 {
		if err := watch(shop); err != nil {
			t.Fatal(err)
		}
	}
	resp := h.limit(t, &pb.SetTenantQuotaRequest{MaxWatches: proto.Uint64(1)})
	if u := resp.GetQuota().GetWatches(); u.GetUsed() != 2 || !u.GetExceeded() || len(resp.GetWarnings()) != 1 {
		t.Errorf("a limit below the usage: %v", resp)
	}
	_ = wantFault(t, watch(shop), fault.Exhausted, "")
	if err := watch(t.Context()); err != nil {
		t.Errorf("a region-wide administrator: %v", err)
	}
	closeWatches()
	wait.For(t, 10*time.Second, "the watch quota to be released", func() bool { return h.shopQuota(t).GetWatches().GetUsed() == 0 })
	if err := watch(asTenantAdmin(t.Context(), "shop")); err != nil {
		t.Errorf("after the others were closed: %v", err)
	}
}

func TestTenantQuota_ProxiesOfTheBusiestNode(t *testing.T) {
	h := newQuotaHarness(t)
	h.limit(t, &pb.SetTenantQuotaRequest{MaxProxies: proto.Uint64(2)})
	other, err := New(Config{Region: h.region, Views: h.views, Principal: authn.Dev(), RegionName: "dc1", Node: "n2"})
	if err != nil {
		t.Fatal(err)
	}
	var release func()
	for _, s := range []*Server{h.Server, other, other} {
		if release, err = s.OpenProxy("shop"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := other.OpenProxy("shop"); !fault.Is(err, fault.Exhausted) {
		t.Errorf("a third proxy on one node: %v", err)
	}
	h.region.mu.Lock()
	h.region.peers["n2"] = nil
	h.region.call = func(ctx context.Context, _ string, method uint8) ([]byte, error) {
		if method != noderpc.TenantLoad {
			return nil, fault.New(fault.Unsupported, "method %d", method)
		}
		return other.HandleTenantLoad(ctx, "n1", []byte("shop"))
	}
	h.region.mu.Unlock()
	if u := h.shopQuota(t).GetProxies(); u.GetUsed() != 2 || u.GetNode() != "n2" || !u.GetPerNode() {
		t.Errorf("the usage is %v", u)
	}
	release()
	if _, err := other.OpenProxy("shop"); err != nil {
		t.Errorf("after a proxy left: %v", err)
	}
}

// The harness runs no health checks, so nothing connects to these addresses.
func TestTenantBoundChecks_StayOffLoopback(t *testing.T) {
	h, shop := newQuotaHarness(t), asTenantAdmin(t.Context(), "shop")
	instance := func(address string, check pb.CheckType) *pb.Instance {
		return &pb.Instance{Tenant: "shop", Service: "web", Id: "a", Address: address, Port: 80, Checks: []*pb.Check{{Id: "c", Type: check}}}
	}
	register := func(ctx context.Context, address string, check pb.CheckType) error {
		_, err := h.registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: instance(address, check)})
		return err
	}
	marked := func() bool {
		for sv := range h.views.View().KnownServices("shop", "default") {
			return sv.Instances[0].CheckTenantBound("c")
		}
		t.Fatal("there is no service")
		return false
	}
	const tcp = pb.CheckType_CHECK_TYPE_TCP
	if err := register(t.Context(), "127.0.0.1", tcp); err != nil || marked() {
		t.Fatalf("an operator's check: %v", err)
	}
	for _, address := range []string{"127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1", "64:ff9b::7f00:1", "localhost"} {
		_ = wantFault(t, register(shop, address, pb.CheckType_CHECK_TYPE_HTTP), fault.Denied, "instance.address")
	}
	for _, address := range []string{"0.0.0.0", "::", "2130706433", "127.1"} {
		_ = wantFault(t, register(shop, address, tcp), fault.Invalid, "instance.address")
	}
	document := &pb.Document{Value: &pb.Document_Instance{Instance: instance("127.0.0.1", tcp)}}
	_, err := pb.NewResourceServiceClient(h.conn).ApplyResources(shop, &pb.ApplyResourcesRequest{Documents: []*pb.Document{document}})
	if !fault.Is(fromGRPC(err), fault.Denied) || !strings.Contains(err.Error(), "loopback") {
		t.Errorf("apply: %v", err)
	}
	if err := register(shop, "192.0.2.1", tcp); err != nil || !marked() {
		t.Errorf("a tenant's check of another host is not marked: %v", err)
	}
	if err := register(shop, "127.0.0.1", pb.CheckType_CHECK_TYPE_TTL); err != nil {
		t.Errorf("a ttl check: %v", err)
	}
}
