package crossdc

import (
	"context"
	"crypto/rand"
	"net/http"
	"time"

	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

const (
	// pollHold is below the time after which a link with unanswered calls counts as silent.
	pollHold = 2 * time.Second
	// pollTimeout and patience bound how long a query takes to notice an outage, and how long it then tries
	// again. The holder of a lock must learn of it before its session ends, which takes at least 15 seconds.
	pollTimeout = 5 * time.Second
	patience    = 4 * time.Second
	// pause is the time between attempts, and between polls that are not held.
	pause = 250 * time.Millisecond
	// maxHeldBySender bounds the regions in which a node has a poll held.
	maxHeldBySender = 8
)

// poller follows one mailbox in another region. After a failed poll both are replaced.
type poller struct {
	mailbox  string
	replaces string
	started  bool
	last     uint64
	tickets  map[uint64]*ticket
	canceled []uint64
}

func newPoller(replaces string) *poller {
	return &poller{mailbox: rand.Text(), replaces: replaces, tickets: map[uint64]*ticket{}}
}

// ticket stands for one attempt of a blocking query.
type ticket struct {
	poller *poller
	id     uint64
	tenant uint32
	// epoch is set once the query is known to be parked.
	epoch string
	ended chan struct{}
}

// block runs a blocking query. One that has started to wait survives a short outage, such as an election.
func (o *outgoing) block(ctx context.Context) (*response, error) {
	deadline, waited := time.Now().Add(o.r.Wait), false
	var failingSince time.Time
	for {
		began := time.Now()
		res, err := o.attempt(ctx, deadline)
		outage := fault.Is(err, fault.Unavailable) || fault.Is(err, fault.OutcomeUnknown) || res != nil && res.unavailable()
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case res == nil && err == nil:
			waited, failingSince = true, time.Time{}
			continue
		case fault.Is(err, fault.Busy):
			if began.After(deadline.Add(patience)) {
				return nil, err
			}
		case waited && (outage || res != nil && res.Status == http.StatusTooManyRequests): // its last attempt may still be counted
			if failingSince.IsZero() {
				failingSince = began
			}
			if time.Since(failingSince) > patience {
				return res, err
			}
		default:
			return res, err
		}
		lifecycle.Sleep(ctx, retry.Jitter(pause))
	}
}

// attempt sends a query, and waits while it is parked. It returns nothing if the query must be sent again.
func (o *outgoing) attempt(ctx context.Context, deadline time.Time) (*response, error) {
	t, who := o.newTicket(), o.r.Caller.Current()
	res, err := o.inTurn(ctx, func() (*response, error) {
		return o.call(ctx, who, &block{Index: o.r.Index, Wait: time.Until(deadline), Mailbox: t.poller.mailbox, Ticket: t.id, Replaces: t.poller.replaces})
	})
	defer o.drop(t, err != nil || res.Parked != "")
	switch {
	case err != nil:
		return nil, err
	case res.Parked == "" && who == o.r.Caller.Current():
		return res, nil
	case res.Parked == "": // the caller's roles have changed
		return nil, nil
	}
	o.follow(t, res.Parked)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	lifecycle.Await(ctx, t.ended)
	return nil, nil
}

func (o *outgoing) inTurn(ctx context.Context, call func() (*response, error)) (*response, error) {
	if !o.route.queries.take(ctx) {
		return nil, ctx.Err()
	}
	defer o.route.queries.release()
	if !o.queries.take(ctx) {
		return nil, ctx.Err()
	}
	defer o.queries.release()
	return call()
}

// newTicket comes before the call, because a poll can report the end of a query before that call returns.
func (o *outgoing) newTicket() *ticket {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := o.route.poller
	p.last++
	p.tickets[p.last] = &ticket{poller: p, id: p.last, tenant: o.tenant, ended: make(chan struct{})}
	return p.tickets[p.last]
}

// follow notes that a query is parked, and makes sure that its mailbox is polled.
func (o *outgoing) follow(t *ticket, epoch string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	t.epoch = epoch
	if s, to, p := o.Sender, o.route, t.poller; !p.started {
		p.started = s.tasks.start(func() { s.keepPolling(to, p, t.tenant) })
	}
}

// drop forgets a ticket. If its query may still be parked, the next poll cancels it.
func (s *Sender) drop(t *ticket, parked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := t.poller
	if parked && p.started && p.tickets[t.id] != nil && len(p.canceled) < maxParked {
		p.canceled = append(p.canceled, t.id)
	}
	delete(p.tickets, t.id)
}

// keepPolling polls a mailbox until no query is parked there.
func (s *Sender) keepPolling(to *route, p *poller, tenant uint32) {
	for {
		next, ok := s.nextPoll(p, &tenant)
		if !ok {
			return
		}
		began := time.Now()
		answer, err := s.poll(to, tenant, next)
		if err != nil || next.Hold && len(answer.Ended) == 0 {
			lifecycle.Sleep(s.tasks.ctx, pause-time.Since(began))
		}
		if s.deliver(to, p, answer, err); err != nil {
			return
		}
	}
}

// nextPoll returns false if there is nothing to poll for. Every call needs a linked tenant, so it selects
// that of any parked query.
func (s *Sender) nextPoll(p *poller, tenant *uint32) (poll, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := poll{Mailbox: p.mailbox, Cancel: p.canceled}
	for _, t := range p.tickets {
		if t.epoch != "" {
			*tenant, next.Hold = t.tenant, true
			break
		}
	}
	p.canceled, p.started = nil, next.Hold || len(next.Cancel) > 0
	return next, p.started
}

func (s *Sender) poll(to *route, tenant uint32, next poll) (answer polled, err error) {
	ctx, cancel := context.WithTimeout(s.tasks.ctx, pollTimeout)
	defer cancel()
	if next.Hold = next.Hold && s.holds.try(); next.Hold {
		defer s.holds.release()
	}
	message, err := encode(next, nil)
	if err != nil {
		return answer, err
	}
	for ctx.Err() == nil {
		reply, err := s.homes.Forward(ctx, to.region, &federation.ForwardedCall{Method: MethodPoll, Request: message, Tenant: tenant})
		if err == nil {
			_, err = decode(reply, &answer)
		}
		if !fault.Is(err, fault.Busy) {
			return answer, err
		}
		lifecycle.Sleep(ctx, retry.Jitter(pause))
	}
	return answer, ctx.Err()
}

// deliver wakes the queries that have ended or are lost. A failed poll may have lost the end of any.
func (s *Sender) deliver(to *route, p *poller, answer polled, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wake := func(id uint64) {
		if t := p.tickets[id]; t != nil {
			close(t.ended)
			delete(p.tickets, id)
		}
	}
	for _, id := range answer.Ended {
		wake(id)
	}
	for id, t := range p.tickets {
		if err != nil || t.epoch != "" && t.epoch != answer.Epoch {
			wake(id)
			if len(p.canceled) < maxParked { // the answer may be older than the ticket
				p.canceled = append(p.canceled, id)
			}
		}
	}
	if err != nil {
		to.poller = newPoller(p.mailbox)
	}
}
