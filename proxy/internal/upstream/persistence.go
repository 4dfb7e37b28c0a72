package upstream

import (
	"sync"

	"github.com/cespare/xxhash/v2"
)

// SessionID returns what stands for the address of an endpoint in a persistent cookie. It is the same in all proxies.
func SessionID(address string) uint64 { return xxhash.Sum64String("session " + address) }

// WithSession returns the endpoint with a SessionID, or nil if it receives no traffic.
func (c *Cluster) WithSession(id uint64) *Endpoint {
	if b := c.currentBalancer(); b.sessions != nil {
		if e := b.sessions()[id]; e != nil && b.serves(e) {
			return e
		}
	}
	return nil
}

func lazySessions(all []*Endpoint) func() map[uint64]*Endpoint {
	return sync.OnceValue(func() map[uint64]*Endpoint {
		byID := make(map[uint64]*Endpoint, len(all))
		for _, e := range all {
			byID[SessionID(e.address)] = e
		}
		return byID
	})
}
