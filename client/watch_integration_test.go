//go:build integration

package client_test

import (
	"strconv"
	"testing"

	"supercluster/client"
)

func TestWatch_TenThousandHandles(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it opens 10,000 handles: run it without -short")
	}
	f := setup(t)
	handles := make([]*client.Handle[int], 10_000)
	for i := range handles {
		handles[i] = watch[int](t, f, strconv.Itoa(i), client.Default(-1))
	}
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.client, "one more")), client.ErrExhausted)
	for _, i := range []int{0, 5000, 9999} {
		f.Put(strconv.Itoa(i), "1")
		awaitValue(t, handles[i].Get, 1)
	}
	f.awaitStream(t, len(handles))
	if n := f.Streams.Load(); n > 5000 {
		t.Errorf("the stream was opened %d times", n)
	}
}
