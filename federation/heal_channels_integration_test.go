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
	"supercluster/internal/testutil/bubble"
	"supercluster/region/record"
	"supercluster/region/state"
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

// No peer has channel 2, so a first channel keeps that ID. It would export what channel 5 omits, which the operator must accept.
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
		a.staysFenced("channel 2: no peer has it, and it exports all records of class endpoints")
		a.acceptsLoss()
		if got := a.config(); len(got) != 1 {
			t.Errorf("the records are %v", got)
		}
	})
}

// No peer has the only config channel, so nothing shows that it was restricted, except that the control channel has another ID.
func TestRestored_OnlyChannelOfItsClassIsLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		a.reachCurrentLevel()
		b.reachCurrentLevel()
		doc := record.Channel{Class: record.ClassConfig, Name: "hidden", Projection: record.ProjectionFull, Audience: [][16]byte{{9}}}
		a.do(record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: doc}})
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		a.put(instance("web/1"), "old")
		w.until(15*time.Second, "beta has it", func() bool { return b.has(a, instance("web/1"), "old") })
		a.settles()
		a.startsEmpty()
		a.knows(b)
		w.until(15*time.Second, "it has its first channels", func() bool { return len(a.ownChannels()) == 4 })
		w.isolate(a, false)
		a.staysFenced("channel 1: no peer has it, and it exports all records of class config")
	})
}
