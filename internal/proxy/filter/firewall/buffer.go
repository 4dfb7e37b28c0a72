package firewall

import (
	"golang.org/x/sync/semaphore"

	"supercluster/internal/proxy/message"
	"supercluster/waf/rules"
)

// Each request may buffer ownMemory bytes. Larger bodies take the rest from sharedMemory, so that they
// cannot crowd out ordinary requests.
const (
	ownMemory    = rules.DefaultBody
	sharedMemory = 256 << 20
)

// buffer accounts for the memory of one request body.
type buffer struct {
	memory    *semaphore.Weighted
	taken     int64
	exhausted bool // the body was not read, for lack of memory
}

// read returns the body, or more than limit bytes of it. It takes memory as the data arrives, so a large
// Content-Length alone reserves nothing.
func (b *buffer) read(r *message.Request, limit int) ([]byte, error) {
	for size := min(limit, ownMemory); ; {
		data, whole, err := r.Peek(size)
		if err != nil || whole || len(data) > limit {
			return data, err
		}
		more := min(size, limit-size)
		if b.exhausted = !b.memory.TryAcquire(int64(more)); b.exhausted {
			return nil, nil
		}
		size += more
		b.taken += int64(more)
	}
}

func (b *buffer) release() {
	if b.taken > 0 {
		b.memory.Release(b.taken)
	}
}
