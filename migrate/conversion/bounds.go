package conversion

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
)

// MaxQueueTimeout is the longest `bounds.queue_timeout`.
const MaxQueueTimeout = time.Hour

// ServerLimit is the limit on the connections to one server.
type ServerLimit struct {
	// From is the directive that sets the limit, or that of a server without one.
	From *Directive
	// Max is 0 if there is no limit.
	Max    uint32
	Backup bool
	// Draining is set if the server receives no new requests.
	Draining bool
}

// rank is lowest for the servers that receive requests first.
func (s ServerLimit) rank() int {
	switch {
	case s.Draining:
		return 2
	case s.Backup:
		return 1
	}
	return 0
}

// NoteSeparateLimits is the difference of a server with a limit that is an instance of several services.
const NoteSeparateLimits = "The server is in several services. Each has this limit for itself, so together they can exceed it."

// PerInstance returns the value of `bounds.per_instance` for the servers of a service, or 0 for none. It is the
// lowest limit of the servers that normally receive requests. It records a difference for each server with another limit.
func PerInstance(servers []ServerLimit) uint32 {
	if len(servers) == 0 {
		return 0
	}
	limit := slices.MinFunc(servers, func(a, b ServerLimit) int { return cmp.Or(a.rank()-b.rank(), cmp.Compare(a.Max, b.Max)) }).Max
	for _, s := range servers {
		switch {
		case s.Max == limit:
		case limit == 0:
			s.From.Differs("The instances of a service have the same limit. Another server has none, so none is set: see `bounds.per_instance`.")
		default:
			s.From.Differs("The instances of a service have the same limit, so this one gets %d too.", limit)
		}
	}
	return limit
}

// QueueTimeout returns the nearest valid `bounds.queue_timeout`, and records a difference if it is not d.
func QueueTimeout(d time.Duration, from *Directive) *durationpb.Duration {
	nearest := min(max(d, time.Millisecond), MaxQueueTimeout)
	if nearest != d {
		from.Differs("A request waits in the queue for at most %v.", nearest)
	}
	return durationpb.New(nearest)
}
