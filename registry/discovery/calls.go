package discovery

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/tasks/leading"
	"supercluster/region/noderpc"
	"supercluster/registry"
)

// Method is the method of the node channel that Handle answers.
const Method = noderpc.Discovery

// The first byte of a call on the node channel. The encoded request of the API follows it.
const (
	callStatus  byte = 1
	callConfirm byte = 2
)

// confirmTimeout bounds the removal of held instances, which continues afterwards.
const confirmTimeout = time.Minute

// Status asks the leader for the status of providers. The caller authorizes the request.
func (r *Runner) Status(ctx context.Context, req *pb.ListDiscoveryStatusRequest) (*pb.ListDiscoveryStatusResponse, error) {
	resp := &pb.ListDiscoveryStatusResponse{}
	return resp, r.leader().Ask(ctx, storeTimeout, callStatus, req, resp)
}

// Confirm has the leader remove the instances that a guard holds. The caller authorizes the request.
func (r *Runner) Confirm(ctx context.Context, req *pb.ConfirmDiscoveryRemovalsRequest) (*pb.ConfirmDiscoveryRemovalsResponse, error) {
	resp := &pb.ConfirmDiscoveryRemovalsResponse{}
	return resp, r.leader().Ask(ctx, confirmTimeout, callConfirm, req, resp)
}

func (r *Runner) leader() leading.Caller {
	return leading.Caller{Region: r.cfg.Region, Method: Method, Idle: "no provider is running"}
}

// Handle answers Status and Confirm on the leader.
func (r *Runner) Handle(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	switch {
	case len(payload) > 0 && payload[0] == callStatus:
		return leading.Answer(ctx, payload[1:], &pb.ListDiscoveryStatusRequest{}, r.status)
	case len(payload) > 0 && payload[0] == callConfirm:
		return leading.Answer(ctx, payload[1:], &pb.ConfirmDiscoveryRemovalsRequest{}, r.confirm)
	default:
		return nil, fault.New(fault.Unsupported, "node %q does not support this call about discovery providers", r.cfg.Node)
	}
}

func (r *Runner) status(ctx context.Context, req *pb.ListDiscoveryStatusRequest) (*pb.ListDiscoveryStatusResponse, error) {
	if err := r.catchUp(ctx); err != nil {
		return nil, err
	}
	in, t := registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), r.term.Load()
	resp := &pb.ListDiscoveryStatusResponse{Node: r.cfg.Node}
	for d := range r.cfg.Views.View().Discoveries(in) {
		name := d.Message.GetName()
		if req.GetName() != "" && req.GetName() != name {
			continue
		}
		s := t.worker(refTo(in, name)).status(time.Now())
		if s == nil {
			s = startingStatus(d.Message)
		}
		resp.Providers = append(resp.Providers, s)
	}
	return resp, nil
}

func (r *Runner) confirm(ctx context.Context, req *pb.ConfirmDiscoveryRemovalsRequest) (*pb.ConfirmDiscoveryRemovalsResponse, error) {
	ref := refTo(registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), req.GetName())
	w := r.term.Load().worker(ref)
	if w == nil {
		return nil, fault.New(fault.Unavailable, "node %q has not started the provider of %s", r.cfg.Node, ref).WithHint("retry")
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	reply := make(chan confirmation, 1)
	select {
	case w.confirms <- reply:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case c := <-reply:
		return &pb.ConfirmDiscoveryRemovalsResponse{Removed: uint32(c.removed)}, c.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
