package figures

import (
	"sync"
	"time"
)

const (
	// maxYield bounds the wait of a report for configuration. Rollouts and drains need reports on a busy server too.
	maxYield = 250 * time.Millisecond
	busyPoll = 10 * time.Millisecond
)

// priority holds reports back while the server sends configuration.
type priority struct {
	busy func() bool

	mu sync.Mutex
	// resume is set while one report polls for all, and closed when they may continue.
	resume chan struct{}
}

// yield waits until the server is not busy, at most for maxYield.
func (p *priority) yield() {
	if p.busy == nil || !p.busy() {
		return
	}
	p.mu.Lock()
	if resume := p.resume; resume != nil {
		p.mu.Unlock()
		<-resume
		return
	}
	p.resume = make(chan struct{})
	p.mu.Unlock()
	for began := time.Now(); time.Since(began) < maxYield && p.busy(); {
		time.Sleep(busyPoll)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.resume)
	p.resume = nil
}
