package client

import (
	"slices"
	"sync"

	"supercluster/internal/base/fault"
)

// maxQueued is the number of values that can wait for one callback.
const maxQueued = 1024

// queue delivers values to one callback, in order, on its own goroutine. The goroutine starts with
// the first value.
type queue[T any] struct {
	callback func(T)
	// report receives the panics of the callback. It can be nil.
	report func(error)

	mu               sync.Mutex
	ready            sync.Cond
	values           []T // those from head on are waiting
	head             int
	started, stopped bool
}

func newQueue[T any](callback func(T), report func(error)) *queue[T] {
	q := &queue[T]{callback: callback, report: report}
	q.ready.L = &q.mu
	return q
}

// push never blocks. If the queue is full, it drops the oldest value.
func (q *queue[T]) push(value T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped {
		return
	}
	if len(q.values)-q.head == maxQueued {
		q.pop()
	}
	q.values = append(q.values, value)
	if !q.started {
		q.started = true
		go q.run()
	}
	q.ready.Signal()
}

func (q *queue[T]) pop() T {
	var zero T
	value := q.values[q.head]
	q.values[q.head] = zero
	if q.head++; q.head == len(q.values) || q.head == maxQueued {
		q.values, q.head = slices.Delete(q.values, 0, q.head), 0
	}
	return value
}

// next waits for a value. It returns false when the queue has stopped.
func (q *queue[T]) next() (value T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.stopped && len(q.values) == 0 {
		q.ready.Wait()
	}
	if q.stopped {
		return value, false
	}
	return q.pop(), true
}

func (q *queue[T]) run() {
	var last error
	for value, ok := q.next(); ok; value, ok = q.next() {
		err := q.call(value)
		if err != nil && q.report != nil && !sameError(err, last) {
			q.report(err)
		}
		last = err
	}
}

func (q *queue[T]) call(value T) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fault.New(fault.Callback, "a callback panicked: %v", cause)
		}
	}()
	q.callback(value)
	return nil
}

// stop discards the waiting values. It does not wait for a call in progress.
func (q *queue[T]) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped, q.values, q.head = true, nil, 0
	q.ready.Signal()
}

// callbacks is a set of callbacks that receive the same values. The zero value is empty.
type callbacks[T any] struct {
	mu     sync.Mutex
	queues []*queue[T]
	closed bool
}

func (c *callbacks[T]) add(callback func(T), report func(error)) (stop func()) {
	q := newQueue(callback, report)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.queues = append(c.queues, q)
	}
	return func() {
		q.stop()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.queues = slices.DeleteFunc(c.queues, func(other *queue[T]) bool { return other == q })
	}
}

func (c *callbacks[T]) push(value T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, q := range c.queues {
		q.push(value)
	}
}

func (c *callbacks[T]) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, q := range c.queues {
		q.stop()
	}
	c.queues, c.closed = nil, true
}
