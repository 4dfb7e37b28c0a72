package batches

import (
	"sync"
	"time"
)

// maxTurn is how long one goroutine runs the steps of a lane. It bounds the delay behind a step that is slow without waiting for
// its context, and lets a busy stream use more processors.
const maxTurn = 10 * time.Millisecond

// lane runs short steps in turn on one goroutine, whose stack stays in the processor's cache.
type lane struct {
	// spawn runs a function in another goroutine.
	spawn func(func())
	// flush passes on what the steps so far have produced.
	flush func()

	mu    sync.Mutex
	steps []func()
	next  int
	// turn identifies the goroutine that takes the steps, if running is set.
	turn    uint64
	running bool
	timer   *time.Timer
}

// add queues steps. It does not block.
func (l *lane) add(steps ...func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.steps = append(l.steps, steps...)
	if l.running || len(steps) == 0 {
		return
	}
	l.running = true
	if l.timer == nil {
		l.timer = time.AfterFunc(maxTurn, l.spread)
	} else {
		l.timer.Reset(maxTurn)
	}
	turn := l.turn
	l.spawn(func() {
		for step := l.take(turn); step != nil; step = l.take(turn) {
			step()
		}
		l.flush()
	})
}

// take returns the next step, or nil if the turn is over.
func (l *lane) take(turn uint64) func() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if turn != l.turn {
		return nil
	}
	if l.next == len(l.steps) {
		l.endTurn()
		return nil
	}
	l.next++
	return l.steps[l.next-1]
}

func (l *lane) endTurn() {
	l.timer.Stop()
	clear(l.steps)
	l.steps, l.next, l.running = l.steps[:0], 0, false
	l.turn++
}

// spread gives each queued step its own goroutine, so that none waits for the one that is running.
func (l *lane) spread() {
	l.mu.Lock()
	running := l.running
	if running {
		for _, step := range l.steps[l.next:] {
			l.spawn(func() {
				step()
				l.flush()
			})
		}
		l.endTurn()
	}
	l.mu.Unlock()
	if running {
		l.flush()
	}
}
