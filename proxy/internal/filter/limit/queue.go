package limit

import (
	"container/list"
	"context"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

const (
	// pollEvery is how often a queue asks the servers for a place that another proxy has freed.
	pollEvery = 50 * time.Millisecond
	// keepPlace is how long a proxy passes a place from one request to the next. It then frees the place, so that
	// the queues of other proxies have the same chance to get it.
	keepPlace = time.Second
)

// queues holds the requests that wait at connection limits.
type queues struct {
	mu        sync.Mutex
	byCounter map[string]*queue // only those with waiters
}

type queue struct {
	waiters     list.List // of chan *place
	stopPolling func()
}

func (s *queues) has(counter string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byCounter[counter] != nil
}

// wait returns a place, or nil if the queue is full or ctx ends first.
func (s *queues) wait(ctx context.Context, counter string, length int, occupy func(context.Context) *place) *place {
	s.mu.Lock()
	q := s.byCounter[counter]
	if q == nil {
		polling, stop := context.WithCancel(context.Background())
		q = &queue{stopPolling: stop}
		s.byCounter[counter] = q
		go s.poll(polling, counter, occupy)
	} else if q.waiters.Len() >= length {
		s.mu.Unlock()
		return nil
	}
	ready := make(chan *place, 1)
	position := q.waiters.PushBack(ready)
	s.mu.Unlock()
	select {
	case p := <-ready:
		return p
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(ready) > 0 {
		return <-ready
	}
	s.remove(counter, position)
	return nil
}

// remove requires s.mu.
func (s *queues) remove(counter string, position *list.Element) chan *place {
	q := s.byCounter[counter]
	if q.waiters.Len() == 1 {
		q.stopPolling()
		delete(s.byCounter, counter)
	}
	return q.waiters.Remove(position).(chan *place)
}

func (s *queues) poll(ctx context.Context, counter string, occupy func(context.Context) *place) {
	for lifecycle.Sleep(ctx, retry.Jitter(pollEvery)) {
		for p := occupy(ctx); p != nil; p = occupy(ctx) {
			if ctx.Err() != nil { // the call was interrupted, so the place is not counted
				p.free()
				return
			}
			s.pass(counter, p)
		}
	}
}

// release ends a request's use of its place.
func (s *queues) release(counter string, p *place) {
	if time.Since(p.opened) < keepPlace {
		s.pass(counter, p)
	} else {
		p.free()
	}
}

// pass gives a place to the first waiter, or frees it.
func (s *queues) pass(counter string, p *place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.byCounter[counter]; q != nil {
		s.remove(counter, q.waiters.Front()) <- p
	} else {
		p.free()
	}
}
