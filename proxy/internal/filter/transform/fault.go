package transform

import (
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

var errInjected = errors.New("a fault policy injected this status")

// Fault builds the filter that delays and fails requests. It ends by itself, because there may be no server to remove it.
func Fault(p *pb.BuiltinPolicies, _ *filter.Scope) (filter.Filter, error) {
	f := p.GetFault()
	if f == nil {
		return nil, nil
	}
	delay, status, share := f.GetDelay().AsDuration(), int(f.GetStatus()), 1.0
	if f.Percent != nil {
		share = f.GetPercent() / 100
	}
	act := func(r *message.Request, next filter.Next) *message.Response {
		if status != 0 {
			return r.FailBecause(errInjected, "FI", status, "fault filter abort")
		}
		return next(r)
	}
	expires, until := f.GetUntil() != nil, f.GetUntil().AsTime()
	return func(r *message.Request, next filter.Next) *message.Response {
		switch {
		case expires && !time.Now().Before(until), rand.Float64() >= share:
			return next(r)
		case delay <= 0:
			return act(r, next)
		}
		if err := r.Sleep(delay); err != nil {
			return r.Aborted(err)
		}
		res := act(r, next)
		r.Failure = strings.TrimSuffix("DI,"+r.Failure, ",")
		return res
	}, nil
}
