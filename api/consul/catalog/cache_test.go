package catalog

import (
	"errors"
	"fmt"
	"sync"
	"testing"
)

func body(text string) func() (encoded, error) {
	return func() (encoded, error) { return encoded{body: []byte(text)}, nil }
}

func TestCache_EncodesOncePerVersion(t *testing.T) {
	c := newCache(cacheBytes)
	for version := uint64(1); version <= 3; version++ {
		var readers sync.WaitGroup
		for range 50 {
			readers.Go(func() {
				if got, err := c.get(cacheKey{name: "web"}, version, body(fmt.Sprint(version))); err != nil || string(got.body) != fmt.Sprint(version) {
					t.Errorf("version %d: got %q, %v", version, got.body, err)
				}
			})
		}
		readers.Wait()
	}
	if got := c.misses.Load(); got != 3 {
		t.Errorf("%d encodings of 3 versions", got)
	}
	// A slow reader gets the version that matches its index, and does not displace the newer one.
	for _, step := range []struct {
		version      uint64
		encode, want string
	}{{2, "old", "old"}, {3, "again", "3"}} {
		if got, err := c.get(cacheKey{name: "web"}, step.version, body(step.encode)); err != nil || string(got.body) != step.want {
			t.Errorf("version %d: got %q, %v, want %q", step.version, got.body, err, step.want)
		}
	}
}

func TestCache_IsBounded(t *testing.T) {
	const limit = 20 << 10
	c := newCache(limit)
	for i := range 500 {
		for _, name := range []string{"hot", fmt.Sprint(i)} {
			if _, err := c.get(cacheKey{name: name}, 1, body(string(make([]byte, 100*i)))); err != nil {
				t.Fatal(err)
			}
		}
		if c.size() > limit || len(c.entries) > limit/entryOverhead || len(c.entries) != c.recent.Len() {
			t.Fatalf("%d bytes in %d entries", c.size(), len(c.entries))
		}
		if i == 100 && c.misses.Load() != int64(i)+2 {
			t.Fatalf("%d encodings: the entry that is used most was evicted", c.misses.Load())
		}
	}
}

func TestCache_KeepsNoFailure(t *testing.T) {
	c, failure := newCache(cacheBytes), errors.New("failed")
	if _, err := c.get(cacheKey{}, 1, func() (encoded, error) { return encoded{}, failure }); !errors.Is(err, failure) {
		t.Fatalf("got %v", err)
	}
	func() {
		defer func() { _ = recover() }()
		_, _ = c.get(cacheKey{}, 1, func() (encoded, error) { panic("broken") })
	}()
	if got, err := c.get(cacheKey{}, 1, body("ok")); err != nil || string(got.body) != "ok" {
		t.Errorf("got %q, %v", got.body, err)
	}
}
