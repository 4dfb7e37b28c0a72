package client_test

import (
	"strconv"
	"testing"

	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
)

func TestWatchEntries(t *testing.T) {
	f := setup(t)
	f.Put("a", "1")
	f.Put("ab", "1")
	p := must(client.WatchEntries[int](t.Context(), f.client, []string{"b", "a", "b"}))(t)
	equal(t, p.All(), map[string]int{"a": 1})
	changes := make(chan map[string]int, 2)
	p.OnChange(func(all map[string]int) { changes <- all })
	f.Commit("config", fakeserver.JSON("a", "2"), fakeserver.JSON("b", "2"))
	equal(t, <-changes, map[string]int{"a": 2, "b": 2})

	var tooMany []string
	for i := range 65 {
		tooMany = append(tooMany, strconv.Itoa(i))
	}
	for _, names := range [][]string{nil, {"a", ""}, tooMany} {
		wantKind(t, errorOf(client.WatchEntries[int](t.Context(), f.client, names)), client.ErrInvalid)
	}
	wantKind(t, errorOf(client.WatchEntries[int](t.Context(), f.client, []string{"a"}, client.Default(1))), client.ErrInvalid)
}
