// Package forward sends the requests of the built-in proxy to the endpoints of a cluster, with retries, hedging,
// timeouts and mirrors.
//
// A request is sent again only if its Policy allows that, or if it is idempotent and a reused connection has
// ended without a response. Bodies stream in both directions with bounded memory.
// An HTTP/1 request whose body arrived with its headers stays on the goroutine of its client.
// Send is safe for concurrent use.
package forward

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/retry"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
)

// leftoverTime is how long a backend that has accepted a request can read the rest of its body after the client has left.
const leftoverTime = 5 * time.Minute

// Policy says how the requests of a route are sent. A request that no backend can have processed is always retriable.
type Policy struct {
	// Total and Try bound all attempts and each one, from the end of the request. 0 is no limit.
	Total, Try time.Duration
	Retries    int
	// Backoff is the base of the delay between attempts.
	Backoff time.Duration
	// OnReset also retries a request that was sent, but got no response.
	OnReset bool
	// OnResponse, if set, reports whether a response is retried.
	OnResponse func(*message.Response) bool
	// Hedge starts the next attempt after Try, without ending the current one.
	Hedge bool
	// Reselect and TriesPerPriority are as in upstream.Choice.
	Reselect, TriesPerPriority int
}

// Destination is where one request goes.
type Destination struct {
	Cluster *upstream.Cluster
	Hash    uint64
	Hashed  bool
	// Session, if set, gets the first attempt, unless the client has logged in at another endpoint.
	Session *upstream.Endpoint
	// Mirrors each receive a copy.
	Mirrors []Mirror
}

// requestBody is the body as one attempt reads it. Any goroutine may close it.
type requestBody interface {
	message.Body
	Close() error
}

// call is the attempts for one request.
type call struct {
	request *message.Request
	policy  *Policy
	cluster *upstream.Cluster
	choice  upstream.Choice
	// replay is nil unless the body of the request streams.
	replay *replay
	// chosen is the attempt whose response the client receives.
	chosen *attempt
	status int
	first  attempt
	// accepted is set once a whole success or redirect has arrived for a request whose body may still be on its way.
	accepted atomic.Bool
	// late receives a value when a hedged attempt has exceeded its time.
	late chan struct{}

	// mu also guards the fields of the attempts that say so.
	mu sync.Mutex
	// latest starts the list of the attempts.
	latest            *attempt
	cause             error
	uploaded, untimed bool
	total             *time.Timer
	// pause is the delay before a retry.
	pause *time.Timer
	// leftover runs once the client of an accepted request has left.
	leftover *time.Timer
}

// Send returns the response of a backend, or one that describes the failure.
func Send(r *message.Request, to Destination, p *Policy) *message.Response {
	c := &call{request: r, policy: p, cluster: to.Cluster}
	c.choice = upstream.Choice{Hash: to.Hash, Hashed: to.Hashed, Reselect: p.Reselect, TriesPerPriority: p.TriesPerPriority, Client: r.Conn}
	r.Service, c.choice.Login = to.Cluster.StatName(), cmp.Or(to.Cluster.Login(r.Conn), to.Session)
	switch r.Body.(type) {
	case nil, message.Bytes, *message.Stored:
	default:
		if r.Upgrade == "" || c.cluster.HTTP2() {
			c.replay = newReplay()
		}
	}
	if r.Upgrade != "" {
		offerWebSocket(r)
	} else {
		for _, m := range to.Mirrors {
			c.mirror(m)
		}
	}
	if p.Hedge && p.Try > 0 && r.Upgrade == "" {
		c.late = make(chan struct{}, p.Retries+1)
	}
	r.OnAbort(c)
	if c.replay == nil || r.Upgrade != "" {
		c.startTimers()
	}
	if c.replay != nil {
		go c.upload()
	}
	if c.late != nil {
		return c.conclude(c.hedge())
	}
	return c.conclude(c.run())
}

// run makes one attempt after another, and returns the last.
func (c *call) run() *attempt {
	for a := c.next(); ; {
		a.send()
		next := c.retry(a)
		if next == nil {
			return a
		}
		next.scouts = c.request.Attempts > c.policy.Retries && errors.Is(a.err, errConnect)
		a.close()
		c.backOff()
		a = next
	}
}

// next adds an attempt. It returns nil if the body is no longer available.
func (c *call) next() *attempt {
	a := &c.first
	if a.call != nil {
		a = &attempt{}
	}
	body, ok := c.openBody()
	if !ok {
		return nil
	}
	a.call, a.cursor = c, body
	c.request.Attempts++
	c.mu.Lock()
	defer c.mu.Unlock()
	a.earlier, a.cause, c.latest = c.latest, c.cause, a
	return a
}

// openBody returns the body from its start, or nil if it needs no cursor. It fails if the start is no longer available.
func (c *call) openBody() (_ requestBody, ok bool) {
	if c.replay != nil {
		cursor := c.replay.open(false)
		return cursor, cursor != nil
	}
	if stored, ok := c.request.Body.(*message.Stored); ok {
		return stored.Open(c.request), true
	}
	return nil, true
}

// retry returns the successor of a finished attempt, or nil if it has none.
func (c *call) retry(a *attempt) *attempt {
	a.endRetry()
	if !a.retriable() {
		return nil
	}
	return c.another()
}

// another adds an attempt after the first, if the limits allow one.
func (c *call) another() *attempt {
	if c.request.Attempts > c.policy.Retries {
		if c.policy.Retries > 0 {
			c.request.Failure = flagRetriesUsed
		}
		return nil
	}
	if !c.cluster.BeginRetry() {
		return nil
	}
	a := c.next()
	if a == nil {
		c.cluster.EndRetry()
		return nil
	}
	a.retrying = true
	c.cluster.Stats().Retried()
	return a
}

// backOff waits for a random part of a delay that doubles with each retry, up to ten times its base.
func (c *call) backOff() {
	delay := retry.Pause(c.policy.Backoff, 10*c.policy.Backoff, c.request.Attempts-1)
	pause := time.NewTimer(rand.N(delay + 1))
	c.mu.Lock()
	aborted := c.cause != nil
	c.pause = pause
	c.mu.Unlock()
	if !aborted {
		<-pause.C
	}
}

// conclude returns what the client receives for the last attempt.
func (c *call) conclude(a *attempt) *message.Response {
	c.chosen = a
	if stored, ok := c.request.Body.(*message.Stored); ok {
		_ = stored.Close() // no attempt follows, and the response may take long
	}
	if a.endpoint != nil {
		c.request.Endpoint = a.endpoint.Address()
	}
	if a.err != nil {
		res, status := c.failure(a)
		c.request.Delivered = a.sent && (c.replay == nil || c.replay.complete())
		c.status = status
		_ = c.Close()
		return res
	}
	if c.replay != nil {
		c.replay.commit()
	}
	c.request.Touch()
	res := &a.response
	if res.Status == http.StatusSwitchingProtocols {
		c.stopTimers()
		if a.codec != nil {
			go a.tunnel()
		}
	}
	a.beginResponse()
	if c.status, res.Source = res.Status, c; res.Body != nil {
		a.Body, res.Body = res.Body, a
	}
	return res
}

// startTimers is called at the end of the request. That of an upgrade is the end of its headers.
func (c *call) startTimers() {
	if c.policy.Total == 0 && c.policy.Try == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.uploaded = true
	if c.untimed {
		return
	}
	if c.policy.Total > 0 {
		c.total = time.AfterFunc(c.policy.Total, func() { c.request.Abort(message.ErrTimeout) })
	}
	if c.latest != nil {
		c.latest.startTimer()
	}
}

// stopTimers is called at the end of the response, or at the start of a tunnel.
func (c *call) stopTimers() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.untimed = true
	if c.total != nil {
		c.total.Stop()
	}
}

// Abort implements message.Aborter.
func (c *call) Abort(cause error) {
	c.mu.Lock()
	// The client may have sent everything. If it has not, the body fails where it ends.
	if errors.Is(cause, message.ErrClientGone) && c.accepted.Load() && c.leftover == nil {
		c.leftover = time.AfterFunc(leftoverTime, func() { c.Abort(cause) })
		c.mu.Unlock()
		return
	}
	latest := c.latest
	if c.cause = cause; c.pause != nil {
		c.pause.Reset(0)
	}
	c.mu.Unlock()
	for a := latest; a != nil; a = a.earlier {
		a.stop(cause)
	}
}

// Close ends the call. If the backend has accepted the request early, it first sends the rest of the body.
func (c *call) Close() error {
	c.stopTimers()
	if c.accepted.Load() {
		c.chosen.awaitUpload()
	}
	c.mu.Lock()
	cause := c.cause
	c.accepted.Store(false)
	if c.leftover != nil {
		c.leftover.Stop()
	}
	c.mu.Unlock()
	if c.chosen.close(); c.replay != nil {
		c.replay.close()
	}
	if cause != nil && !c.chosen.complete {
		c.request.Failure = describe(cause).flag
	}
	if c.status != message.StatusGone {
		c.cluster.Stats().Observe(c.status, time.Since(c.request.Start))
	}
	return nil
}
