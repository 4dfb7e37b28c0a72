package client

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/failover"
)

const (
	// headStart is how long a survey waits for the server in use before it asks the others.
	headStart = 250 * time.Millisecond
	// ordinaryRest is how long slow calls and open streams start no survey of a namespace that does not survive its region.
	ordinaryRest = 30 * time.Second
)

var errRerouted = errors.New("another server has taken over")

// detour decides where the calls about the keys, leases and locks of one namespace go, or those about its secrets and certificates.
// They leave the own region only for a server that has confirmed that a group stores the namespace for both regions.
type detour struct {
	client *Client
	// namespace is the value of failover.NamespaceHeader.
	namespace string

	mu sync.Mutex
	// at is the server of another region that gets the calls, or -1.
	at int
	// found is the result of the last survey.
	found rank
	// taken is set once the calls have left the own region.
	taken bool
	// valid ends when at changes.
	valid context.Context
	end   context.CancelFunc
	// surveying is closed when the survey in flight ends. It is nil if there is none.
	surveying chan struct{}
	// due is when a call that has not failed can start the next survey.
	due time.Time
}

// detourOf returns nil unless a call is about data that a group can store, and the list can have servers of several regions.
func (c *Client) detourOf(method string, request any) *detour {
	r, suffix := failover.Secrets(request), failover.SecretsSuffix
	if failover.InGroup(method) {
		r, _ = request.(failover.Scoped)
		suffix = ""
	}
	if r == nil || !c.regions.maySpan() {
		return nil
	}
	namespace := failover.NamespaceOf(r) + suffix
	d, ok := c.detours.Load(namespace)
	if !ok {
		fresh := &detour{client: c, namespace: namespace, at: -1}
		fresh.valid, fresh.end = context.WithCancel(context.Background())
		d, _ = c.detours.LoadOrStore(namespace, fresh)
	}
	return d.(*detour)
}

// server returns the server of another region that gets the calls, or -1. d can be nil.
func (d *detour) server() int {
	if d == nil {
		return -1
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.at
}

// survives reports whether the last survey has found the namespace in a group. d can be nil.
func (d *detour) survives() bool {
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.found != useless && d.found != ownOrdinary
}

// begin returns the server for an attempt, which is own unless the calls go to another region. Surveys run for as long
// as the attempt does. If it is repeatable, its context ends with errRerouted when they choose another server.
func (d *detour) begin(ctx context.Context, own int, repeatable bool) (_ context.Context, at int, stop func()) {
	d.mu.Lock()
	at, valid := d.at, d.valid
	d.mu.Unlock()
	if at < 0 {
		at = own
	} else {
		d.survey(false) // the own region may have returned
	}
	ctx, cancel := context.WithCancelCause(ctx)
	forget := context.AfterFunc(valid, func() {
		if repeatable {
			cancel(errRerouted)
		}
	})
	timer := time.AfterFunc(probeInterval, func() {
		for ; ctx.Err() == nil && d.client.hub.ctx.Err() == nil; sleep(ctx, headStart, nil) {
			d.survey(false)
		}
	})
	return ctx, at, func() {
		timer.Stop()
		forget()
		cancel(nil)
	}
}

// announce passes the region that has served a call to Config.OnRegion, once the calls have left the own region.
func (d *detour) announce(at int) {
	d.mu.Lock()
	taken := d.taken
	d.mu.Unlock()
	if taken {
		d.client.announce(at)
	}
}

// await waits for a survey, and reports whether the calls then go to another region. d can be nil.
func (d *detour) await(ctx context.Context) bool {
	if d == nil {
		return false
	}
	select {
	case <-d.survey(true):
	case <-ctx.Done():
	}
	return d.server() >= 0
}

// survey chooses a server in the background, if that is due or a call has failed. It returns a channel that is closed afterwards.
func (d *detour) survey(failed bool) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.surveying != nil || !failed && time.Now().Before(d.due) {
		return d.surveying
	}
	done := make(chan struct{})
	d.surveying = done
	go func() { // ends with the client
		best := d.choose()
		d.mu.Lock()
		defer d.mu.Unlock()
		defer close(done)
		d.surveying, d.found, d.due = nil, best.rank, time.Now().Add(probeInterval)
		if best.rank == ownOrdinary {
			d.due = time.Now().Add(ordinaryRest)
		}
		at := -1
		if best.rank == otherServing || best.rank == otherWaiting {
			at = best.at
		} else if d.at >= 0 && best.rank != useless {
			d.client.current.Store(int64(best.at))
		}
		if at != d.at {
			d.end()
			d.at, d.taken = at, true
			d.valid, d.end = context.WithCancel(context.Background())
		}
	}()
	return done
}

// rank orders the answers to a survey, from the worst to the best.
type rank int

const (
	useless rank = iota
	otherWaiting
	ownWaiting
	otherServing
	ownServing
	ownOrdinary
)

type standing struct {
	at   int
	rank rank
}

// choose returns the best server. Among equals it prefers the one in use.
func (d *detour) choose() (best standing) {
	c := d.client
	ctx, cancel := context.WithTimeout(c.hub.ctx, max(leaderCheckTimeout, c.config.ConnectTimeout))
	defer cancel()
	used := d.server()
	if used < 0 {
		used = c.index()
	}
	answers, others := make(chan standing, len(c.conns)), make(chan struct{})
	pending := map[int]bool{}
	for at := range c.conns {
		pending[at] = true
		go func() {
			if at != used {
				sleep(ctx, headStart, others)
				if ctx.Err() != nil {
					answers <- standing{at, useless}
					return
				}
			}
			answer := standing{at, d.ask(ctx, at)}
			if at == used && answer.rank < ownServing {
				close(others)
			}
			answers <- answer
		}()
	}
	for len(pending) > 0 && best.rank < ownServing {
		answer := <-answers
		delete(pending, answer.at)
		if answer.rank > best.rank || answer.rank == best.rank && answer.at == used {
			best = answer
		}
		settled := best.rank == otherServing
		for at := range pending {
			settled = settled && at != used && c.regions.of(at) != ""
		}
		if settled {
			break
		}
	}
	return best
}

// ask finds out whether a server can serve the namespace. It sends only the name.
func (d *detour) ask(ctx context.Context, at int) rank {
	c := d.client
	ctx, _, err := c.authorize(ctx)
	if err != nil {
		return useless
	}
	ctx, introduced := c.regions.introduce(withRevisions(ctx), at)
	if !introduced { // the server is known to be in the own region
		ctx = metadata.AppendToOutgoingContext(ctx, failover.Header, failover.First)
	}
	ctx = metadata.AppendToOutgoingContext(ctx, failover.NamespaceHeader, d.namespace)
	var trailer metadata.MD
	request := &pb.ListTenantsRequest{PageSize: 1, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL}}
	_, _ = pb.NewTenantServiceClient(c.conns[at]).ListTenants(ctx, request, grpc.Trailer(&trailer)) // an error has the answer too
	if len(trailer.Get(failover.Header)) == 0 {
		return useless
	}
	c.regions.note(at, trailer)
	state, own := cmp.Or(trailer.Get(failover.GroupHeader)...), c.regions.of(at) == ""
	switch {
	case own && state == failover.Serving:
		return ownServing
	case own && state == failover.Waiting:
		return ownWaiting
	case own && trailer.Get(failover.Header)[0] == failover.Own+" "+c.regions.name():
		return ownOrdinary
	case state == failover.Serving:
		return otherServing
	case state == failover.Waiting:
		return otherWaiting
	default:
		return useless
	}
}
