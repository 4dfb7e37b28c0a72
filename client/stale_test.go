package client_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
	"supercluster/test/testutil/wait"
)

func TestStream_NewTargetsDoNotInterruptAReplay(t *testing.T) {
	f := setup(t)
	f.server.Replay.Store(int64(100 * time.Millisecond))
	h := watch[int](t, f, "n", client.Default(0))
	opened := 0
	open := func() {
		opened++
		watch[int](t, f, strconv.Itoa(opened), client.Default(0)).Close()
	}
	open()
	f.Put("n", "1")
	wait.For(t, time.Minute, "the change", func() bool { open(); return h.Get() == 1 })
}

func TestStream_AgeGrowsDuringAReplay(t *testing.T) {
	f := setup(t)
	f.server.Replay.Store(int64(time.Hour))
	f.server.AgeMS.Store(60_000)
	h := watch[int](t, f, "n", client.Default(0))
	f.awaitStream(t, 1)
	f.server.AgeMS.Store(0)
	for range 3 {
		streams := f.Streams.Load()
		f.Break()
		wait.For(t, time.Minute, "another stream", func() bool { return f.Streams.Load() > streams })
		if age := h.Status().Age; age < time.Minute || age > time.Hour {
			t.Fatalf("the age is %s", age)
		}
	}
}

// partitioned returns a server without a leader, on which "n" has a value at revision 2.
func partitioned(t *testing.T, value string, age time.Duration) *fakeserver.Server {
	region := fakeserver.New()
	region.Put("n", value)
	s := region.Serve(t)
	s.AgeMS.Store(uint64(age.Milliseconds()))
	return s
}

func TestLoad_PrefersAServerThatIsUpToDate(t *testing.T) {
	f := setup(t)
	f.Put("n", "3")
	old, older := partitioned(t, "2", time.Minute), partitioned(t, "1", time.Hour)
	// Streams deliver nothing, so the values are those of the first load.
	for _, s := range []*fakeserver.Server{f.server, old, older} {
		s.Replay.Store(int64(time.Hour))
	}
	equal(t, watch[int](t, f.another(t, servers(old.Address, down, f.server.Address)), "n").Get(), 3)
	equal(t, watch[int](t, f.another(t, servers(old.Address, older.Address, down)), "n").Get(), 2)
	equal(t, watch[int](t, f.another(t, servers(older.Address, old.Address)), "n").Get(), 2)
	f.Deny("n", true)
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.another(t, servers(old.Address, f.server.Address)).client, "n")), client.ErrDenied)
}

func TestCache_NotReplacedByAStaleServer(t *testing.T) {
	dir := t.TempDir()
	f := setup(t, cacheIn(dir))
	f.Put("n", "1")
	f.Put("n", "2")
	equal(t, watch[int](t, f, "n").Get(), 2)
	stale := partitioned(t, "1", time.Minute)
	var h *client.Handle[int]
	for range 2 { // the second client reads the file that the first one wrote
		equal(t, f.client.Close(), nil)
		f = f.another(t, cacheIn(dir), servers(stale.Address))
		h = watch[int](t, f, "n")
		streams := stale.Region().Streams.Load()
		wait.For(t, time.Minute, "more streams", func() bool { return stale.Region().Streams.Load() > streams+1 })
		if s := h.Status(); h.Get() != 2 || !s.FromCache || s.Err == nil || !strings.Contains(s.Err.Error(), "behind the cache file") {
			t.Fatalf("value %d, status %+v", h.Get(), s)
		}
	}
	stale.AgeMS.Store(0) // the region really is at the lower revision
	awaitValue(t, h.Get, 1)
}
