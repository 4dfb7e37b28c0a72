//go:build full

package federation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/federation/feed"
)

func TestMoveHome_RegionMissesMovesInBothDirections(t *testing.T) {
	for _, way := range []string{"er log", "eeer log", "rrre log", "err log", "er snapshot", "er chunks"} {
		t.Run(way, func(t *testing.T) {
			withMembers(t, func(w *world, a, b, c *site) {
				x := newExchange(a, b, c)
				sequence, source, _ := strings.Cut(way, " ")
				for i := 0; source == "chunks" && i < 3; i++ {
					a.put(config(fmt.Sprint(i)), strings.Repeat("v", feed.MaxBatchBytes))
					b.put(config(fmt.Sprint("eu/", i)), strings.Repeat("v", feed.MaxBatchBytes))
				}
				x.move(sequence)
				for prefix, home := range x.homes {
					home.delete(config(prefix + "gone"))
				}
				if source != "log" {
					x.trimLogs()
				}
				w.isolate(c, false)
				w.until(30*time.Second, "the region has caught up", func() bool {
					return c.behind(a)+c.behind(b) == "" && max(c.age(a), c.age(b)) < 2*time.Second
				})
				for prefix, home := range x.homes {
					c.awaitHome(prefix+"x", home)
					c.sessionShows(home.sessionPut(config(prefix+"new"), "v"))
					if _, found := c.of(home, config(prefix+"gone")); found {
						w.t.Errorf("%sgone is still visible", prefix)
					}
				}
				for i := range x.kept {
					c.keptThroughout(&x.kept[i])
				}
			})
		})
	}
}
