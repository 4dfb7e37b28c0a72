package firewall

import (
	"net/netip"
	"sync"

	"supercluster/proxy/internal/message"
	"supercluster/waf/rules"
)

// Each request may buffer ownMemory bytes. Larger bodies take the rest from sharedMemory, so that they
// cannot crowd out ordinary requests.
const (
	ownMemory    = rules.DefaultBody
	sharedMemory = 256 << 20
)

// budget divides the shared memory. A client can take half of what the others have left, and a tenant three quarters.
type budget struct {
	mu      sync.Mutex
	free    int
	tenants map[string]int
	clients map[netip.Prefix]int
}

func newBudget(size int) *budget {
	return &budget{free: size, tenants: map[string]int{}, clients: map[netip.Prefix]int{}}
}

// take reserves n bytes if the shares allow it. A negative n returns bytes.
func (b *budget) take(tenant string, client netip.Prefix, n int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	left := b.free - n
	if n > 0 && (b.clients[client]+n > left || b.tenants[tenant]+n > 3*left) {
		return false
	}
	b.free = left
	if b.tenants[tenant] += n; b.tenants[tenant] == 0 {
		delete(b.tenants, tenant)
	}
	if b.clients[client] += n; b.clients[client] == 0 {
		delete(b.clients, client)
	}
	return true
}

// buffer accounts for the memory of one request body.
type buffer struct {
	memory    *budget
	tenant    string
	client    netip.Prefix
	taken     int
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
		if b.exhausted = !b.memory.take(b.tenant, b.client, more); b.exhausted {
			return nil, nil
		}
		size += more
		b.taken += more
	}
}

func (b *buffer) release() {
	if b.taken > 0 {
		b.memory.take(b.tenant, b.client, -b.taken)
	}
}
