package router

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/message"
)

// maxWaiting bounds the requests that wait for their host.
const maxWaiting = 4096

var errNotLoaded = errors.New("the sidecar cannot load this host: no answer from the SuperCluster servers")

// Demand has the names to which a sidecar subscribes in order to load hosts. A server answers one when the sidecar has its host, or
// if there is none, and from then on sends the changes. It bounds their number by sending all hosts instead.
type Demand struct {
	changed chan struct{}

	mu      sync.Mutex
	names   map[string]*demanded
	waiting int
}

type demanded struct {
	// answer is closed when answered is set.
	answer         chan struct{}
	answered, sent bool
	waiting        int
}

func newDemand() *Demand {
	return &Demand{changed: make(chan struct{}, 1), names: map[string]*demanded{}}
}

// Changed receives a value when there is a new name.
func (d *Demand) Changed() <-chan struct{} { return d.changed }

// Take returns the names that it has not returned before, or all names for a new stream.
func (d *Demand) Take(all bool) (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, n := range d.names {
		if all || !n.sent {
			n.sent, names = true, append(names, name)
		}
	}
	return names
}

// Answer releases the requests that wait for a name.
func (d *Demand) Answer(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := d.names[name]; n != nil && !n.answered {
		n.answered = true
		close(n.answer)
	}
}

// await returns when a name has been answered. One for which nobody waits any longer is forgotten, so that names do
// not accumulate while the servers are down.
func (d *Demand) await(ctx context.Context, name string, timeout time.Duration) error {
	n, err := d.join(name)
	if n == nil {
		return err
	}
	defer d.leave(name, n)
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-n.answer:
		return nil
	case <-timer.C:
		return errNotLoaded
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// join returns nil if the request need not or cannot wait.
func (d *Demand) join(name string) (*demanded, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.names[name]
	switch {
	case n != nil && n.answered:
		return nil, nil
	case d.waiting == maxWaiting:
		return nil, errNotLoaded
	case n == nil:
		n = &demanded{answer: make(chan struct{})}
		d.names[name] = n
		lifecycle.Wake(d.changed)
	}
	n.waiting++
	d.waiting++
	return n, nil
}

func (d *Demand) leave(name string, n *demanded) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting--
	n.waiting--
	if n.waiting == 0 && !n.answered {
		delete(d.names, name)
	}
}

// notLoaded responds to a request whose wait for its host has failed.
type notLoaded struct{ cause error }

func (n notLoaded) serve(q *message.Request) *message.Response {
	if !errors.Is(n.cause, errNotLoaded) {
		return q.Aborted(n.cause)
	}
	return q.FailBecause(n.cause, "NR", http.StatusServiceUnavailable, n.cause.Error()+"\n")
}
