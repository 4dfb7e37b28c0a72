package content

import (
	"container/list"
	"crypto/sha256"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/proxy/internal/message"
)

const (
	// maxStored bounds the memory of all entries, and maxFilling that of the bodies that are still arriving.
	maxStored  = 64 << 20
	maxFilling = 64 << 20
	maxBody    = 2 << 20
	// entryOverhead and fieldOverhead are upper estimates for the memory besides the text.
	entryOverhead = 512
	fieldOverhead = 64
)

// key is a digest, so its size does not depend on the request, and it retains no secret.
type key [sha256.Size]byte

// entry is a response, or the names of the headers that select one. It does not change once it is stored.
type entry struct {
	key key
	// vary is a comma-separated list. If it is set, the other fields are not.
	vary             string
	status           int
	header           message.Header
	body             []byte
	created, expires time.Time
}

func (e *entry) size() int {
	return entryOverhead + len(e.vary) + e.header.Size() + fieldOverhead*len(e.header) + cap(e.body)
}

// store evicts the least recently used entries.
type store struct {
	filling atomic.Int64

	mu      sync.Mutex
	entries map[key]*list.Element
	recent  list.List
	size    int
}

func newStore() *store { return &store{entries: map[key]*list.Element{}} }

func (s *store) get(k key) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.entries[k]
	if at == nil {
		return nil
	}
	s.recent.MoveToFront(at)
	return at.Value.(*entry)
}

func (s *store) put(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.entries[e.key]; old != nil {
		s.remove(old)
	}
	s.entries[e.key] = s.recent.PushFront(e)
	for s.size += e.size(); s.size > maxStored; {
		s.remove(s.recent.Back())
	}
}

func (s *store) remove(at *list.Element) {
	e := s.recent.Remove(at).(*entry)
	delete(s.entries, e.key)
	s.size -= e.size()
}
