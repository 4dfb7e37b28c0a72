//go:build integration

package federation

import (
	"context"
	"fmt"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

func TestRelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		w.cut(a, c)
		a.put(config("app"), "one")
		w.converge(15 * time.Second)
		if via := c.via(a); via != "beta" {
			t.Errorf("the channels of alpha come through %q", via)
		}
		w.until(3*time.Second, "what comes through a relay is fresh", func() bool { return c.age(a) < 2*time.Second })
		for range 20 { // and stays so: two probes and their round trips
			time.Sleep(100 * time.Millisecond)
			if age := c.age(a); age > 2500*time.Millisecond {
				t.Errorf("through a relay it is %v old", age)
			}
		}
		w.heal(a, c)
		took := w.until(20*time.Second, "direct again", func() bool { return c.via(a) == "alpha" && a.via(c) == "gamma" })
		t.Logf("direct %v after the heal", took)
		a.put(config("app"), "two")
		w.converge(5 * time.Second)
		// Cut in the midst of it.
		w.cut(a, c)
		cutAt := time.Now()
		a.put(config("app"), "three")
		b.put(instance("web/1"), "three")
		w.until(20*time.Second, "it comes through the relay", func() bool { return c.has(a, config("app"), "three") })
		// Long before the connection is known to be dead: two probes without an answer, counted from the first after the cut.
		if took := time.Since(cutAt); took > 3500*time.Millisecond {
			t.Errorf("through the relay only %v after the cut", took)
		} else {
			t.Logf("through the relay %v after the cut", took)
		}
		w.converge(5 * time.Second)
		// The relay is cut as well: nobody serves, nothing is lost, the age tells.
		w.isolate(c, true)
		time.Sleep(20 * time.Second)
		if !c.has(a, config("app"), "three") || c.age(a) < 15*time.Second {
			t.Errorf("age %v", c.age(a))
		}
		w.isolate(c, false)
		w.converge(20 * time.Second)
		w.linked()
		w.verify()
		for _, s := range w.regions {
			if s.store.counted(record.OpFence) > 0 {
				t.Errorf("%s fenced itself", s.name)
			}
		}
	})
}

// TestRelay_Flaps: a direct link that carries nothing for three seconds of every five moves its channels seldom.
func TestRelay_Flaps(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, _, c := w.three()
		a.put(config("app"), "one")
		w.converge(15 * time.Second)
		w.linked()
		moves, via := 0, c.via(a)
		for round := range 300 {
			if round%50 == 0 {
				w.cut(a, c)
			}
			if round%50 == 30 {
				w.heal(a, c)
			}
			if round%10 == 0 {
				a.put(config("app"), fmt.Sprint(round))
			}
			time.Sleep(100 * time.Millisecond)
			if now := c.via(a); (now == "alpha" || now == "beta") && now != via {
				moves, via = moves+1, now
			}
			if age := c.age(a); age > 4500*time.Millisecond {
				t.Errorf("%d: it is %v old", round, age)
			}
		}
		if t.Logf("%d moves", moves); moves == 0 || moves > 8 {
			t.Errorf("the channels moved %d times in half a minute", moves)
		}
		w.heal(a, c)
		w.until(20*time.Second, "direct again", func() bool { return c.via(a) == "alpha" })
		w.converge(5 * time.Second)
	})
}

func TestRelay_Audience(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		w.cut(a, c)
		w.converge(15 * time.Second)
		if _, err := a.fed().Admin().SetChannel(context.Background(), &pb.Channel{Id: uint32(record.ClassConfig), Name: "all", Class: "config", Audience: []string{"beta"}}, record.Writer{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		a.put(config("secret"), "for beta")
		a.put(instance("web/1"), "for all")
		w.converge(10*time.Second, a, b)
		time.Sleep(10 * time.Second)
		if _, found := c.of(a, config("secret")); found || !b.has(a, config("secret"), "for beta") || !c.has(a, instance("web/1"), "for all") {
			t.Error("a relay gave a channel to a region that may not have it, or kept another back")
		}
		w.heal(a, c)
		time.Sleep(15 * time.Second)
		if _, found := c.of(a, config("secret")); found {
			t.Error("the home gave it")
		}
		if age := c.age(a); age > 1500*time.Millisecond { // what is withheld makes the rest no older
			t.Errorf("age %v", age)
		}
	})
}

func TestRelay_DirectSnapshots(t *testing.T) {
	for _, direct := range []bool{false, true} {
		t.Run(fmt.Sprint(direct), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 40*time.Millisecond)
				defer w.close()
				a, b, c := w.region("alpha"), w.region("beta"), w.plan("gamma")
				c.directSnapshots = direct
				c.start("n1")
				c.store.Elect("n1")
				w.mesh(a, b, c)
				for _, s := range w.regions {
					s.federate(a)
				}
				w.converge(15 * time.Second)
				w.cut(a, c)
				a.put(config("app"), "from the log")
				w.converge(15 * time.Second)

				w.cut(b, c)
				time.Sleep(20 * time.Second) // virtual
				a.put(config("app"), "from a snapshot")
				w.converge(15*time.Second, a, b)
				b.trimsLogsOf(a)
				w.heal(b, c)
				time.Sleep(30 * time.Second) // virtual
				before, _ := c.fed().uplinks.Status(b.id)
				time.Sleep(2 * time.Minute) // virtual
				if c.has(a, config("app"), "from the log") != direct || c.has(a, config("app"), "from a snapshot") == direct {
					t.Errorf("the relay's snapshot is applied: %t, want %t", direct, !direct)
				}
				if age := c.age(a); (age > time.Minute) != direct {
					t.Errorf("the copy's age is %v", age)
				}
				if after, ok := c.fed().uplinks.Status(b.id); !ok || !after.Since.Equal(before.Since) {
					t.Error("the link to the relay was reset")
				}
				a.put(instance("web/1"), "up")
				w.until(5*time.Second, "other channels are still relayed", func() bool { return c.has(a, instance("web/1"), "up") })

				w.heal(a, c)
				w.converge(30 * time.Second)
				w.linked()
				w.verify()
			})
		})
	}
}
