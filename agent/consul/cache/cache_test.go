package cache

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestCache_IsBoundedAndNeverReturnsAReplacedEntry(t *testing.T) {
	const limit = 16 << 10
	rapid.Check(t, func(t *rapid.T) {
		c, latest := New(limit), map[Key]uint64{}
		for i, size := range rapid.SliceOf(rapid.IntRange(0, limit/3)).Draw(t, "sizes") {
			key := KeyOf(rapid.StringMatching(`[a-h]`).Draw(t, "key"))
			latest[key] = uint64(i)
			c.Put(key, Entry{Index: uint64(i), Body: make([]byte, size), Received: time.Now()})
			if _, ok := c.Get(key); ok != (size+overhead <= limit/4) || c.Size() > limit {
				t.Fatalf("after %d bytes: found is %v, and the size is %d", size, ok, c.Size())
			}
			for key, index := range latest {
				if e, ok := c.Get(key); ok && e.Index != index {
					t.Fatalf("got entry %d, want %d", e.Index, index)
				}
			}
		}
	})
}

func TestCache_ExpiresAndSeparatesKeys(t *testing.T) {
	c := New(1 << 20)
	c.Put(KeyOf("old"), Entry{Received: time.Now().Add(-MaxAge - time.Second)})
	c.Put(KeyOf("token", "path"), Entry{Received: time.Now()})
	for _, key := range []Key{KeyOf("old"), KeyOf("", "tokenpath")} {
		if _, ok := c.Get(key); ok {
			t.Errorf("%x was found", key)
		}
	}
}
