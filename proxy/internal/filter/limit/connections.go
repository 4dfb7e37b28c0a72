package limit

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/limits/rule"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

// connectionLimit limits the requests that are open at the same time in the region.
type connectionLimit struct {
	*pb.BuiltinConnectionLimit
	set         *Set
	tenant      string
	timeout     time.Duration // for the servers
	denyOnError bool
}

func (s *Set) connections(m *pb.BuiltinLimits, _ *filter.Scope) (chain filter.Filter, err error) {
	// Limits with a queue come first, so that a request does not count toward the others while it waits.
	all := slices.SortedStableFunc(slices.Values(m.GetConnections()), func(a, b *pb.BuiltinConnectionLimit) int {
		return cmp.Compare(min(b.GetQueue(), 1), min(a.GetQueue(), 1))
	})
	for _, c := range all {
		parsed, err := rule.Parse(c.GetRule())
		if err != nil {
			return nil, err
		}
		chain = then(chain, connectionLimit{c, s, parsed.Tenant, m.GetTimeout().AsDuration(), m.GetDenyOnError()}.filter)
	}
	return chain, nil
}

func (l connectionLimit) filter(r *message.Request, next filter.Next) *message.Response {
	ctx, counter, queues := r.Context(), l.counterOf(r), &l.set.queues
	occupy := func(ctx context.Context) *place { return l.set.servers.occupy(ctx, counter, l.timeout) }
	var p *place
	if !queues.has(counter) {
		p = occupy(ctx)
	}
	if p == nil && l.GetQueue() > 0 {
		prepareToWait(r)
		waiting, cancel := context.WithTimeout(ctx, l.GetQueueTimeout().AsDuration())
		end := l.set.metrics.beginWait(l.tenant, unitConnections)
		p = queues.wait(waiting, counter, int(l.GetQueue()), occupy)
		end()
		cancel()
	}
	if p != nil {
		r.OnFinish(func(*message.Response) { queues.release(counter, p) })
	}
	switch {
	case ctx.Err() != nil:
		return r.Aborted(context.Cause(ctx))
	case p == nil:
		l.set.metrics.rejected.WithLabelValues(l.tenant, unitConnections).Inc()
		return reject(r, cmp.Or(int(l.GetStatus()), http.StatusTooManyRequests), "too many connections\n", time.Second)
	case p.uncounted != nil && l.denyOnError:
		return failUncounted(r, p.uncounted)
	}
	return next(r)
}

// counterOf names the counter of a request as Envoy does.
func (l connectionLimit) counterOf(r *message.Request) string {
	name := l.GetRule() + rule.KeySeparator
	if l.GetByClient() {
		name += r.Client.Addr().WithZone("").String() + ";"
	}
	if l.ConsumerLevel != nil {
		name += r.Caller(int(l.GetConsumerLevel())).Consumer
	}
	return name
}

// failUncounted responds to a request that no server can count, under `on_error: deny`.
func failUncounted(r *message.Request, cause error) *message.Response {
	return r.FailBecause(fmt.Errorf("a limit cannot count the request: %w", cause), flagUncounted, http.StatusServiceUnavailable, "")
}
