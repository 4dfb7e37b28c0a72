package federation

import (
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// A node that cannot tell whether it is behind vouches for nothing: what others have of its region grows old.
func TestAges_ServerThatIsCutOff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		w.converge(15 * time.Second)
		time.Sleep(3 * time.Second)
		if age := b.age(a); age > 1500*time.Millisecond {
			t.Fatalf("the age is %v, though all is well", age)
		}
		a.store.cut(true)
		time.Sleep(5 * time.Second)
		if age := b.age(a); age < 4*time.Second {
			t.Errorf("the age is %v, 5 s after the server was cut off from its region", age)
		}
		a.store.cut(false)
		w.until(20*time.Second, "the age is low again", func() bool { return b.age(a) < 1500*time.Millisecond })
	})
}
