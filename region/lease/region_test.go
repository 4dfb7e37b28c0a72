package lease

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/memregion"
)

// latency is the time that a write or a linearizable read takes.
const latency = 2 * time.Millisecond

// region simulates three nodes in virtual time. They share the real state machine, but not their keepers.
type region struct {
	t       *testing.T
	store   *memregion.Region
	nodes   []*node
	running sync.WaitGroup

	mu      sync.Mutex
	term    uint64
	entries map[record.OpType]int
	ended   map[uint64]time.Time // by lease ID
	// refuse, if set, selects proposals that fail without reaching the log.
	refuse func(*record.Op) bool
}

// node is one node of the region. Its fields are guarded by the region's mutex.
type node struct {
	*Keeper
	r    *region
	name string
	// leader is whom the node takes for the leader.
	leader  string
	changed chan struct{}
	// healed is not nil while the node is cut off. Its proposals reach the log when it is closed.
	healed chan struct{}
	resign context.CancelFunc
}

func newRegion(t *testing.T) *region {
	r := &region{t: t, entries: map[record.OpType]int{}, ended: map[uint64]time.Time{}}
	for i := range 3 {
		n := &node{r: r, name: fmt.Sprint(i), changed: make(chan struct{}), resign: func() {}}
		n.Keeper = New(n, slog.New(slog.DiscardHandler))
		r.nodes = append(r.nodes, n)
	}
	r.store = memregion.NewWith(t, memregion.Config{RowsOnly: true})
	r.elect(0)
	t.Cleanup(func() {
		for _, n := range r.nodes {
			n.resign()
			n.heal()
		}
		r.running.Wait()
		time.Sleep(2 * patience) // keep-alives whose callers have left give up
	})
	return r
}

func (r *region) apply(op record.Op) record.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries[op.Type]++
	out, err := r.store.Apply(op)
	if err != nil {
		r.t.Error(err)
		return record.Result{Status: record.StatusInvalid}
	}
	for _, c := range out.Leases {
		if c.Type == record.LeaseEnded {
			r.ended[c.Lease.ID] = time.Now()
		}
	}
	for _, n := range r.nodes {
		if n.healed == nil && len(out.Leases) > 0 {
			n.Applied(out.Leases)
		}
	}
	return out.Results[0]
}

// elect makes a node the leader of a new term. A node that is cut off does not notice.
func (r *region) elect(i int) {
	leader := r.nodes[i]
	r.announce(leader.name)
	r.term++
	term := r.term
	r.apply(record.Op{Type: record.OpClaim, Claim: &record.Claim{Term: term, Replica: uint64(i + 1)}})
	ctx, cancel := context.WithCancel(context.Background())
	leader.resign = cancel
	r.running.Go(func() { leader.Lead(ctx, term) })
	time.Sleep(time.Nanosecond) // returns once the leader has loaded the leases
}

// announce tells the connected nodes who leads; "" is nobody.
func (r *region) announce(leader string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range r.nodes {
		if n.healed == nil {
			n.resign()
			close(n.changed)
			n.leader, n.changed = leader, make(chan struct{})
		}
	}
}

func leaseKey(id uint64) record.LeaseKey { return record.LeaseKey{Tenant: 1, Namespace: 1, ID: id} }

func (r *region) grant(id uint64, ttl time.Duration) {
	if res := r.apply(record.Op{Type: record.OpGrant, Grant: &record.Grant{Lease: leaseKey(id), TTL: int64(ttl)}}); res.Status != record.StatusOK {
		r.t.Errorf("grant: %s", res.Detail)
	}
}

func (r *region) endOf(id uint64) (time.Time, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ok := r.ended[id]
	return at, ok
}

// count returns the number of log entries with the given types.
func (r *region) count(types ...record.OpType) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range types {
		n += r.entries[t]
	}
	return n
}

func (r *region) refusing(refuse func(*record.Op) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refuse = refuse
}

func (n *node) cut() {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	n.healed = make(chan struct{})
}

func (n *node) heal() {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	if n.healed != nil {
		close(n.healed)
		n.healed = nil
	}
}

// connected returns a channel that is closed once the node reaches the others.
func (n *node) connected() <-chan struct{} {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	if n.healed != nil {
		return n.healed
	}
	now := make(chan struct{})
	close(now)
	return now
}

func (n *node) reach(ctx context.Context) error {
	select {
	case <-n.connected():
		time.Sleep(latency)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Propose applies an operation once the node is connected, even if the caller has given up by then.
func (n *node) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	n.r.mu.Lock()
	refused := n.r.refuse != nil && n.r.refuse(&op)
	n.r.mu.Unlock()
	if refused {
		return record.Result{}, fault.New(fault.Busy, "refused by the test")
	}
	done := make(chan record.Result, 1)
	go func() {
		<-n.connected()
		time.Sleep(latency)
		done <- n.r.apply(op)
	}()
	select {
	case res := <-done:
		return res, res.Fault(&op)
	case <-ctx.Done():
		return record.Result{}, ctx.Err()
	}
}

func (n *node) Linearize(ctx context.Context) (record.Positions, error) {
	return record.Positions{}, n.reach(ctx)
}

func (n *node) Pin() (state.Reader, func(), error) {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	return n.r.store.Pin()
}

func (n *node) Leader() string {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	return n.leader
}

func (n *node) Leads() (bool, <-chan struct{}) {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	return n.leader == n.name, n.changed
}

func (n *node) Call(ctx context.Context, to string, _ uint8, payload []byte) ([]byte, error) {
	other := n.r.nodes[to[0]-'0']
	if other != n {
		if err := n.reach(ctx); err != nil {
			return nil, err
		}
		if err := other.reach(ctx); err != nil {
			return nil, err
		}
	}
	return other.Handle(ctx, n.name, payload)
}

// keep sends one keep-alive, and reports whether it was acknowledged.
func (n *node) keep(id uint64) (bool, error) {
	lives, err := n.KeepAlive(context.Background(), []record.LeaseKey{leaseKey(id)})
	return err == nil && lives[0].TTL > 0, err
}
