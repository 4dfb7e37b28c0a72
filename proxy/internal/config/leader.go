package config

import (
	"context"

	"google.golang.org/grpc/metadata"

	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/xds/resources"
)

// leaderSearch is the round over the other servers after one has sent the proxy away for lack of a leader. Only a server
// with a leader may accept the proxy, because any other could have an older configuration.
type leaderSearch struct{ others, remaining int }

// mark returns the context for the next stream.
func (s *leaderSearch) mark(ctx context.Context) context.Context {
	if s.remaining == 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, resources.BuiltinRequireLeader, "true")
}

func (s *leaderSearch) streamEnded(admitted bool, err error) {
	switch {
	case !admitted:
		s.remaining = max(0, s.remaining-1)
	case fault.ReasonOf(status.FromGRPC(err)) == fault.ProxyNeedsLeader:
		s.remaining = s.others
	default:
		s.remaining = 0
	}
}
