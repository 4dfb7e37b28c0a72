//go:build integration

package federation

import (
	"strings"
	"testing"
	"time"

	"supercluster/region/state"
)

// The Kubernetes controller and the sets of `apply` recognize their records by the end of their change message.
func TestOwnerMark_Survives(t *testing.T) {
	marks := map[string]string{"app/1": "[owner dc1/k/gateway]", "app/2": "", "app/3": "[owner dc1/k/resources 7]", "app/4": "[owner dc1/k/gateway]"}
	marks["app/5"], marks["app/6"] = "[region 0123456789abcdef] [set shop/prod/main]", "[set shop/prod/main]"
	for name, event := range map[string]func(w *world, a, b *site, backup *state.Memory) []*site{
		"restore": func(w *world, a, _ *site, backup *state.Memory) []*site {
			a.startsFromBackup(backup)
			w.isolate(a, false)
			a.finishesHealing()
			return w.regions
		},
		"rebuild": func(w *world, a, b *site, _ *state.Memory) []*site {
			a.startsEmpty()
			w.isolate(a, false)
			a.rejoins(b)
			a.finishesHealing()
			return w.regions
		},
		"move": func(w *world, a, b *site, _ *state.Memory) []*site {
			a.moves("", b, "")
			return w.regions
		},
		"takeover": func(w *world, a, b *site, _ *state.Memory) []*site {
			w.isolate(a, true)
			time.Sleep(time.Minute) // virtual
			b.takesOver(a, false, "")
			return w.regions[1:]
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
				backup := a.store.pin()
				for name, mark := range marks {
					op := writing(putOf(config(name), "x"))
					op.Txn.Writer.Message = mark
					a.do(op)
				}
				w.converge(15 * time.Second)
				left := event(w, a, b, backup)
				w.converge(time.Minute, left...)
				for _, s := range left {
					for name, mark := range marks {
						rec, found, err := state.Get(s.store.pin(), config(name), 0)
						got := rec.Attributes.Writer.Message
						if err != nil || !found || !strings.HasSuffix(got, mark) || mark == "" && strings.Contains(got, "owner") {
							t.Errorf("%s in %s has the message %q, want the mark %q (found %v, %v)", name, s.name, got, mark, found, err)
						}
					}
				}
			})
		})
	}
}
