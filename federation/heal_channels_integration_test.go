//go:build integration

package federation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

// TestRestored_ChannelUnknown: the only region that has a channel which is younger than the copy is not reached while its home heals.
// There the channel ages, and verify says so, until the home makes it again.
func TestRestored_ChannelUnknown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		w.converge(15 * time.Second)
		a.offers(uint32(record.ClassConfig), "all", "app/")
		w.converge(15 * time.Second)
		copied := a.store.pin()
		a.offers(0, "late", "new/", "beta")
		a.put(config("new/1"), "new")
		a.put(instance("web/1"), "new")
		w.until(15*time.Second, "beta has it", func() bool { return b.has(a, config("new/1"), "new") && c.has(a, instance("web/1"), "new") })
		a.comesBack(copied)
		w.heal(a, c)
		a.staysFenced("beta has not responded")
		a.acceptsLoss()
		if lost := a.status().GetHealing().GetLost(); !slices.Contains(lost, "region beta was unreachable: any records of this region that only that peer had") {
			t.Errorf("lost %q", lost)
		}
		w.isolate(a, false)
		w.linked()
		w.until(30*time.Second, "beta follows the rest", func() bool {
			return b.status().GetPeers()[0].GetLink() == "up" && b.has(a, instance("web/1"), "new")
		})
		b.unoffered("late")
		old := b.age(a)
		time.Sleep(20 * time.Second)
		if age := b.age(a); age < old+19*time.Second {
			t.Errorf("what nobody brings up to date is %v old, and was %v", age, old)
		}
		b.servers[0].stop()
		b.start("n1")
		b.store.Elect("n1")
		w.until(time.Second, "beta knows the others", func() bool { return len(b.status().GetPeers()) == 2 })
		w.linked()
		w.until(20*time.Second, "beta heard of every other channel", func() bool { return b.heardOfAll(a, "late") })
		if age, known := b.fed().Age(a.id); known {
			t.Errorf("after a start, what nobody brings up to date is %v old", age)
		}
		b.unoffered("late")
		a.offers(0, "late", "new/", "beta")
		a.put(config("new/1"), "again")
		w.until(20*time.Second, "it is new again", func() bool {
			age, known := b.fed().Age(a.id)
			return known && age < 2*time.Second && b.has(a, config("new/1"), "again")
		})
		w.verify()
	})
}

// ownChannels describes the channels of a region, without their generations.
func (s *site) ownChannels() (all []string) {
	docs, err := state.Channels(s.store.pin())
	if err != nil {
		s.w.t.Fatal(err)
	}
	for _, c := range docs {
		all = append(all, fmt.Sprint(c.ID, c.Name, c.Class.Name(), c.Selector))
	}
	return slices.Sorted(slices.Values(all))
}

// Channels that an operator creates before the first peer take the IDs that a region without data gives to its first channels.
func TestRestored_ChannelsFromBeforeTheFirstPeer(t *testing.T) {
	for _, created := range []string{
		"config/all", "config/mine", "services/mine config/all", "config/mine config/more", "endpoints/all services/all config/all",
		"services/all services/more config/all",
	} {
		t.Run(strings.ReplaceAll(created, "/", "-"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 40*time.Millisecond)
				defer w.close()
				a, b := w.region("alpha"), w.region("beta")
				a.reachCurrentLevel()
				b.reachCurrentLevel()
				for channel := range strings.FieldsSeq(created) {
					class, name, _ := strings.Cut(channel, "/")
					doc := &pb.Channel{Name: name, Class: class, Selector: []*pb.Term{{Name: "app/"}}}
					if channel == "services/all" {
						doc.Selector = nil // it looks like a first channel
					}
					_, err := a.fed().Admin().SetChannel(t.Context(), doc, record.Writer{})
					a.succeeds(err)
				}
				w.mesh(a, b)
				a.federate(a)
				b.federate(a)
				a.put(config("app/1"), "old")
				w.until(15*time.Second, "beta has it", func() bool { return b.has(a, config("app/1"), "old") })
				a.settles()
				before := a.ownChannels()

				a.startsEmpty()
				a.knows(b)
				w.until(15*time.Second, "it has its first channels", func() bool { return len(a.ownChannels()) == 4 })
				w.isolate(a, false)
				w.until(time.Minute, "it healed", func() bool { return a.status().GetHealing() != nil })
				if got := a.ownChannels(); !slices.Equal(got, before) {
					t.Errorf("the channels are %q, and were %q", got, before)
				}
				w.converge(time.Minute)
				a.put(config("private/1"), "new")
				a.put(config("app/2"), "new")
				w.until(20*time.Second, "beta follows", func() bool { return b.has(a, config("app/2"), "new") })
				if _, found := b.of(a, config("private/1")); found || len(a.config()) != 3 {
					t.Errorf("beta has what no channel selects (%t), or alpha has lost a record: %v", found, a.config())
				}
				w.verify()
			})
		})
	}
}

// No peer has channel 2, so a first channel keeps that ID. It must not export what channel 5 omits.
func TestRestored_FirstChannelThatNoPeerHas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		a.reachCurrentLevel()
		b.reachCurrentLevel()
		for _, doc := range []record.Channel{
			{Class: record.ClassConfig},
			{Class: record.ClassConfig, Name: "hidden", Audience: [][16]byte{{9}}},
			{Class: record.ClassControl},
			{Class: record.ClassServices},
			{Class: record.ClassEndpoints, Name: "some", Selector: record.Selector{{Name: "web"}}},
		} {
			doc.Name, doc.Projection = cmp.Or(doc.Name, record.FirstChannel), record.ProjectionFull
			a.do(record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: doc}})
		}
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		a.put(config("app/1"), "old")
		w.until(15*time.Second, "beta has it", func() bool { return b.has(a, config("app/1"), "old") })
		a.settles()
		a.startsEmpty()
		a.knows(b)
		w.until(15*time.Second, "it has its first channels", func() bool { return len(a.ownChannels()) == 4 })
		w.isolate(a, false)
		a.staysFenced("channel 2: no peer has it")
		a.acceptsLoss()
		if got := a.config(); len(got) != 1 {
			t.Errorf("the records are %v", got)
		}
	})
}

// isBlockedBy waits until the healing reports an obstacle.
func (s *site) isBlockedBy(why string) {
	s.w.t.Helper()
	s.w.until(time.Minute, why, func() bool {
		return slices.ContainsFunc(s.status().GetRecovery().GetObstacles(), func(p *pb.FederationProblem) bool {
			return strings.Contains(p.GetSummary(), why)
		})
	})
}

// withHiddenConfig makes a region whose only config channel is for no peer, after the channels of some other classes.
func (w *world) withHiddenConfig(before ...record.Class) *site {
	a := w.region("alpha")
	a.reachCurrentLevel()
	for _, class := range append(before, record.ClassConfig) {
		doc := record.Channel{Class: class, Name: record.FirstChannel, Projection: record.ProjectionFull}
		if class == record.ClassConfig {
			doc.Audience = [][16]byte{{9}}
		}
		a.do(record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: doc}})
	}
	return a
}

// No peer has the only config channel. Its replacement exports nothing until the operator defines it.
func TestRestored_OnlyChannelOfItsClassIsLost(t *testing.T) {
	for id, before := range map[uint32][]record.Class{1: nil, 2: {record.ClassControl}} {
		t.Run(fmt.Sprint(id), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 40*time.Millisecond)
				defer w.close()
				a, b := w.withHiddenConfig(before...), w.region("beta")
				b.reachCurrentLevel()
				w.mesh(a, b)
				a.federate(a)
				b.federate(a)
				a.put(instance("web/1"), "old")
				w.until(15*time.Second, "beta has it", func() bool { return b.has(a, instance("web/1"), "old") })
				a.settles()
				a.startsEmpty()
				w.isolate(a, false)
				a.rejoins(b)
				if a.status().GetFence() != pb.Fence_FENCE_HEALING {
					t.Error("it can offer its new channels before the fence")
				}
				a.isBlockedBy(fmt.Sprintf("channel %d: no peer has it", id))
				w.isolate(a, true) // what the peers have returned still counts
				a.isBlockedBy("beta has not responded")
				a.acceptsLoss()
				w.isolate(a, false)
				lost := strings.Join(a.status().GetHealing().GetLost(), "\n")
				if strings.Count(lost, "exports nothing") != 1 || !strings.Contains(lost, "channel put all --class config") {
					t.Errorf("lost %q", lost)
				}

				a.put(config("private/1"), "new")
				a.put(config("app/1"), "new")
				a.put(instance("web/1"), "new")
				w.until(time.Minute, "beta follows", func() bool { return b.has(a, instance("web/1"), "new") && b.behind(a) == "" })
				if _, found := b.of(a, config("private/1")); found {
					t.Error("beta has what was never offered to it")
				}
				a.offers(id, "all", "app/")
				w.until(20*time.Second, "the channel is defined", func() bool { return b.has(a, config("app/1"), "new") })
				w.verify()
			})
		})
	}
}

// The only region in the audience returns after the fence. It keeps its copy, which is the last one.
func TestRestored_AudienceOfALostChannelReturns(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		copied := a.store.pin()
		a.offers(uint32(record.ClassConfig), "all", "app/", "gamma")
		a.put(config("app/1"), "last")
		a.put(instance("web/1"), "old")
		w.until(20*time.Second, "only gamma has the channel", func() bool {
			return c.has(a, config("app/1"), "last") && b.has(a, instance("web/1"), "old") && len(b.shown(a)) == 1
		})
		a.settles()
		a.comesBack(copied)
		w.heal(a, b)
		a.isBlockedBy("channel 2: no peer has it")
		a.acceptsLoss()
		a.put(instance("web/1"), "new")
		w.isolate(a, false)
		w.until(time.Minute, "gamma has set it aside", func() bool {
			all, _, err := c.fed().Adopter().Superseded(defaultSpace, "", 0, false)
			return err == nil && slices.ContainsFunc(all, func(s adoption.Superseded) bool { return string(s.Kept.Value) == "last" })
		})
		w.until(time.Minute, "beta follows", func() bool { return b.has(a, instance("web/1"), "new") && b.behind(a) == "" })
		if got := b.shown(a); len(got) != 1 || len(a.config()) == 0 {
			t.Errorf("beta has %v of %v", got, a.config())
		}
	})
}
