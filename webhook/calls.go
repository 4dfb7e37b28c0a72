package webhook

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/signedhook"
	"supercluster/internal/tasks/leading"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
)

// Method is the method of the node channel that Handle answers.
const Method = noderpc.Webhooks

// The first byte of a call on the node channel. The encoded request of the API follows it.
const (
	callStatus byte = 1
	callTest   byte = 2
)

// Status asks the leader for the status of webhooks. The caller authorizes the request.
func (r *Runner) Status(ctx context.Context, req *pb.ListWebhookStatusRequest) (*pb.ListWebhookStatusResponse, error) {
	resp := &pb.ListWebhookStatusResponse{}
	return resp, r.leader().Ask(ctx, storeTimeout, callStatus, req, resp)
}

// Test has the leader send a test event, so that it takes the same path as the real ones. The
// caller authorizes the request.
func (r *Runner) Test(ctx context.Context, req *pb.TestWebhookRequest) (*pb.TestWebhookResponse, error) {
	resp := &pb.TestWebhookResponse{}
	return resp, r.leader().Ask(ctx, storeTimeout+registry.MaxWebhookTimeout, callTest, req, resp)
}

func (r *Runner) leader() leading.Caller {
	return leading.Caller{Region: r.cfg.Region, Method: Method, Idle: "no webhook events are being sent"}
}

// Handle answers Status and Test on the leader.
func (r *Runner) Handle(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	switch {
	case len(payload) > 0 && payload[0] == callStatus:
		return leading.Answer(ctx, payload[1:], &pb.ListWebhookStatusRequest{}, r.status)
	case len(payload) > 0 && payload[0] == callTest:
		return leading.Answer(ctx, payload[1:], &pb.TestWebhookRequest{}, r.test)
	default:
		return nil, fault.New(fault.Unsupported, "node %q does not support this call about webhooks", r.cfg.Node)
	}
}

// test sends a test event outside the order of the changes. It leaves the status of the webhook as it is.
func (r *Runner) test(ctx context.Context, req *pb.TestWebhookRequest) (*pb.TestWebhookResponse, error) {
	ref := registry.RefTo(record.KindWebhook, req.GetTenant(), req.GetNamespace(), req.GetName())
	if !r.tests.acquire(ref.Tenant) {
		return nil, fault.New(fault.Busy, "too many webhook tests are waiting for their receivers").WithHint("retry when they have finished")
	}
	defer r.tests.release(ref.Tenant)
	if err := r.catchUp(ctx); err != nil {
		return nil, err
	}
	hook, ok := r.cfg.Views.View().Webhook(ref.NamespaceKey, ref.Name)
	if !ok {
		return nil, ref.Missing(0)
	}
	s, err := newSender(&r.cfg, hook)
	if err != nil {
		return &pb.TestWebhookResponse{Error: signedhook.Text(err), Node: r.cfg.Node}, nil
	}
	defer s.close()
	m, began := newEncoder(&r.cfg, hook, r.cfg.Region.HistoryID()).test(), time.Now()
	res := s.send(ctx, m)
	return &pb.TestWebhookResponse{
		Delivered: res.problem == "", StatusCode: uint32(res.status), Error: res.problem,
		Duration: durationpb.New(time.Since(began)), Id: m.id, Node: r.cfg.Node,
	}, ctx.Err()
}

// Limits of concurrent tests. Each occupies a slot of the node channel until its receiver responds.
const (
	maxTests       = 16
	maxTenantTests = 2
)

// testSlots counts the tests in progress. The zero value is ready for use.
type testSlots struct {
	mu       sync.Mutex
	all      int
	byTenant map[string]int
}

func (s *testSlots) acquire(tenant string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == maxTests || s.byTenant[tenant] == maxTenantTests {
		return false
	}
	if s.byTenant == nil {
		s.byTenant = map[string]int{}
	}
	s.all++
	s.byTenant[tenant]++
	return true
}

func (s *testSlots) release(tenant string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all--
	if s.byTenant[tenant]--; s.byTenant[tenant] == 0 {
		delete(s.byTenant, tenant)
	}
}
