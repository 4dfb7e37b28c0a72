package rotation

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
)

// Method is the method of the node channel that Handle answers.
const Method = noderpc.Rotate

// Limits of concurrent manual rotations. Each occupies a slot of the node channel.
const (
	maxManual       = 24
	maxTenantManual = 8
	maxFailedCalls  = 4 * maxManual
	// callTimeout covers a job that is already running, and the caller's own.
	callTimeout = 4 * stepTimeout
)

// Request asks for a manual rotation.
type Request struct {
	Tenant    string `json:"tenant"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Overlap overrides the secret's overlap period.
	Overlap *time.Duration `json:"overlap,omitempty"`
	Actor   string         `json:"actor"`
	Message string         `json:"message"`
	// ID, if set, makes a repeated request rotate only once.
	ID string `json:"id"`
}

// Rotate has the leader rotate a secret, and waits for the result. The caller authorizes, validates
// and audits the request.
func (r *Runner) Rotate(ctx context.Context, req Request) (*pb.RotateSecretResponse, error) {
	leader := r.cfg.Region.Leader()
	if leader == "" {
		return nil, fault.New(fault.Unavailable, "the region has no leader").WithHint("see `supercluster members`")
	}
	payload, err := json.Marshal(req)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode the request")
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer, err := r.cfg.Region.Call(ctx, leader, Method, payload)
	if fault.Is(err, fault.Deadline) {
		return nil, fault.New(fault.OutcomeUnknown, "the rotation of secret %q has not finished yet", req.Name).
			WithHint("it may continue in the background; see `supercluster secret get`")
	}
	if err != nil {
		return nil, err
	}
	resp := &pb.RotateSecretResponse{}
	return resp, proto.Unmarshal(answer, resp)
}

// Handle answers Rotate on the leader.
func (r *Runner) Handle(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	var req Request
	if err := json.Unmarshal(payload, &req); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot decode the request")
	}
	t := r.term.Load()
	if t == nil {
		return nil, errNotLeader
	}
	resp, err := t.rotateNow(ctx, &req)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(resp)
}

var errNotLeader = fault.New(fault.Unavailable, "the leader of the region has changed").WithHint("retry with the same request ID")

// rotateNow runs a manual rotation. Once it has begun, it does not depend on the caller.
func (t *term) rotateNow(ctx context.Context, req *Request) (*pb.RotateSecretResponse, error) {
	ref := registry.RefTo(record.KindSecret, req.Tenant, req.Namespace, req.Name)
	leave, err := t.admit(ref.Tenant)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := t.lock(ctx, ref); err != nil {
		return nil, err
	}
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.unlock(ref)
	}()
	// A client sends a request to several servers before it gives up, which is one failure.
	j, call := t.newJob(t.ctx, ref), strings.Join([]string{ref.Tenant, ref.Namespace, ref.Name, req.ID}, "\x00")
	t.mu.Lock()
	j.repeated = slices.Contains(t.failedCalls, call)
	t.mu.Unlock()
	resp, err := j.runManual(req)
	if err != nil && req.ID != "" {
		t.mu.Lock()
		t.failedCalls = appendRecent(t.failedCalls, maxFailedCalls, call)
		t.mu.Unlock()
	}
	if err != nil && t.ctx.Err() != nil {
		return nil, errNotLeader
	}
	return resp, err
}

// admit reserves a slot for a manual rotation.
func (t *term) admit(tenant string) (leave func(), err error) {
	limits := map[pool]int{{}: maxManual, {tenant: tenant}: maxTenantManual}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return nil, errNotLeader
	}
	if !t.manual.take(limits) {
		return nil, fault.New(fault.Busy, "too many manual rotations are running").WithHint("retry when they have finished")
	}
	t.jobs.Add(1)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.manual.release(limits)
		t.jobs.Done()
	}, nil
}

// lock waits until no other job works on a secret.
func (t *term) lock(ctx context.Context, ref registry.Ref) error {
	for {
		t.mu.Lock()
		running := t.busy[ref]
		if running == nil {
			t.busy[ref] = make(chan struct{})
			t.mu.Unlock()
			return nil
		}
		t.mu.Unlock()
		if !lifecycle.Await(ctx, running) {
			return ctx.Err()
		}
	}
}
