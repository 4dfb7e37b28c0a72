package rollouts

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/canary"
)

// Methods of the node channel. The composition root registers HandleSample and HandleStatus
// for them with Region.Handle.
const (
	MethodSample = noderpc.RolloutSample
	MethodStatus = noderpc.RolloutStatus
)

// ask asks a node about a rollout.
func ask(ctx context.Context, nodes Region, node string, method uint8, k registry.RolloutKey, answer proto.Message) error {
	question, err := proto.Marshal(&pb.RolloutQuestion{Tenant: k.Tenant, Namespace: k.Namespace, Kind: k.Kind.Name(), Name: k.Name, Id: k.ID})
	if err != nil {
		return err
	}
	encoded, err := nodes.Call(ctx, node, method, question)
	if err != nil {
		return err
	}
	return proto.Unmarshal(encoded, answer)
}

func decodeQuestion(from string, payload []byte) (registry.RolloutKey, error) {
	q := &pb.RolloutQuestion{}
	if err := proto.Unmarshal(payload, q); err != nil {
		return registry.RolloutKey{}, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	return registry.RolloutKey{Ref: registry.RefTo(record.KindNamed(q.GetKind()), q.GetTenant(), q.GetNamespace(), q.GetName()), ID: q.GetId()}, nil
}

// observe asks all nodes that are alive. The proxies of a node that ended connect to these.
func (u *Runner) observe(ctx context.Context, r *registry.RolloutView) canary.Observation {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	o := canary.Observation{Now: time.Now(), Sample: &pb.RolloutSample{}}
	nodes := u.cfg.Region.Alive()
	samples, errs := make([]pb.RolloutSample, len(nodes)), make([]error, len(nodes))
	var asking sync.WaitGroup
	for n, node := range nodes {
		asking.Go(func() { errs[n] = ask(ctx, u.cfg.Region, node, MethodSample, r.Key(), &samples[n]) })
	}
	asking.Wait()
	for n, node := range nodes {
		if errs[n] != nil {
			u.cfg.Log.Debug("a node did not respond to a rollout query", "node", node, "error", errs[n])
			o.Silent = append(o.Silent, node)
			continue
		}
		o.Sample.Proxies, o.Sample.Reports = append(o.Sample.Proxies, samples[n].GetProxies()...), append(o.Sample.Reports, samples[n].GetReports()...)
	}
	return o
}

// HandleSample tells the leader about the proxies of this node.
func (u *Runner) HandleSample(_ context.Context, from string, payload []byte) ([]byte, error) {
	k, err := decodeQuestion(from, payload)
	if err != nil {
		return nil, err
	}
	sample, err := u.cfg.Sample(k)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(sample)
}

// HandleStatus tells another node what this one, the leader, knows of a rollout; nothing if its view does not have that rollout.
func (u *Runner) HandleStatus(_ context.Context, from string, payload []byte) ([]byte, error) {
	k, err := decodeQuestion(from, payload)
	v := u.cfg.View()
	if err != nil || v == nil {
		return nil, err
	}
	r, ok := v.Rollout(k.Ref)
	if !ok || r.Key() != k {
		return nil, nil
	}
	return proto.Marshal(u.status(r))
}
