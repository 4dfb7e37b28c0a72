package store

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"

	"supercluster/region/record"
)

const (
	// requestSecond is the number of bytes that the Go client's IDs of one second share, since they start with the
	// time. Other IDs give the same results, at the cost of an ordinary read.
	requestSecond = 6
	// filterWords is the size of the filter. It is emptied when it has filterIDs IDs or maxSeconds prefixes.
	filterWords, filterIDs, maxSeconds = 32 << 10, 64 << 10, 256
	// maxSecondRows bounds the rows that are read to add a prefix to the filter. A new second has few or none.
	maxSecondRows = 1024
	// maxAges bounds the rows that are read ahead for a tenant, and maxAgeTenants the tenants.
	maxAges, maxAgeTenants = 256, 64
)

var (
	requestIDAt  = len(record.AppendRequestKey(nil, 0, ""))
	requestAgeAs = record.AppendRequestAgeKey(nil, 0, 0)[requestIDAt-1]
)

// requestCache answers the two reads of each write with a request ID: it looks up that ID, which is nearly always new,
// and then the oldest ID, to forget it. Only Update uses it. The zero value is empty.
type requestCache struct {
	// filter is a Bloom filter. It has every stored ID of the key prefixes for which seconds is true.
	filter   []uint64
	seed     maphash.Seed
	added    int
	seconds  map[string]bool
	previous []byte // prefix of the last ID that was not in seconds

	ages map[uint32]ageRows // by tenant
}

// ageRows are the values of consecutive rows of IDs by age. A value is nil if it is not known.
type ageRows struct {
	first  uint64
	values [][]byte
}

// isRequest reports whether a key is that of a request ID, by ID or by age, and long enough to be cached.
func isRequest(key []byte) bool {
	return len(key) >= requestIDAt+requestSecond && key[0] == record.SpaceRequests
}

// ageOf decodes the key of an ID by age.
func ageOf(key []byte) (tenant uint32, order uint64, ok bool) {
	if len(key) != requestIDAt+8 || key[requestIDAt-1] != requestAgeAs {
		return 0, 0, false
	}
	return binary.BigEndian.Uint32(key[1:]), binary.BigEndian.Uint64(key[requestIDAt:]), true
}

// get is base.Get for a key that satisfies isRequest.
func (c *requestCache) get(key []byte, base *reader) ([]byte, bool, error) {
	if tenant, order, ok := ageOf(key); ok {
		return c.age(tenant, order, base)
	}
	second := key[:requestIDAt+requestSecond]
	complete, known := c.seconds[string(second)]
	switch {
	case complete:
		if word, bits := c.locate(key); *word&bits != bits {
			return nil, false, nil
		}
	case known:
	case bytes.Equal(second, c.previous):
		if err := c.addSecond(second, base); err != nil {
			return nil, false, err
		}
	default:
		c.previous = append(c.previous[:0], second...)
	}
	return base.Get(key)
}

// locate returns the bits of a key in the filter.
func (c *requestCache) locate(key []byte) (word *uint64, bits uint64) {
	h := maphash.Bytes(c.seed, key)
	return &c.filter[h%filterWords], 1<<(h>>58) | 1<<(h>>52&63) | 1<<(h>>46&63)
}

func (c *requestCache) add(key []byte) {
	word, bits := c.locate(key)
	*word |= bits
	c.added++
}

// addSecond adds the stored IDs with a prefix to the filter, or notes that there are too many.
func (c *requestCache) addSecond(second []byte, base *reader) error {
	if c.filter == nil {
		c.filter, c.seed, c.seconds = make([]uint64, filterWords), maphash.MakeSeed(), map[string]bool{}
	}
	if c.added >= filterIDs || len(c.seconds) >= maxSeconds {
		clear(c.filter)
		clear(c.seconds)
		c.added = 0
	}
	it, err := base.Scan(second, record.PrefixSuccessor(bytes.Clone(second)), false)
	if err != nil {
		return err
	}
	rows := 0
	for ; rows < maxSecondRows && it.Next(); rows++ {
		c.add(it.Key())
	}
	if err := it.Close(); err != nil {
		return err
	}
	c.seconds[string(second)] = rows < maxSecondRows
	return nil
}

// age returns a row of IDs by age. It reads further ahead each time that a tenant needs more of them.
func (c *requestCache) age(tenant uint32, order uint64, base *reader) ([]byte, bool, error) {
	rows := c.ages[tenant]
	if i := order - rows.first; i < uint64(len(rows.values)) && rows.values[i] != nil {
		return rows.values[i], true, nil
	}
	rows = ageRows{first: order, values: make([][]byte, min(2*len(rows.values)+1, maxAges))}
	from, to := record.AppendRequestAgeKey(nil, tenant, order), record.AppendRequestAgeKey(nil, tenant, order+uint64(len(rows.values)))
	it, err := base.Scan(from, to, false)
	if err != nil {
		return nil, false, err
	}
	for it.Next() {
		if _, at, ok := ageOf(it.Key()); ok {
			rows.values[at-order] = append([]byte{}, it.Value()...) // not nil, even if empty
		}
	}
	if err := it.Close(); err != nil {
		return nil, false, err
	}
	if c.ages == nil || len(c.ages) >= maxAgeTenants {
		c.ages = map[uint32]ageRows{}
	}
	c.ages[tenant] = rows
	return rows.values[0], rows.values[0] != nil, nil
}

// update applies a write whose key satisfies isRequest.
func (c *requestCache) update(w *write) {
	if tenant, order, ok := ageOf(w.key); ok {
		if rows := c.ages[tenant]; order-rows.first < uint64(len(rows.values)) {
			rows.values[order-rows.first] = nil
		}
	} else if !w.deleted && c.seconds[string(w.key[:requestIDAt+requestSecond])] {
		c.add(w.key)
	}
}
