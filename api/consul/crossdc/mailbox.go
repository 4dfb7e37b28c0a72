package crossdc

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// These limits apply to each origin. maxParkedBytes counts the sizes of the calls.
	maxParked      = 16384
	maxParkedBytes = 64 << 20
	maxMailboxes   = 256
	maxMailboxName = 64
	// mailboxTTL is how long a mailbox and its queries last without a call.
	mailboxTTL = 10 * time.Second
)

// mailbox holds the parked queries of one node in another region.
type mailbox struct {
	epoch string
	// ctx ends when the mailbox expires.
	ctx     context.Context
	expiry  *time.Timer
	queries map[uint64]context.CancelFunc
	bytes   int
	// ended has the tickets that the next poll reports, and changed holds a value while there are any.
	ended   []uint64
	changed slots
}

// park starts a blocking query. It returns the response if the query does not have to wait.
func (r *Receiver) park(ctx context.Context, in *Incoming, b *block) *response {
	waiting, done := make(chan struct{}), make(chan *response, 1)
	in.Origin.Index, in.Origin.Wait, in.Origin.Waiting = b.Index, b.Wait, sync.OnceFunc(func() { close(waiting) })
	epoch, cancel, err := r.start(in.Call, b, func(ctx context.Context) bool {
		res := r.serve(ctx, in)
		select {
		case <-waiting:
			return true
		default:
			done <- res
			return false
		}
	})
	if err != nil {
		return failed(err)
	}
	select {
	case res := <-done:
		return res
	case <-waiting:
		return &response{Parked: epoch}
	case <-ctx.Done():
		cancel()
		return failed(fault.New(fault.Unavailable, "the read did not finish in time"))
	}
}

// start runs a query in its mailbox. query returns whether it was parked, so that its end must be reported.
func (r *Receiver) start(call *federation.ForwardedCall, b *block, query func(context.Context) bool) (string, context.CancelFunc, error) {
	size := sizeOf(call)
	r.mu.Lock()
	defer r.mu.Unlock()
	m, err := r.mailboxFor(call, b, size)
	if err != nil {
		return "", nil, err
	}
	ctx, cancel := context.WithCancel(m.ctx)
	started := r.tasks.start(func() {
		defer cancel()
		parked := query(ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(m.queries, b.Ticket)
		if m.bytes -= size; parked && ctx.Err() == nil {
			m.ended = append(m.ended, b.Ticket)
			m.changed.try()
		}
	})
	if !started {
		cancel()
		return "", nil, fault.New(fault.Unavailable, "the server in that datacenter is stopping")
	}
	m.queries[b.Ticket] = cancel
	m.bytes += size
	return m.epoch, cancel, nil
}

// sizeOf returns the size of all that the origin has put into a call. A parked query keeps it in memory.
func sizeOf(call *federation.ForwardedCall) int {
	size := len(call.Request) + len(call.Principal) + len(call.Role) + len(call.RequestID) + len(call.TraceParent) + proto.Size(call.Scope)
	for _, group := range call.Groups {
		size += len(group)
	}
	return size
}

// mailboxFor returns the mailbox for one more query, and creates it if necessary. The caller holds the mutex.
func (r *Receiver) mailboxFor(call *federation.ForwardedCall, b *block, size int) (*mailbox, error) {
	if r.origins[call.Origin] == nil {
		r.origins[call.Origin] = map[string]*mailbox{}
	}
	boxes, queries := r.origins[call.Origin], 0
	if old := boxes[b.Replaces]; old != nil {
		old.expiry.Reset(0)
	}
	for _, m := range boxes {
		queries, size = queries+len(m.queries)+len(m.ended), size+m.bytes
	}
	switch m := boxes[b.Mailbox]; {
	case len(b.Mailbox) > maxMailboxName || m != nil && m.queries[b.Ticket] != nil:
		return nil, fault.New(fault.Invalid, "a blocking query from another region is malformed")
	case queries >= maxParked || size > maxParkedBytes || m == nil && len(boxes) >= maxMailboxes:
		return nil, fault.New(fault.Busy, "datacenter %q has reached its limit with %d blocking queries in the other datacenter", call.OriginName, queries).
			WithHint("send some of them to a server of that datacenter").WithRetryAfter(time.Second)
	case m != nil && m.expiry.Reset(mailboxTTL): // otherwise it has expired, and would cancel the query
		return m, nil
	}
	ctx, cancel := context.WithCancel(r.tasks.ctx)
	m := &mailbox{epoch: rand.Text(), ctx: ctx, queries: map[uint64]context.CancelFunc{}, changed: make(slots, 1)}
	m.expiry = time.AfterFunc(mailboxTTL, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if cancel(); boxes[b.Mailbox] == m {
			delete(boxes, b.Mailbox)
		}
	})
	boxes[b.Mailbox] = m
	return m, nil
}

func (r *Receiver) answerPoll(ctx context.Context, call *federation.ForwardedCall) ([]byte, error) {
	var p poll
	if _, err := decode(call.Request, &p); err != nil {
		return nil, err
	}
	m := r.renew(call.Origin, &p)
	if m == nil {
		return encode(polled{}, nil)
	}
	if p.Hold && r.holds.try() {
		ctx, cancel := context.WithTimeout(ctx, pollHold)
		stop := context.AfterFunc(m.ctx, cancel)
		lifecycle.Await[struct{}](ctx, m.changed)
		stop()
		cancel()
		r.holds.release()
	}
	if m.ctx.Err() != nil {
		return encode(polled{}, nil)
	}
	r.mu.Lock()
	answer := polled{Epoch: m.epoch, Ended: m.ended}
	m.ended = nil
	select {
	case <-m.changed:
	default:
	}
	r.mu.Unlock()
	return encode(answer, nil)
}

// renew returns the mailbox of a poll, or nil, and ends the queries that the poll cancels.
func (r *Receiver) renew(origin [16]byte, p *poll) *mailbox {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.origins[origin][p.Mailbox]
	if m == nil {
		return nil
	}
	m.expiry.Reset(mailboxTTL)
	for _, id := range p.Cancel {
		if cancel := m.queries[id]; cancel != nil {
			cancel()
		}
	}
	return m
}
