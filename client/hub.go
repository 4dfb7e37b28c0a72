package client

import (
	"context"
	"maps"
	"slices"
	"sync"

	"supercluster/internal/base/fault"
)

// hub holds the targets of a client and the stream that keeps them current. Its goroutines start
// with the first target.
type hub struct {
	client *Client
	// ctx ends when the client closes.
	ctx    context.Context
	cancel context.CancelFunc
	// errors is nil without an error hook, and cache is nil without a cache file.
	errors *queue[error]
	cache  *cache
	// wake interrupts the pause between two streams.
	wake    chan struct{}
	running sync.WaitGroup

	// mu is never held while code of the program runs.
	mu      sync.Mutex
	targets map[string]*target
	budget  budget
	session *session
	// outage is the reason why no server can be used, until one responds.
	outage          error
	started, closed bool
}

func newHub(c *Client) *hub {
	h := &hub{client: c, wake: make(chan struct{}, 1), targets: map[string]*target{}, budget: newBudget()}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	if c.config.OnError != nil {
		h.errors = newQueue(c.config.OnError, nil)
	}
	if c.config.CacheFile != "" {
		h.cache = newCache(h)
	}
	return h
}

// report passes an error to the error hook without blocking.
func (h *hub) report(err error) {
	if h.errors != nil {
		h.errors.push(err)
	}
}

// subscribe gives a handle its first value and keeps it current from then on.
func (h *hub) subscribe(ctx context.Context, sel selector, s *subscription, v view) error {
	t, err := h.acquire(ctx, sel)
	if err != nil {
		return err
	}
	s.hub, s.target, s.view = h, t, v
	if err := h.attach(s); err != nil {
		h.release(t)
		return err
	}
	return nil
}

// acquire returns the target of a selector, which it loads if no other handle uses it.
func (h *hub) acquire(ctx context.Context, sel selector) (*target, error) {
	key := sel.key()
	if t, err := h.share(key, nil); t != nil || err != nil {
		return t, err
	}
	t := &target{selector: sel, key: key}
	if err := h.load(ctx, t); err != nil {
		return nil, err
	}
	return h.share(key, t)
}

// share adds a user to the target with a key. If there is none, it adds loaded, which can be nil.
func (h *hub) share(key string, loaded *target) (*target, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.targets[key]
	switch {
	case h.closed:
		return nil, errClosed
	case t != nil:
		t.users++
		return t, nil
	case loaded == nil:
		return nil, nil
	}
	if err := h.budget.add(loaded); err != nil {
		return nil, err
	}
	loaded.users, h.targets[key] = 1, loaded
	if loaded.connected || len(h.targets) == 1 {
		signal(h.wake)
	}
	h.targetsChanged()
	if !h.started {
		h.started = true
		h.running.Go(h.follow)
		if h.cache != nil {
			h.running.Go(h.cache.run)
		}
	}
	return loaded, nil
}

func (h *hub) attach(s *subscription) error {
	t := s.target
	t.mu.Lock()
	defer t.mu.Unlock()
	t.withheld = s.staged && (t.withheld || len(t.handles) == 0 && h.cache.find(t.key) == nil)
	names := slices.Collect(maps.Keys(t.contents.entries))
	if err := s.view.update(&t.contents, names); err != nil {
		return err
	}
	h.mu.Lock()
	closed := h.closed
	if !closed {
		t.handles = append(t.handles, s)
		s.notify()
	}
	h.mu.Unlock()
	if closed {
		return errClosed
	}
	t.keepDecodable(slices.AppendSeq(names, maps.Keys(t.decodable)))
	h.cache.touch()
	return nil
}

// unsubscribe ends the updates of a handle. It can be called more than once.
func (h *hub) unsubscribe(s *subscription) {
	t := s.target
	t.mu.Lock()
	defer t.mu.Unlock()
	h.mu.Lock()
	open := !s.closed
	s.close()
	t.handles = slices.DeleteFunc(t.handles, func(other *subscription) bool { return other == s })
	at := t.position()
	h.mu.Unlock()
	if open {
		if len(t.handles) == 0 {
			h.cache.keep(t, at)
		}
		h.release(t)
	}
}

func (h *hub) release(t *target) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t.users--; t.users == 0 {
		delete(h.targets, t.key)
		h.budget.remove(t)
		h.targetsChanged()
	}
}

// targetsChanged requires h.mu.
func (h *hub) targetsChanged() {
	if s := h.session; s != nil {
		s.outdated = true
		s.scheduleReopen()
	}
}

// setOutage records that no server can be used. It requires h.mu.
func (h *hub) setOutage(err error) {
	// The text of the error depends on the server that was tried last, so only its kind counts.
	if h.outage == nil || fault.KindOf(h.outage) != fault.KindOf(err) {
		h.report(err)
	}
	h.outage = err
}

// close stops the goroutines of the hub and of all callbacks, and writes the cache file.
func (h *hub) close() error {
	h.mu.Lock()
	h.closed = true
	started := h.started
	for _, t := range h.targets {
		for _, s := range t.handles {
			s.close()
		}
	}
	h.mu.Unlock()
	h.cancel()
	h.running.Wait()
	if h.errors != nil {
		h.errors.stop()
	}
	if started && h.cache != nil {
		return h.cache.write()
	}
	return nil
}

// signal sends to a channel with a buffer of one, unless a signal is already pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// spawn runs f on a goroutine that close waits for. It returns false if the client is closed.
func (h *hub) spawn(f func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.running.Go(f)
	}
	return !h.closed
}
