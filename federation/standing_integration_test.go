//go:build integration

package federation

import (
	"fmt"
	"testing"
	"time"

	"supercluster/federation/progress"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

// A watch hears of the regions that it can show records of, by what channels they come, and how far and how old that is.
func TestProgress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		for _, s := range w.regions {
			s.place("beta/", b)
		}
		for i := range 5 {
			a.put(config("app"), fmt.Sprint(i))
		}
		b.put(config("beta/x"), "1")
		a.put(instance("web/1"), "up")
		w.converge(15 * time.Second)
		time.Sleep(3 * time.Second)
		for _, tt := range []struct {
			kind         record.Kind
			prefix, want string
		}{
			{record.KindConfig, "", "alpha: config/all; beta: config/all"},
			{record.KindConfig, "app", "alpha: config/all"},
			{record.KindRoute, "beta/r", "beta: config/all"},
			{record.KindService, "web", "alpha: services/all"},
			{record.KindInstance, "web/", "alpha: endpoints/all; beta: endpoints/all"},
			{record.KindNode, "", ""},
			{0, "web", "alpha: config/all services/all endpoints/all; beta: endpoints/all"},
		} {
			if got := brought(c.progress(tt.kind, tt.prefix)); got != tt.want {
				t.Errorf("kind %d, prefix %q: %s, want %s", tt.kind, tt.prefix, got, tt.want)
			}
		}
		for _, other := range []progress.Watched{{Tenant: 1, Namespace: 2}, {Tenant: 2, Namespace: 1}} {
			if got, _, err := c.fed().Progress(other); err != nil || len(got) > 0 {
				t.Errorf("%+v shows %+v (%v)", other, got, err)
			}
		}
		for home, one := range c.progress(0, "") {
			if one.Incarnation != 1 || one.Revision < home.revisions().Data || one.Heard.IsZero() || time.Since(one.Heard) > 1500*time.Millisecond {
				t.Errorf("%s: %+v at revision %d", home.name, one, home.revisions().Data)
			}
		}
		before := c.progress(record.KindConfig, "app")[a]
		st, _, err := state.FeedStateOf(c.store.pin(), c.alias(a), uint32(record.ClassConfig))
		if at := before.Channels[0]; err != nil || at.Sequence == 0 || at.Sequence != st.Position.Sequence || at.Incarnation != 1 {
			t.Errorf("the channel is at %+v, and the rows at %+v (%v)", at, st.Position, err)
		}
		w.isolate(c, true)
		a.put(config("app"), "unseen")
		time.Sleep(time.Minute)
		after := c.progress(record.KindConfig, "app")[a]
		if after.Revision != before.Revision || after.Heard.After(before.Heard.Add(2*time.Second)) {
			t.Errorf("cut off it went on from %+v to %+v", before, after)
		}
	})
}
