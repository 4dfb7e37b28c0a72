package client_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/client"
	"supercluster/test/testutil/wait"
)

func TestLimits_RejectOnlyTheNewHandle(t *testing.T) {
	type handle = *client.PrefixHandle[int]
	entries := func(names func(i int) []string) func(*fixture, int) (handle, error) {
		return func(f *fixture, i int) (handle, error) {
			return client.WatchEntries[int](t.Context(), f.client, names(i))
		}
	}
	distinct := func(count, length int) func(int) []string {
		return func(i int) (names []string) {
			for j := range count {
				names = append(names, fmt.Sprintf("%0*d", length, i*count+j))
			}
			return names
		}
	}
	for name, tc := range map[string]struct {
		fit  int
		open func(*fixture, int) (handle, error)
	}{
		"names":     {50_000 / 64, entries(distinct(64, 5))},
		"size":      {95, entries(distinct(64, 510))},
		"same name": {256, entries(func(i int) []string { return []string{"shared", fmt.Sprint(i)} })},
		// The server would reject the longest prefix, which is the first handle.
		"overlap": {16, func(f *fixture, i int) (handle, error) {
			return client.WatchPrefix[int](t.Context(), f.client, strings.Repeat("p", 20-i))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := setup(t)
			f.server.Replay.Store(int64(time.Hour)) // so that the stream is not reopened for each handle
			var last handle
			for i := range tc.fit {
				last = must(tc.open(f, i))(t)
			}
			wantKind(t, errorOf(tc.open(f, tc.fit)), client.ErrExhausted)
			f.server.Replay.Store(0)
			wait.For(t, time.Minute, "all targets", func() bool { f.Break(); return len(f.LastRequest().GetTargets()) == tc.fit })
			last.Close()
			must(tc.open(f, tc.fit))(t)
		})
	}
}

func TestLimits_VariantsOfAService(t *testing.T) {
	f := setup(t)
	for i := range 32 {
		must(f.client.WatchService(t.Context(), "web", client.ServiceOptions{Tag: fmt.Sprint(i)}))(t)
	}
	wantKind(t, errorOf(f.client.WatchService(t.Context(), "web", client.ServiceOptions{})), client.ErrExhausted)
}
