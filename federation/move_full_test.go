//go:build full

package federation

import (
	"context"
	"errors"
	"testing"
	"time"

	"supercluster/federation/adoption"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A region learns of a move, and is cut off before it has followed. The target then gives the records back.
func TestMoveHome_RegionReturnsWithAnOutdatedMove(t *testing.T) {
	importsConfig := func(op *record.Op) bool { return op.Import != nil && op.Import.Channel == uint32(record.ClassConfig) }
	for _, obstacle := range []string{"slow placement", "failed placement", "no records yet", "stalled channel"} {
		t.Run(obstacle, func(t *testing.T) {
			withMembers(t, func(w *world, a, b, c *site) {
				before, _, _ := state.Get(c.store.pin(), config("app"), 0)
				slow, resume := context.WithCancel(context.Background())
				defer resume()
				hinder := func(held, rejected func(*record.Op) bool) {
					c.refusing(func(op *record.Op) error {
						if held != nil && held(op) {
							<-slow.Done()
						}
						if rejected != nil && rejected(op) {
							return errors.New("delayed")
						}
						return nil
					})
				}
				homeData := func(op *record.Op) bool {
					return importsConfig(op) && op.Import.RegionID == a.id || op.Replace != nil && op.Replace.RegionID == a.id
				}
				switch obstacle {
				case "slow placement":
					hinder(isPlacement, nil)
				case "failed placement", "stalled channel":
					hinder(nil, isPlacement)
				case "no records yet":
					hinder(nil, importsConfig)
				}
				w.ends(a.tryMove(adoption.MoveOrder{To: b.id}, 2*time.Second), "still waiting")
				w.isolate(c, true)
				time.Sleep(time.Minute) // virtual: the connections end
				b.moves("", a, "")
				late, delay := importsPlacements, 2*time.Second
				if obstacle == "stalled channel" { // beyond all waits, but the home's placements arrive
					late, delay = func(op *record.Op) bool { return importsPlacements(op) && op.Import.RegionID == b.id }, 10*time.Second
				}
				if obstacle != "slow placement" {
					hinder(late, func(op *record.Op) bool { return isPlacement(op) || homeData(op) })
				}

				w.isolate(c, false)
				w.until(time.Minute, "the region is back", func() bool { return c.direct(a) || c.direct(b) })
				time.Sleep(2 * time.Second) // virtual: the removals arrive
				hinder(late, homeData)
				time.Sleep(delay) // virtual: the region may follow the first move
				if obstacle == "no records yet" && c.fed().Homes().Home(1, 1, "app").Region != a.id {
					w.t.Error("the region followed the first move without waiting for current placements")
				}
				hinder(nil, nil)
				resume()
				a.put(config("app"), "new")
				w.until(30*time.Second, "the region has caught up", func() bool { return c.has(a, config("app"), "new") && c.behind(b) == "" })
				c.awaitHome("app", a)
				c.keptThroughout(&before)
			})
		})
	}
}
