package client_test

import (
	"strings"
	"testing"

	"supercluster/client"
	"supercluster/client/flags"
)

var sink int

// cachedReads returns a function for each read from memory, which repeats it n times.
func cachedReads(t testing.TB) map[string]func(n int) {
	f, ctx := setup(t), t.Context()
	putMany(f, 10_000)
	putFlag(f, "checkout", offByDefault)
	putService(f, "web", client.Endpoint{Address: "127.0.0.1", Port: 1, Share: 1})
	h, p := watch[int](t, f, "p/1"), must(client.WatchPrefix[int](ctx, f.client, "p/"))(t)
	flag, user := must(f.client.Flags(ctx))(t).Bool("checkout", true), flags.Context{"plan": "free"}
	service := must(f.client.Lookup(ctx, "web"))(t)
	var names []string
	for name := range p.All() {
		names = append(names, strings.Clone(name))
	}
	f.awaitStream(t, 4)
	count := func(b bool) {
		if b {
			sink++
		}
	}
	return map[string]func(int){
		"handle": func(n int) {
			for range n {
				sink += h.Get()
			}
		},
		"name": func(n int) {
			for i := range n {
				_, ok := p.Get(names[i%10_000])
				count(ok)
			}
		},
		"flag": func(n int) {
			for range n {
				count(flag.Get())
			}
		},
		"flag with context": func(n int) {
			for range n {
				count(flag.For(user))
			}
		},
		"lookup": func(n int) {
			for range n {
				s, _ := f.client.Lookup(ctx, "web")
				sink += len(s.Endpoints)
			}
		},
		"pick": func(n int) {
			for range n {
				_, ok := service.Pick()
				count(ok)
			}
		},
	}
}

func TestReads_DoNotAllocate(t *testing.T) {
	for name, read := range cachedReads(t) {
		// The result is rounded down, which hides the allocations of other goroutines.
		if n := testing.AllocsPerRun(100_000, func() { read(1) }); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

func BenchmarkReads(b *testing.B) {
	for name, read := range cachedReads(b) {
		b.Run(name, func(b *testing.B) { read(b.N) })
	}
}
