package federation

import (
	"testing"
	"time"

	"supercluster/region/record"
)

// writesAhead writes with the timestamp of a clock that is an hour ahead.
func (s *site) writesAhead(ops ...record.TxnOp) {
	op := writing(ops...)
	op.Txn.Writer.Time += int64(time.Hour)
	s.do(op)
}

// Old data with timestamps in the future must not replace the later writes that the peers have.
func TestRestored_ClockWasAhead(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		a.writesAhead(putOf(config("changed"), "old"), putOf(config("deleted"), "old"), putOf(instance("web/1"), "old"), deletionOf(config("app/a")))
		w.converge(15 * time.Second)
		old := a.store.pin()
		a.do(writing(putOf(config("changed"), "new"), deletionOf(config("deleted")), putOf(instance("web/1"), "new"), putOf(config("app/a"), "new")))
		w.converge(15 * time.Second)
		a.comesBack(old)
		a.awaitsStart()
		w.isolate(a, false)
		a.finishesHealing()
		w.converge(30 * time.Second)
		for _, k := range []record.Key{config("changed"), config("app/a"), instance("web/1")} {
			if !b.has(a, k, "new") {
				t.Errorf("the last write of %s was lost", k.Name)
			}
		}
		if _, found := c.of(a, config("deleted")); found {
			t.Error("a deleted record came back")
		}
		a.listsSuperseded("changed=old", "deleted=old")
	})
}
