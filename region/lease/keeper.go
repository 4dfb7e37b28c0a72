package lease

import (
	"context"
	"encoding/binary"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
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
	// stopped is closed by Stop.
	stopped chan struct{}
	stop    sync.Once
	// term is nil unless this node leads.
	term   atomic.Pointer[term]
	counts counts

	mu     sync.Mutex
	queued []*Renewal
	// waiting counts the leases in queued, and waitingOf those of each tenant.
	waiting   int
	waitingOf map[uint32]int
	// announced is the number of renewals at the start of queued of which the leader has been told.
	announced           int
	sending, announcing bool
}

const (
	// patience is how long a call looks for a leader that answers it.
	patience       = 5 * time.Second
	attemptTimeout = 2 * time.Second
	retryPause     = 50 * time.Millisecond
)

// New returns a keeper. It starts nothing.
func New(node Node, log *slog.Logger) *Keeper {
	return &Keeper{stopped: make(chan struct{}), node: node, log: log, waitingOf: map[uint32]int{}}
}

// Inspect returns the remaining time of at most MaxBatch leases, without renewing them.
func (k *Keeper) Inspect(ctx context.Context, leases []record.LeaseKey) ([]Life, error) {
	return k.ask(ctx, askInspect, leases)
}

// The first byte of a message to the leader. A list of leases follows.
const (
	askRenew   = 1
	askInspect = 2
	// askAnnounce moves due times, but promises nothing. Its response is empty.
	askAnnounce = 3
)

// lifeSize is the size of one Life in the leader's response.
const lifeSize = 16

// Stop ends the retries of keep-alives that no leader answers. Call it when the node has stopped.
func (k *Keeper) Stop() { k.stop.Do(func() { close(k.stopped) }) }

// ask sends a message to the leader, and repeats it across a change of leader.
func (k *Keeper) ask(ctx context.Context, what byte, leases []record.LeaseKey) ([]Life, error) {
	payload, giveUp := record.AppendLeaseKeys([]byte{what}, leases), time.Now().Add(election.Of(k.node).Extend(patience, 3))
	for {
		response, err := k.attempt(ctx, payload)
		switch {
		case err == nil && what == askAnnounce:
			return nil, nil
		case err == nil && len(response) == lifeSize*len(leases):
			lives := make([]Life, len(leases))
			for i := range lives {
				b := response[lifeSize*i:]
				lives[i] = Life{time.Duration(binary.BigEndian.Uint64(b)), time.Duration(binary.BigEndian.Uint64(b[8:]))}
			}
			return lives, nil
		case err == nil:
			return nil, fault.New(fault.Internal, "the leader returned %d bytes for %d leases", len(response), len(leases))
		case time.Now().After(giveUp):
			return nil, fault.Wrap(fault.Unavailable, err, "no leader has answered for the lease").WithHint("retry, or use another node")
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-k.stopped:
			return nil, fault.Wrap(fault.Unavailable, err, "the node has stopped").WithHint("use another node")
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
	ctx, cancel := context.WithTimeout(ctx, election.Of(k.node).Extend(attemptTimeout, 1))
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
	if len(payload) == 0 || payload[0] < askRenew || payload[0] > askAnnounce {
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
	if payload[0] == askAnnounce {
		if _, ok := t.arrive(leases, true); !ok {
			return nil, errNotLeading
		}
		return nil, nil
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
