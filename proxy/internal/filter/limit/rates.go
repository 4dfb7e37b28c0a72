package limit

import (
	"errors"
	"hash/maphash"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/limits/rule"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

// Envoy's response flags.
const (
	flagLimited   = "RL"
	flagUncounted = "RLSE"
)

// rate is one rate as it applies to a route.
type rate struct {
	*table
	key       key
	cost      uint32
	planLevel int
	delay     time.Duration
	overdraft float64 // the tokens that the bucket gains in delay
	burstText string
}

// rates are the local or the global rates of a route.
type rates struct {
	all         []rate
	status      int
	text        string
	headers     bool // responses describe the rate with the fewest tokens
	timeout     time.Duration
	denyOnError bool
}

type outcome uint8

const (
	undecided outcome = iota // only the servers can tell
	admitted
	refused
)

// charge is what one request takes from one rate.
type charge struct {
	*rate
	id        uint64
	counter   *counter
	outcome   outcome
	due       time.Duration // when a delayed request may continue; 0 without a delay
	remaining uint32
	reset     time.Duration // until the next request of the same cost is admitted
}

func (s *Set) compileRates(from []*pb.BuiltinRate, id tableID, scope *filter.Scope) (all []rate, err error) {
	for _, m := range from {
		x := rate{cost: max(1, m.GetCost()), planLevel: int(m.GetPlanLevel()), delay: m.GetDelay().AsDuration()}
		id.text = m.GetRule()
		if x.table, err = s.table(id, scope); err != nil {
			return nil, err
		}
		if x.key, err = compileKey(m.GetKey()); err != nil {
			return nil, err
		}
		x.overdraft, x.burstText = x.rule.Refill(x.delay), strconv.FormatUint(uint64(x.rule.Burst), 10)
		all = append(all, x)
	}
	return all, nil
}

var errExceeded = errors.New("the request exceeds a limit")

func (l *rates) filter(r *message.Request, next filter.Next) *message.Response {
	all, err := l.decide(r, make([]charge, 0, 4))
	if err != nil && l.denyOnError {
		return failUncounted(r, err)
	}
	if err != nil || len(all) == 0 {
		return next(r)
	}
	least, latest := &all[0], &all[0]
	for n := range all {
		x := &all[n]
		if x.outcome == refused {
			x.set.metrics.rejected.WithLabelValues(x.rule.Tenant, unitRequests).Inc()
			return l.describe(reject(r, l.status, l.text, x.reset), x)
		}
		if x.due > latest.due {
			latest = x
		}
		if x.remaining < least.remaining {
			least = x
		}
	}
	if latest.due > 0 {
		prepareToWait(r)
		end := latest.set.metrics.beginWait(latest.rule.Tenant, unitRequests)
		err := r.Sleep(latest.due - latest.set.now())
		if end(); err != nil {
			undo(slices.DeleteFunc(all, func(x charge) bool { return x.due == 0 }))
			return r.Aborted(err)
		}
	}
	return l.describe(next(r), least)
}

// decide appends the charges of a request. If one is refused or there is an error, it has taken no tokens.
func (l *rates) decide(r *message.Request, all []charge) ([]charge, error) {
	var room [keyRoom]byte
	ask := false
	for n := range l.all {
		x := charge{rate: &l.all[n]}
		if len(x.rule.Plans) > 0 && !x.rule.IsFor(r.Caller(x.planLevel).Plan) {
			continue
		}
		key := room[:0]
		if x.use == localRate { // as in Envoy, each host has its own counters
			key = rule.AppendPart(key, r.VirtualHost)
		}
		x.id = maphash.Bytes(x.set.seed, x.key.appendTo(key, r))
		err := x.take()
		if all = append(all, x); err != nil || x.outcome == refused {
			undo(all)
			return all, err
		}
		ask = ask || x.outcome == undecided
	}
	if ask {
		return all, askServers(r, all, l.timeout)
	}
	if len(all) > 0 && all[0].use == globalRate {
		countAdmitted(all)
	}
	return all, nil
}

// take decides a charge as far as the proxy can. It waits for a lease that another request is renewing.
func (x *charge) take() error {
	for waits := 0; ; waits++ {
		pending := x.tryTake()
		if pending == nil || waits == maxRenewalWaits {
			return nil
		}
		if <-pending.done; pending.err != nil {
			return pending.err
		}
	}
}

func (x *charge) tryTake() (pending *renewal) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now := x.set.now()
	x.counter = x.table.counter(x.id, now)
	switch {
	case x.delay > 0 && x.takeVacancy(now):
		x.outcome = admitted
	case x.use == globalRate:
		pending = x.takeLeased(now)
	default:
		granted, _ := x.counter.bucket.Overdraw(&x.rule, now, x.cost, 0, x.overdraft)
		x.settle(granted, now)
	}
	x.measure(now)
	return pending
}

// settle notes the decision of the bucket. A request that has overdrawn it waits until it is back at zero.
func (x *charge) settle(granted bool, now time.Duration) {
	if x.outcome = refused; granted {
		x.outcome = admitted
		if wait := x.counter.bucket.Until(&x.rule, now, 0); wait > 0 {
			x.due = now + wait
		}
	}
}

// measure finds the values for the response headers.
func (x *charge) measure(now time.Duration) {
	c, held := x.counter, uint32(0)
	if c.lease != nil {
		held = c.lease.held
	}
	x.remaining = min(x.rule.Burst, uint32(max(0, c.bucket.Level(&x.rule, now)))+held)
	if x.reset = max(0, c.bucket.Until(&x.rule, now, x.cost-min(x.cost, held))-x.delay); x.outcome == refused {
		x.remaining, x.reset = min(x.remaining, x.cost-1), max(x.reset, 1)
	}
}

// undo makes what a request has taken available to others.
func undo(all []charge) {
	for n := range all {
		x := &all[n]
		x.mu.Lock()
		switch c, now := x.counter, x.set.now(); {
		case x.outcome != admitted:
		case x.due > 0:
			x.vacate()
		case x.use == localRate:
			c.bucket.Set(&x.rule, now, c.bucket.Level(&x.rule, now)+float64(x.cost))
		case c.lease != nil:
			c.lease.held += x.cost
		}
		x.mu.Unlock()
	}
}

func (l *rates) describe(res *message.Response, x *charge) *message.Response {
	if l.headers {
		res.Header = append(res.Header,
			message.Field{Name: "x-ratelimit-limit", Value: x.burstText},
			message.Field{Name: "x-ratelimit-remaining", Value: strconv.FormatUint(uint64(x.remaining), 10)},
			message.Field{Name: "x-ratelimit-reset", Value: seconds(x.reset)})
	}
	return res
}

func reject(r *message.Request, status int, text string, retryAfter time.Duration) *message.Response {
	res := r.FailBecause(errExceeded, flagLimited, status, text)
	if r.IsGRPC() {
		res.Header.Set("grpc-status", strconv.Itoa(int(codes.ResourceExhausted)))
	}
	res.Header.Add("retry-after", seconds(retryAfter))
	return res
}

func seconds(d time.Duration) string {
	return strconv.FormatInt(int64((d+time.Second-1)/time.Second), 10)
}
