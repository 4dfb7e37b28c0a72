package federation

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// TestLeaderChange_LinkFollows: a link is kept with the server that leads the peer, whichever that is.
func TestLeaderChange_LinkFollows(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 30*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		a.start("n2")
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		w.converge(15 * time.Second)
		for turn, node := range []string{"n2", "n1", "n2"} {
			a.store.Elect(node)
			w.until(10*time.Second, "the link is with "+node, func() bool {
				l := b.fed().Admin().Links().GetLinks()
				return len(l) == 1 && l[0].GetAddress() == a.addressOf(node)
			})
			a.put(instance(fmt.Sprint("a/", turn)), "a")
			w.converge(15 * time.Second)
		}
	})
}

// TestAges_OfANodeThatIsBehind: a node that does not have yet what its leader has does not call its copy as fresh as that.
func TestAges_OfANodeThatIsBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 30*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		w.converge(15 * time.Second)
		f := a.fed()
		payload, err := f.progress.EncodeAges()
		if err != nil {
			t.Fatal(err)
		}
		w.cut(a, b)
		time.Sleep(20 * time.Second)
		ahead := slices.Clone(payload)
		ahead[len(ahead)-1]++ // one revision that this node does not have
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := f.progress.TakeAges(ctx, ahead, time.Now()); err == nil {
			t.Error("ages of rows that are not here were taken in")
		}
		if age, _ := f.Age(b.id); age < 15*time.Second {
			t.Errorf("the copy is called %v old after a cut of 20 s", age)
		}
		// The leader said it at most 3 s after it was asked: then the copy may be as old as that.
		if err := f.progress.TakeAges(context.Background(), payload, time.Now().Add(-3*time.Second)); err != nil {
			t.Error(err)
		}
		if age, _ := f.Age(b.id); age < 3*time.Second || age > 5*time.Second {
			t.Errorf("the copy is called %v old, although the leader was asked 3 s ago", age)
		}
	})
}

// TestVerify_RightAfterAStart: a node that does not know the regions yet does not take that for having no peer.
func TestVerify_RightAfterAStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 30*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		w.converge(15 * time.Second)
		a.servers[0].stop()
		a.start("n1")
		v, err := a.fed().Admin().Verify(context.Background(), time.Second)
		if err != nil || len(v.GetResults()) == 0 || v.GetEqual() {
			t.Errorf("before the link is up: %v, %v", v, err)
		}
		a.store.Elect("n1")
	})
}
