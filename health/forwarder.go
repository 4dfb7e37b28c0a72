package health

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
)

const (
	// maxMessageTargets and maxMessageBytes bound one message to another node.
	maxMessageTargets = 4096
	maxMessageBytes   = 512 << 10
	// maxQueued bounds the heartbeats that wait for one node.
	maxQueued   = 40000
	callTimeout = 2 * time.Second
)

// batch is the heartbeats of one Heartbeat call that one other node owns. The caller may read unknown and err once
// done is closed.
type batch struct {
	hops    byte
	targets []*pb.HeartbeatTarget
	index   []uint32 // index of each target in the call
	unknown []uint32 // indexes into targets
	err     error
	done    chan struct{}
}

// forwarder sends heartbeats to one other node, one message at a time. Batches that queue meanwhile share the next
// message.
type forwarder struct {
	node string

	mu     sync.Mutex
	queue  []*batch
	queued int // number of targets
	busy   bool
}

func (r *Runner) forwarder(node string) *forwarder {
	r.forwarderMu.Lock()
	defer r.forwarderMu.Unlock()
	f, ok := r.forwarders[node]
	if !ok {
		f = &forwarder{node: node}
		r.forwarders[node] = f
	}
	return f
}

// dropForwarders removes the forwarders to nodes that are not in nodes. They still send what is queued.
func (r *Runner) dropForwarders(nodes []string) {
	r.forwarderMu.Lock()
	defer r.forwarderMu.Unlock()
	for node := range r.forwarders {
		if !slices.Contains(nodes, node) {
			delete(r.forwarders, node)
		}
	}
}

// add queues a batch and starts the forwarder if it is idle.
func (f *forwarder) add(r *Runner, b *batch) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.queued+len(b.targets) > maxQueued {
		return fault.New(fault.Busy, "%d heartbeats are already queued for node %s", f.queued, f.node).WithRetryAfter(time.Second)
	}
	if !f.busy && !r.tasks.Go(func() { f.run(r) }) {
		return fault.New(fault.Unavailable, "this node is stopping").WithHint("send heartbeats to another node")
	}
	f.busy = true
	f.queue = append(f.queue, b)
	f.queued += len(b.targets)
	return nil
}

// run sends until the queue is empty.
func (f *forwarder) run(r *Runner) {
	for {
		batches := f.take()
		if batches == nil {
			return
		}
		f.send(r, batches)
		for _, b := range batches {
			close(b.done)
		}
	}
}

// take removes the next batches that fit into one message; nil if the queue is empty.
func (f *forwarder) take() []*batch {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.queue) == 0 {
		f.busy = false
		return nil
	}
	n, targets := 0, 0
	for n < len(f.queue) && f.queue[n].hops == f.queue[0].hops {
		targets += len(f.queue[n].targets)
		if n > 0 && targets > maxMessageTargets {
			targets -= len(f.queue[n].targets)
			break
		}
		n++
	}
	batches := f.queue[:n:n]
	f.queue = f.queue[n:]
	f.queued -= targets
	return batches
}

// send sends batches, in several messages if they exceed maxMessageBytes, and gives each batch its part of the
// answer.
func (f *forwarder) send(r *Runner, batches []*batch) {
	var all []*pb.HeartbeatTarget
	for _, b := range batches {
		all = append(all, b.targets...)
	}
	unknown, err := f.call(r, batches[0].hops, all)
	at, first := 0, uint32(0)
	for _, b := range batches {
		b.err = err
		last := first + uint32(len(b.targets))
		for ; at < len(unknown) && unknown[at] < last; at++ {
			b.unknown = append(b.unknown, unknown[at]-first)
		}
		first = last
	}
}

// call sends targets and returns the indexes of the unknown ones, sorted.
func (f *forwarder) call(r *Runner, hops byte, targets []*pb.HeartbeatTarget) (unknown []uint32, err error) {
	req := &pb.HeartbeatRequest{Targets: targets}
	if size := proto.Size(req); size > maxMessageBytes && len(targets) > 1 {
		half := len(targets) / 2
		first, err := f.call(r, hops, targets[:half])
		if err != nil {
			return nil, err
		}
		second, err := f.call(r, hops, targets[half:])
		for _, u := range second {
			first = append(first, u+uint32(half))
		}
		return first, err
	}
	payload, err := proto.MarshalOptions{}.MarshalAppend([]byte{hops}, req)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot encode heartbeats")
	}
	ctx, cancel := context.WithTimeout(context.Background(), election.Timeout(r.cfg.ElectionTimeout).Extend(callTimeout, 0.25))
	defer cancel()
	answer, err := r.cfg.Call(ctx, f.node, HeartbeatMethod, payload)
	if err != nil {
		return nil, err
	}
	var res pb.HeartbeatResponse
	if err := proto.Unmarshal(answer, &res); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot decode the heartbeat response from node %s", f.node)
	}
	unknown = res.GetUnknown()
	slices.Sort(unknown)
	if n := len(unknown); n > 0 && int(unknown[n-1]) >= len(targets) {
		return nil, fault.New(fault.Internal, "node %s responded to heartbeats that were not sent", f.node)
	}
	return unknown, nil
}
