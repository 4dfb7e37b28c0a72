package conversion

import (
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
}

// PerInstance returns the value of `bounds.per_instance` for the servers of a service, or 0 for none. It is the
// lowest limit of the servers that are not backups. It records a difference for each server with another limit.
func PerInstance(servers []ServerLimit) uint32 {
	onlyBackups := !slices.ContainsFunc(servers, func(s ServerLimit) bool { return !s.Backup })
	var limits []uint32
	for _, s := range servers {
		if !s.Backup || onlyBackups {
			limits = append(limits, s.Max)
		}
	}
	if len(limits) == 0 {
		return 0
	}
	limit := slices.Min(limits)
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
