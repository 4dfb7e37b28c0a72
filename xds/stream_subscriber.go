package xds

import (
	"time"

	"supercluster/xds/resources"
)

// subscriber is the part of a stream that the cache and the publisher know: the client, the resources that it may see,
// and its subscriptions. The other parts of a session work on it, and it refers to none of them.
type subscriber struct {
	// The audience changes when a rollout moves the session, under both locks of the session and that of the cache:
	// readers hold one of them.
	audience
	cache   *cache
	client  *client
	limits  *Limits
	stats   *stats
	started time.Time
	send    func() // sends what is due without blocking; nil in tests, which call next
	delta   bool
	inside  bool // the route configuration contains the virtual hosts

	// The lock of the session guards the rest. The publisher changes it too, under the lock of the cache.
	slotsUnsettled bool   // a certificate slot may have something to send
	touched        uint64 // last publication that marked something here
	deliveries     []delivery
	subscriptions  [resources.Types]subscription
}

// bindSubscriptions prepares the subscriptions. The subscriber must not be copied afterwards.
func (s *subscriber) bindSubscriptions() {
	for t := range s.subscriptions {
		s.subscriptions[t].owner, s.subscriptions[t].typ = s, resources.Type(t)
	}
}

// push sends what is due without blocking on the client.
func (s *subscriber) push() {
	if s.send != nil {
		s.send()
	}
}

// carrier returns the type of resources that contain the routes of hosts: the virtual hosts themselves, or the route
// configuration for an Envoy that cannot subscribe to them.
func (s *subscriber) carrier() resources.Type {
	if s.inside {
		return resources.Route
	}
	return resources.VirtualHost
}

// needsHosts reports whether an Envoy has listeners that want routes, or may have them soon. A gateway may only forward connections.
func (s *subscriber) needsHosts() bool {
	listeners := &s.subscriptions[resources.Listener]
	return s.subscriptions[resources.Route].requested || !listeners.requested || listeners.pending || listeners.upserts()
}
