package crossdc

import (
	"context"
	"sync"
)

// slots is a semaphore.
type slots chan struct{}

func (s slots) take(ctx context.Context) bool {
	select {
	case s <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s slots) try() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s slots) release() { <-s }

// tasks owns the goroutines that outlive the request that starts them.
type tasks struct {
	ctx    context.Context
	cancel context.CancelFunc
	mu     sync.Mutex
	group  sync.WaitGroup
}

func newTasks() *tasks {
	t := &tasks{}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// start runs a function that ends with t.ctx. It returns false if that has already ended.
func (t *tasks) start(fn func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return false
	}
	t.group.Go(fn)
	return true
}

func (t *tasks) run(ctx context.Context) error {
	<-ctx.Done()
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.group.Wait()
	return nil
}
