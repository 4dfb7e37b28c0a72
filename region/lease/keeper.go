package lease

import (
	"context"
	"encoding/binary"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Node is this node's part of the region.
type Node interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Linearize(ctx context.Context) (record.Positions, error)
	Pin() (rows state.Reader, release func(), err error)
	// Leader returns the name of the leader, or "".
	Leader() string
	// Leads returns a channel that is closed when the leader may have changed.
	Leads() (bool, <-chan struct{})
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Life is what the leader knows about a lease. The zero value means that the lease does not exist.
type Life struct {
	TTL time.Duration
	// Remaining is the time for which the lease lives at least, without another keep-alive.
	Remaining time.Duration
}

// Keeper answers keep-alives on any node, and expires leases while its node leads.
type Keeper struct {
	node Node
	log  *slog.Logger
	// term is nil unless this node leads.
	term   atomic.Pointer[term]
	counts counts

	mu      sync.Mutex
	queued  []*request
	waiting int // leases in queued
	sending bool
}

// request is the keep-alives of one caller.
type request struct {
	ctx    context.Context
	leases []record.LeaseKey
	lives  []Life
	err    error
	done   chan struct{}
}

const (
	// MaxBatch bounds the leases of one call.
	MaxBatch = 10_000
	// maxWaiting bounds the keep-alives that wait for the leader on one node.
	maxWaiting = 200_000
	// patience is how long a call looks for a leader that answers it.
	patience       = 5 * time.Second
	attemptTimeout = 2 * time.Second
	retryPause     = 50 * time.Millisecond
)

// New returns a keeper. It starts nothing.
func New(node Node, log *slog.Logger) *Keeper { return &Keeper{node: node, log: log} }

// KeepAlive renews leases. Each lease that still exists lives for at least its TTL from the time of the
// call. Concurrent calls share one message to the leader.
func (k *Keeper) KeepAlive(ctx context.Context, leases []record.LeaseKey) ([]Life, error) {
	if len(leases) > MaxBatch {
		return nil, fault.New(fault.TooLarge, "a request renews %d leases; the limit is %d", len(leases), MaxBatch)
	}
	r := &request{ctx: ctx, leases: leases, done: make(chan struct{})}
	k.mu.Lock()
	if k.waiting+len(leases) > maxWaiting {
		k.mu.Unlock()
		return nil, fault.New(fault.Busy, "too many keep-alives are waiting for the leader").WithRetryAfter(retryPause)
	}
	k.queued, k.waiting = append(k.queued, r), k.waiting+len(leases)
	if !k.sending {
		k.sending = true
		go k.send(context.WithoutCancel(ctx))
	}
	k.mu.Unlock()
	select {
	case <-r.done:
		return r.lives, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// send delivers queued keep-alives until there are none.
func (k *Keeper) send(ctx context.Context) {
	for {
		batch, leases := k.take()
		if len(batch) == 0 {
			return
		}
		lives, err := k.ask(ctx, askRenew, leases)
		for _, r := range batch {
			if r.err = err; err == nil {
				r.lives, lives = lives[:len(r.leases):len(r.leases)], lives[len(r.leases):]
			}
			close(r.done)
		}
	}
}

// take removes the next batch from the queue. It drops the requests whose callers have left.
func (k *Keeper) take() (batch []*request, leases []record.LeaseKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for len(k.queued) > 0 && len(leases)+len(k.queued[0].leases) <= MaxBatch {
		r := k.queued[0]
		k.queued[0], k.queued, k.waiting = nil, k.queued[1:], k.waiting-len(r.leases)
		if r.ctx.Err() == nil {
			batch, leases = append(batch, r), append(leases, r.leases...)
		}
	}
	k.sending = len(batch) > 0
	return batch, leases
}

// Inspect returns the remaining time of at most MaxBatch leases, without renewing them.
func (k *Keeper) Inspect(ctx context.Context, leases []record.LeaseKey) ([]Life, error) {
	return k.ask(ctx, askInspect, leases)
}

// The first byte of a message to the leader. A list of leases follows.
const (
	askRenew   = 1
	askInspect = 2
)

// lifeSize is the size of one Life in the leader's response.
const lifeSize = 16

// ask sends a message to the leader, and repeats it across a change of leader.
func (k *Keeper) ask(ctx context.Context, what byte, leases []record.LeaseKey) ([]Life, error) {
	payload, giveUp := record.AppendLeaseKeys([]byte{what}, leases), time.Now().Add(patience)
	for {
		response, err := k.attempt(ctx, payload)
		switch {
		case err == nil && len(response) == lifeSize*len(leases):
			lives := make([]Life, len(leases))
			for i := range lives {
				b := response[lifeSize*i:]
				lives[i] = Life{time.Duration(binary.BigEndian.Uint64(b)), time.Duration(binary.BigEndian.Uint64(b[8:]))}
			}
			return lives, nil
		case err == nil:
			return nil, fault.New(fault.Internal, "the leader returned %d bytes for %d leases", len(response), len(leases))
		case fault.Is(err, fault.Unsupported):
			return nil, fault.Wrap(fault.Unsupported, err, "the leader does not support leases").WithHint("upgrade every node of the region")
		case time.Now().After(giveUp):
			return nil, fault.Wrap(fault.Unavailable, err, "no leader has answered for the lease").WithHint("retry, or use another node")
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(retryPause):
		}
	}
}

func (k *Keeper) attempt(ctx context.Context, payload []byte) ([]byte, error) {
	_, changed := k.node.Leads()
	leader := k.node.Leader()
	if leader == "" {
		return nil, errNotLeading
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return k.node.Call(ctx, leader, noderpc.Leases, payload)
}

var errNotLeading = fault.New(fault.Unavailable, "this node does not lead the region")

// Handle answers noderpc.Leases on the leader.
func (k *Keeper) Handle(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	if len(payload) == 0 || payload[0] != askRenew && payload[0] != askInspect {
		return nil, fault.New(fault.Unsupported, "unknown request about leases")
	}
	leases, err := record.DecodeLeaseKeys(payload[1:])
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "a request about leases is malformed")
	}
	t := k.term.Load()
	if t == nil {
		return nil, errNotLeading
	}
	lives, err := t.answer(ctx, leases, payload[0] == askRenew)
	response := make([]byte, 0, lifeSize*len(lives))
	for _, l := range lives {
		response = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(response, uint64(l.TTL)), uint64(l.Remaining))
	}
	return response, err
}

// Applied takes the changes that the store has just published. It does not block.
func (k *Keeper) Applied(changes []record.LeaseChange) {
	if t := k.term.Load(); t != nil {
		t.applied(changes)
	}
}

// Lead expires leases until ctx ends. The claim of the term must have been applied on this node.
func (k *Keeper) Lead(ctx context.Context, number uint64) {
	t := newTerm(k, number, ctx.Done())
	k.term.Store(t)
	defer k.term.CompareAndSwap(t, nil)
	if err := t.load(); err != nil {
		if ctx.Err() == nil && !fault.Is(err, fault.Unavailable) {
			k.log.Error("cannot read the leases; none expires under this leader", "error", err)
		}
		return
	}
	var loops sync.WaitGroup
	loops.Go(func() { t.keepTime(ctx) })
	t.expire(ctx)
	loops.Wait()
}
