package limits

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

const (
	// maxBatch questions with the longest rule fit a call of the node channel.
	maxBatch = 1000
	// maxQueue bounds the questions that wait for one node. A sweep adds at most twice maxStreams, and maxCopies.
	maxQueue    = 150_000
	callTimeout = time.Second
)

// reply is the answer of an owner, or why there is none.
type reply struct {
	*pb.CounterGrant
	epoch uint64
	err   error
}

// pending is a question that waits for its call.
type pending struct {
	ask   *pb.CounterAsk
	table *table
	done  func(reply)
}

// outbox sends questions to other nodes, in order and one call at a time for each. What queues during a call is the next one.
type outbox struct {
	nodes   Nodes
	senders sync.WaitGroup

	mu     sync.Mutex
	queues map[string][]pending // a node has an entry while a goroutine sends to it
	closed bool
}

func (o *outbox) add(node string, p pending) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	queue, sending := o.queues[node]
	switch {
	case o.closed:
		return fault.New(fault.Unavailable, "this server is stopping").WithHint("retry on another server")
	case len(queue) >= maxQueue:
		return fault.New(fault.Busy, "%d limit requests are already queued for node %q", maxQueue, node)
	case !sending:
		o.senders.Go(func() { o.drain(node) })
	}
	o.queues[node] = append(queue, p)
	return nil
}

// next takes up to some questions for a node. After it returned none, the next add starts another sender.
func (o *outbox) next(node string, most int) []pending {
	o.mu.Lock()
	defer o.mu.Unlock()
	queue := o.queues[node]
	n := min(len(queue), most)
	if o.queues[node] = queue[n:]; n == 0 {
		delete(o.queues, node)
	}
	return queue[:n:n]
}

func (o *outbox) drain(node string) {
	for batch := o.next(node, maxBatch); len(batch) > 0; batch = o.next(node, maxBatch) {
		asks := make([]*pb.CounterAsk, len(batch))
		for n, p := range batch {
			asks[n] = p.ask
		}
		answer, err := o.call(node, asks)
		if err != nil {
			o.fail(node, batch, err)
			return
		}
		for n, p := range batch {
			p.finish(reply{CounterGrant: answer.GetGrants()[n], epoch: answer.GetEpoch()})
		}
	}
}

// fail ends a batch and all that waits behind it, which would wait callTimeout for each maxBatch.
func (o *outbox) fail(node string, batch []pending, cause error) {
	err := fault.Wrap(fault.Unavailable, cause, "node %q, which owns the counter for this key, is not responding", node)
	for ; len(batch) > 0; batch = o.next(node, maxQueue) {
		for _, p := range batch {
			p.finish(reply{err: err})
		}
	}
}

func (p pending) finish(r reply) {
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	p.done(r)
}

func (o *outbox) call(node string, asks []*pb.CounterAsk) (*pb.CounterGrants, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	payload, err := proto.Marshal(&pb.CounterAsks{Asks: asks})
	if err != nil {
		return nil, err
	}
	if payload, err = o.nodes.Call(ctx, node, Method, payload); err != nil {
		return nil, err
	}
	answer := &pb.CounterGrants{}
	if proto.Unmarshal(payload, answer) != nil || len(answer.GetGrants()) != len(asks) {
		return nil, fault.New(fault.Invalid, "the limit response from node %q does not match the request", node)
	}
	return answer, nil
}

// close waits for what is queued, and takes no more.
func (o *outbox) close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	o.senders.Wait()
}
