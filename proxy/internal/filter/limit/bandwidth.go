package limit

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

// A throttled body moves in pieces of at most maxPiece bytes, and at least minPieces of them fit in a second.
const (
	maxPiece  = 32 << 10
	minPieces = 20
)

// allowances are the bandwidth limits for one direction. Each table has one key.
type allowances []*table

func (s *Set) bandwidth(m *pb.BuiltinLimits, scope *filter.Scope) (filter.Filter, error) {
	up, err := s.allowances(m.GetUploads(), upload, scope)
	if err != nil {
		return nil, err
	}
	down, err := s.allowances(m.GetDownloads(), download, scope)
	if err != nil || len(up)+len(down) == 0 {
		return nil, err
	}
	return func(r *message.Request, next filter.Next) *message.Response {
		r.Body = up.throttle(r, r.Body)
		res := next(r)
		res.Body = down.throttle(r, res.Body)
		return res
	}, nil
}

func (s *Set) allowances(rules []string, direction use, scope *filter.Scope) (all allowances, err error) {
	all = make(allowances, len(rules))
	for n, text := range rules {
		if all[n], err = s.table(tableID{use: direction, text: text}, scope); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (all allowances) throttle(r *message.Request, body message.Body) message.Body {
	if len(all) == 0 || body == nil || r.Context().Err() != nil { // the client must still learn why its request was aborted
		return body
	}
	b := &throttled{Body: body, request: r, limits: all, piece: maxPiece}
	for _, t := range all {
		b.piece = min(b.piece, int(t.rule.Burst/minPieces)+1)
	}
	return b
}

// spend takes bytes from each allowance, or returns them if negative. It returns the time until all have covered them.
func (all allowances) spend(bytes int) (wait time.Duration) {
	for _, t := range all {
		t.mu.Lock()
		now := t.set.now()
		bucket := &t.counter(0, now).bucket
		bucket.Set(&t.rule, now, bucket.Level(&t.rule, now)-float64(bytes))
		wait = max(wait, bucket.Until(&t.rule, now, 0))
		t.mu.Unlock()
	}
	return wait
}

// throttled is a body that takes turns with the others that share its allowances.
type throttled struct {
	message.Body
	request *message.Request
	limits  allowances
	piece   int
	rest    []byte
	err     error // follows rest
}

// Next implements message.Body.
func (b *throttled) Next() ([]byte, error) {
	if len(b.rest) == 0 && b.err == nil {
		b.rest, b.err = b.Body.Next()
	}
	if len(b.rest) == 0 {
		return nil, b.err
	}
	piece := b.rest[:min(len(b.rest), b.piece)]
	if ctx, wait := b.request.Context(), b.limits.spend(len(piece)); wait > 0 && !lifecycle.Sleep(ctx, wait) {
		b.limits.spend(-len(piece))
		b.rest, b.err = nil, context.Cause(ctx)
		return nil, b.err
	}
	b.request.Touch()
	if b.rest = b.rest[len(piece):]; len(b.rest) > 0 {
		return piece, nil
	}
	return piece, b.err
}

// Ready implements message.Body.
func (*throttled) Ready() bool { return false }
