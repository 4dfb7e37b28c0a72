package client_test

import (
	"strconv"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
)

func TestWatchPrefix_BadEntries(t *testing.T) {
	f := setup(t)
	f.Put("p/a", "1")
	f.Put("p/bad", `"x"`)
	f.Put("q/outside", "1")
	p := must(client.WatchPrefix[int](t.Context(), f.client, "p/"))(t)
	first := p.All()
	wantKind(t, p.Status().Err, client.ErrDecode)
	f.awaitReport(t, client.ErrDecode)

	f.Commit("config", fakeserver.JSON("p/a", "1.5"), fakeserver.JSON("p/bad", "2"))
	awaitValue(t, p.All, map[string]int{"p/a": 1, "p/bad": 2})
	f.Delete("config", "p/a")
	awaitError(t, p.Status, nil)
	if n, ok := p.Get("p/a"); ok || p.Len() != 1 {
		t.Errorf("the deleted entry is %d, and there are %d", n, p.Len())
	}
	equal(t, first, map[string]int{"p/a": 1})
}

func putMany(f *fixture, n int) {
	entries := make([]*pb.TargetEntry, n)
	for i := range entries {
		entries[i] = fakeserver.JSON("p/"+strconv.Itoa(i), strconv.Itoa(i))
	}
	f.Commit("config", entries...)
}

func TestWatchPrefix_DecodesOnlyWhatChanged(t *testing.T) {
	const n = 10_000
	f := setup(t)
	f.Chunk.Store(3000)
	putMany(f, n)
	var decoded atomic.Int64
	p := must(client.WatchPrefix[int](t.Context(), f.client, "p/", client.Validate(func(int) error { decoded.Add(1); return nil })))(t)
	f.Chunk.Store(0)
	f.awaitStream(t, 1)
	for i := range n {
		f.Put("p/"+strconv.Itoa(i), strconv.Itoa(-i-1))
	}
	last := f.Delete("config", "p/0")
	awaitValue(t, func() uint64 { return p.Status().Revision }, last)

	f.server.Stop() // and receive all entries again
	awaitError(t, p.Status, client.ErrUnavailable)
	f.Delete("config", "p/1")
	f.Compact()
	f.server.Down.Store(false)
	awaitValue(t, p.Len, n-2)
	equal(t, decoded.Load(), 2*n)
	equal(t, len(p.All()), n-2)
	for i := range n {
		if value, ok := p.Get("p/" + strconv.Itoa(i)); ok != (i >= 2) || ok && value != -i-1 {
			t.Fatalf("entry %d is %d, %t", i, value, ok)
		}
	}
}
