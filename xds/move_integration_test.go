//go:build integration

package xds

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/resources"
)

// Whatever is in flight when a client moves, it ends with what a new client of the same variant gets.
func TestVariants_MovesConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x, protocol := newTrial(t), rapid.SampledFrom(protocols).Draw(t, "protocol")
		defer x.close()
		x.registry.Register(t, "filter", 9003)
		d, version := x.edge(protocol, 0), uint32(0)
		var unanswered []resources.Type
		receive := func() bool {
			a := d.next()
			if a == nil {
				return false
			}
			if unanswered = append(unanswered, a.typ); a.typ == cds {
				maps.DeleteFunc(d.clusters, func(name string, _ proto.Message) bool {
					return slices.Contains(a.removed, name) || !d.delta && a.bodies[name] == nil
				})
			}
			return true
		}
		answer := func() bool {
			if len(unanswered) == 0 {
				return false
			}
			d.ack(unanswered[0])
			unanswered = unanswered[1:]
			return true
		}
		t.Repeat(map[string]func(*rapid.T){
			"":           func(*rapid.T) { version++; x.publish() },
			"resilience": func(*rapid.T) { x.try(version, 0) },
			"transform": func(t *rapid.T) { // its service is one more cluster
				x.registry.Policy(t, registry.ResourceOf(record.KindTransform, &pb.Transform{
					Name: "web", Target: testxds.ServiceWeb(), Rollout: &pb.Rollout{MinRequests: &version},
					ExtProc: &pb.ExtProc{Service: rapid.SampledFrom([]string{"filter", "api"}).Draw(t, "service")},
				}))
				x.registry.Decide(t, record.KindTransform, rolloutRuns, 0)
			},
			"end": func(t *rapid.T) {
				x.registry.Decide(t, rapid.SampledFrom([]record.Kind{record.KindResilience, record.KindTransform}).Draw(t, "kind"),
					rapid.SampledFrom([]pb.RolloutState{rolloutPromoted, rolloutRolledBack}).Draw(t, "state"))
			},
			"route":    func(t *rapid.T) { x.registry.Route(t, "more", fmt.Sprint("h", version%3, ".example"), "/", "web") },
			"withdraw": func(t *rapid.T) { x.variants.withdraw(rapid.Bool().Draw(t, "withdrawn")) },
			"place":    func(*rapid.T) { x.place() },
			"receive":  func(*rapid.T) { receive() },
			"answer":   func(*rapid.T) { answer() },
		})
		x.place()
		x.now = x.now.Add(x.limits.Gate)
		for receive() || answer() {
		}
		fresh := x.edge(protocol, 0)
		if !sameMessages(d.clusters, fresh.clusters) || !sameMessages(d.hosts, fresh.hosts) || d.led != fresh.led {
			t.Fatalf("it has %v and %v, a new client %v and %v", d.clusters, d.hosts, fresh.clusters, fresh.hosts)
		}
	})
}
