package upstream

import (
	"context"
	"sync"
	"time"
)

// done is the delay with which a task ends.
const done time.Duration = -1

// tasks runs background work. A task has a goroutine only while it works.
type tasks struct {
	ctx     context.Context
	cancel  context.CancelFunc
	started time.Time
	mu      sync.Mutex
	running sync.WaitGroup
}

func newTasks() *tasks {
	t := &tasks{started: time.Now()}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// now reads only the monotonic clock, which is cheaper than time.Now.
func (t *tasks) now() time.Duration { return time.Since(t.started) }

// repeat calls step after a delay, and again after each delay that it returns, until that is done or the task is
// cancelled.
func (t *tasks) repeat(delay time.Duration, step func(context.Context) time.Duration) context.CancelFunc {
	ctx, cancel := context.WithCancel(t.ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	var timer *time.Timer
	timer = time.AfterFunc(delay, func() {
		if !t.enter(ctx) {
			return
		}
		defer t.running.Done()
		if next := step(ctx); next != done && ctx.Err() == nil {
			timer.Reset(next)
		} else {
			cancel()
		}
	})
	return func() {
		cancel()
		timer.Stop()
	}
}

func (t *tasks) enter(ctx context.Context) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	t.running.Add(1)
	return true
}

func (t *tasks) stop() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.running.Wait()
}
