//go:build full

package federation

import (
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
)

func TestRetain_SnapshotTellsDeletedFromWithheld(t *testing.T) {
	for _, way := range []string{"placement", "selector"} {
		withDenials(t, func(w *world, a, b, c *site) {
			w.isolate(b, true)
			w.isolate(c, true)
			time.Sleep(time.Minute) // virtual: the connections end
			a.delete(denial("old"))
			if way == "placement" {
				a.place("kept", c)
			} else {
				a.exportConfig(record.Selector{{Name: "old"}})
			}
			time.Sleep(time.Second) // virtual: the backfill
			var feed record.FeedState
			if err := a.fed().here.Read(func(r state.Reader) (err error) {
				feed, _, err = state.FeedStateOf(r, state.AliasSelf, uint32(record.ClassConfig))
				return err
			}); err != nil {
				w.t.Fatal(err)
			}
			a.do(record.Op{Type: record.OpTrimFeed, TrimFeed: &record.TrimFeed{RegionID: a.id, Channel: uint32(record.ClassConfig), Through: feed.Position.Sequence}})
			w.heal(a, b)
			b.awaitRetained(time.Minute, "kept:not-exported old:not-exported")
			b.awaitRetained(map[string]time.Duration{"placement": 4 * time.Second, "selector": 20 * time.Second}[way], "kept:not-exported")
			time.Sleep(time.Minute) // virtual
			if !b.has(a, denial("kept"), "deny") || b.has(a, denial("old"), "deny") {
				w.t.Errorf("%s: shown are %v", way, b.shown(a))
			}
		})
	}
}

func TestRetain_DeletedWhileOutsideTheAudience(t *testing.T) {
	withDenials(t, func(w *world, a, b, c *site) {
		a.exportConfig(nil, c.id)
		a.put(config("app"), "2")
		time.Sleep(time.Minute) // virtual
		b.awaitRetained(time.Second, "kept:not-exported old:not-exported")
		a.delete(denial("old"))
		a.exportConfig(nil)
		b.awaitRetained(time.Minute, "")
		w.converge(time.Minute)
	})
}
