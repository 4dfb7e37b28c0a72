//go:build integration

package federation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestHomeChanges(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		await := func(tenant, want string, sites ...*site) {
			for _, s := range sites {
				w.until(10*time.Second, "the changes are: "+want, func() bool {
					changes, err := s.fed().Adopter().HomeChanges(map[uint32]string{1: "shop"}, []*pb.Placement{{Tenant: tenant, Namespace: "default"}})
					got := make([]string, 0, len(changes))
					for _, one := range changes {
						got = append(got, fmt.Sprintf("%s %s>%s by %s %s", one.GetKind(), one.GetFrom(), one.GetTo(), one.GetPrincipal(), one.GetState()))
					}
					return err == nil && strings.Join(got, "; ") == want
				})
			}
		}
		await("shop", "", a, b, c)
		a.moves("", c, "")
		const first = "move alpha>gamma by ops done"
		await("shop", first, a, b, c)
		await("other", "", a)

		c.stallsMove(b, 20*time.Second)
		await("shop", first+"; move gamma>beta by ops in-progress", a, b, c)
		w.isolate(b, true)
		await("shop", first+"; move gamma>beta by ops stalled", a, c)
		c.takesOver(b, false, "")
		await("shop", "takeover beta>gamma by ops done", a, c)
	})
}
