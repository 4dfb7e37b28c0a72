//go:build integration

package server

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

// cutSource is a Sources for the region dc2, whose copy was last confirmed at a time that a test sets.
type cutSource struct {
	ages
	// since is nil while the copy is current, and the zero time if its age is unknown.
	since atomic.Pointer[time.Time]
}

func (c *cutSource) Ages() func([16]byte) (time.Duration, bool) {
	since := c.since.Load()
	return func([16]byte) (time.Duration, bool) {
		if since == nil {
			return time.Second, true
		}
		return time.Since(*since), !since.IsZero()
	}
}

// sourceHours returns the source ages of updates in whole hours, as in "0:24 2:0".
func sourceHours(updates []*pb.TargetUpdate) string {
	var all []string
	for _, u := range updates {
		if u.SourceAgeMs != nil {
			all = append(all, fmt.Sprintf("%d:%d", u.GetTarget(), u.GetSourceAgeMs()/3_600_000))
		}
	}
	return strings.Join(all, " ")
}

func (h subscribeNode) sourceAges(t *testing.T) {
	defer h.source.since.Store(nil)
	s := newSubscriber(t, configNames("busy", "dc2/missing"), configNames("busy"), &pb.SubscribeTarget{Kind: "flag"}, configPrefix("dc1/"))
	s.req.Heartbeat = durationpb.New(time.Second)
	expect := func(got, want string) {
		t.Helper()
		if got != want {
			t.Fatalf("got the source ages %q, want %q", got, want)
		}
	}
	s.open(t.Context(), h.conn)
	expect(sourceHours(s.changed()), "")

	cut := time.Now().Add(-time.Hour)
	h.source.since.Store(&cut)
	var got string
	for i := 0; got == ""; i++ { // a stream that is too busy for heartbeats
		h.change(t, "", fmt.Sprint("busy=", i))
		got = sourceHours(s.changed())
	}
	expect(got, "0:1 2:1")

	next := func() (ages string) {
		for ages == "" {
			ages = sourceHours(s.changed())
		}
		return ages
	}
	s.open(t.Context(), h.conn)
	expect(sourceHours(s.changed()), "0:1 2:1") // also for resumed targets
	h.source.since.Store(nil)
	expect(next(), "0:0 2:0")
	h.source.since.Store(&time.Time{})
	expect(next(), "0:24 2:24")
}
