package endpoint

import (
	"bytes"
	"hash/maphash"
	"sync"

	"github.com/klauspost/compress/gzip"
)

const (
	// minCompressed is the size in bytes below which a response fits into one packet anyway.
	minCompressed = 1400
	// maxCompressedBytes bounds the compressed bodies that are kept. A full cache starts over.
	maxCompressedBytes = 4 << 20
	// entryOverhead is the approximate size of an entry without its body.
	entryOverhead = 128
)

// compressedBodies compresses each distinct body once. Go's HTTP client asks for gzip by default, and
// many clients read the same service.
type compressedBodies struct {
	mu     sync.RWMutex
	bodies map[digest]*compressedBody
	size   int
}

// digest identifies a body. Its seeds are secret, so clients cannot construct a collision.
type digest [2]uint64

type compressedBody struct {
	once sync.Once
	data []byte
}

var (
	digestSeeds = [...]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	compressors = sync.Pool{New: func() any {
		w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
		return w
	}}
)

// of returns a body in gzip format. The result must not be changed.
func (c *compressedBodies) of(body []byte) []byte {
	key := digest{maphash.Bytes(digestSeeds[0], body), maphash.Bytes(digestSeeds[1], body)}
	entry := c.entry(key)
	entry.once.Do(func() {
		entry.data = gzipped(body)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.size += len(entry.data) + entryOverhead; c.size > maxCompressedBytes {
			c.bodies, c.size = nil, 0
		}
	})
	return entry.data
}

func (c *compressedBodies) entry(key digest) *compressedBody {
	c.mu.RLock()
	entry := c.bodies[key]
	c.mu.RUnlock()
	if entry != nil {
		return entry
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bodies == nil {
		c.bodies = map[digest]*compressedBody{}
	}
	if c.bodies[key] == nil {
		c.bodies[key] = &compressedBody{}
	}
	return c.bodies[key]
}

func gzipped(body []byte) []byte {
	var out bytes.Buffer
	w := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	_, _ = w.Write(body) // writes to a buffer do not fail
	_ = w.Close()
	w.Reset(nil)
	return bytes.Clone(out.Bytes())
}
