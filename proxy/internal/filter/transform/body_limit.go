package transform

import (
	"math"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

// BodyLimit builds the filter that enforces max_body_size. What follows an upgrade is not a body.
func BodyLimit(p *pb.BuiltinPolicies, _ *filter.Scope) (filter.Filter, error) {
	limit := int64(min(p.GetTransform().GetMaxBodySize(), math.MaxInt64))
	if limit == 0 {
		return nil, nil
	}
	return func(r *message.Request, next filter.Next) *message.Response {
		if r.Length > limit {
			return r.Aborted(errPayloadTooLarge)
		}
		if r.Length == message.UnknownLength && r.Body != nil && r.Upgrade == "" {
			r.Body = &limited{r.Body, limit}
		}
		return next(r)
	}, nil
}

type limited struct {
	message.Body
	left int64
}

func (l *limited) Next() ([]byte, error) {
	piece, err := l.Body.Next()
	if l.left -= int64(len(piece)); l.left < 0 {
		return nil, errPayloadTooLarge
	}
	return piece, err
}
