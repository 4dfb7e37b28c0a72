package stats

import (
	"sync/atomic"
	"time"

	"supercluster/xds/resources"
)

var classNames = [...]string{"1xx", "2xx", "3xx", "4xx", "5xx"}

// bounds are the upper bounds of all buckets but the last.
var bounds = func() (all [len(resources.FigureBounds)]time.Duration) {
	for i, ms := range resources.FigureBounds {
		all[i] = time.Duration(ms * float64(time.Millisecond))
	}
	return all
}()

// series has the counters of one listener, route or service.
type series struct {
	key
	users atomic.Int64

	classes [len(classNames)]atomic.Uint64
	micros  atomic.Int64 // the sum of the durations
	buckets [len(bounds) + 1]atomic.Uint64

	active, queued, connections, ejected, retries, rejected atomic.Int64

	reported totals
}

// totals are numbers of responses by status class and by duration.
type totals struct {
	classes [len(classNames)]uint64
	buckets [len(bounds) + 1]uint64
}

func (s *series) totals() (t totals) {
	for i := range t.classes {
		t.classes[i] = s.classes[i].Load()
	}
	for i := range t.buckets {
		t.buckets[i] = s.buckets[i].Load()
	}
	return t
}

// observe ignores a request that ended without a valid status.
func (s *series) observe(status int, d time.Duration) {
	if s == nil || status < 100 || status > 599 {
		return
	}
	s.classes[status/100-1].Add(1)
	s.micros.Add(d.Microseconds())
	s.buckets[bucketOf(d)].Add(1)
}

func bucketOf(d time.Duration) (bucket int) {
	for bucket < len(bounds) && d > bounds[bucket] {
		bucket++
	}
	return bucket
}

func (s *series) release() {
	if s != nil {
		s.users.Add(-1)
	}
}

// Requests counts the responses of a route.
type Requests series

// Observe counts a response.
func (r *Requests) Observe(status int, d time.Duration) { (*series)(r).observe(status, d) }

// Release gives up one reference. Counters without references are removed by the next report.
func (r *Requests) Release() { (*series)(r).release() }

// Service counts the traffic to a cluster.
type Service series

// Observe counts a response.
func (s *Service) Observe(status int, d time.Duration) { (*series)(s).observe(status, d) }

// Release gives up one reference. Counters without references are removed by the next report.
func (s *Service) Release() { (*series)(s).release() }

// AddActive changes the number of requests in flight.
func (s *Service) AddActive(n int64) {
	if s != nil {
		s.active.Add(n)
	}
}

// AddConnections changes the number of open connections.
func (s *Service) AddConnections(n int64) {
	if s != nil {
		s.connections.Add(n)
	}
}

// AddEjected changes the number of ejected endpoints.
func (s *Service) AddEjected(n int64) {
	if s != nil {
		s.ejected.Add(n)
	}
}

// AddQueued changes the number of requests and TCP sessions in the queue.
func (s *Service) AddQueued(n int64) {
	if s != nil {
		s.queued.Add(n)
	}
}

// Rejected counts an attempt or a session that exceeded the bounds of the service.
func (s *Service) Rejected() {
	if s != nil {
		s.rejected.Add(1)
	}
}

// Retried counts a retry.
func (s *Service) Retried() {
	if s != nil {
		s.retries.Add(1)
	}
}

// Listener counts the traffic of a listener's clients.
type Listener series

// Observe counts a response.
func (l *Listener) Observe(status int, d time.Duration) { (*series)(l).observe(status, d) }

// Release gives up one reference. Counters without references are removed by the next report.
func (l *Listener) Release() { (*series)(l).release() }

// AddConnections changes the number of open connections.
func (l *Listener) AddConnections(n int64) {
	if l != nil {
		l.connections.Add(n)
	}
}

// Rejected counts a rejected connection.
func (l *Listener) Rejected() {
	if l != nil {
		l.rejected.Add(1)
	}
}
