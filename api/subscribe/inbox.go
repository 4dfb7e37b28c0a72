package subscribe

import (
	"sync"

	"supercluster/internal/base/lifecycle"
)

// A subscription with this many changes or bytes in its inbox is dropped from the feed.
const (
	maxQueued      = 1024
	maxQueuedBytes = 4 << 20
)

// inbox holds what the feed and the plans have for one subscription. Adding to it never blocks.
type inbox struct {
	// ready is signaled when there may be something to take.
	ready chan struct{}

	mu    sync.Mutex
	mail  mail
	bytes int
}

// mail is the content of an inbox.
type mail struct {
	changes []*change
	// services has the service targets whose endpoints have changed.
	services map[*target]*result
	// dropped is set if the feed has stopped adding changes, and the subscription must join it again.
	dropped bool
	// err is set if the feed has failed.
	err error
}

func newInbox() *inbox { return &inbox{ready: make(chan struct{}, 1)} }

func (b *inbox) wake() { lifecycle.Wake(b.ready) }

func (b *inbox) addChange(c *change) {
	b.mu.Lock()
	if len(b.mail.changes) >= maxQueued || b.bytes >= maxQueuedBytes {
		b.mail.dropped = true
	}
	if !b.mail.dropped {
		b.mail.changes = append(b.mail.changes, c)
		b.bytes += c.bytes
	}
	b.mu.Unlock()
	b.wake()
}

// drop stops the delivery of changes. With an error, it also ends the subscription.
func (b *inbox) drop(err error) {
	b.mu.Lock()
	b.mail.dropped = true
	if err != nil {
		b.mail.err = err
	}
	b.mu.Unlock()
	b.wake()
}

// resume discards the changes and accepts new ones.
func (b *inbox) resume() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mail.changes, b.mail.dropped, b.bytes = nil, false, 0
}

func (b *inbox) setService(t *target, r *result) {
	b.mu.Lock()
	if b.mail.services == nil {
		b.mail.services = map[*target]*result{}
	}
	b.mail.services[t] = r
	b.mu.Unlock()
	b.wake()
}

// take empties the inbox. It reuses spare, the changes of an earlier call.
func (b *inbox) take(spare []*change) mail {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.mail
	b.mail.changes, b.mail.services, b.bytes = spare[:0], nil, 0
	return m
}
