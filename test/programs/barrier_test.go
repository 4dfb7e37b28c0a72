package programs

import "sync"

// barrier runs an action each time that all of its remaining parties wait for it.
type barrier struct {
	action func() error

	mu      sync.Mutex
	parties int
	waiting []chan error
}

func newBarrier(parties int, action func() error) *barrier {
	return &barrier{parties: parties, action: action}
}

// wait returns the result of the next action.
func (b *barrier) wait() error {
	result := make(chan error, 1)
	b.update(func() { b.waiting = append(b.waiting, result) })
	return <-result
}

// leave removes a party that has finished or failed.
func (b *barrier) leave() { b.update(func() { b.parties-- }) }

func (b *barrier) update(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	if len(b.waiting) == 0 || len(b.waiting) < b.parties {
		return
	}
	err := b.action()
	for _, result := range b.waiting {
		result <- err
	}
	b.waiting = nil
}
