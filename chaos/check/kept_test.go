package check

import (
	"testing"

	"supercluster/chaos/history"
)

func TestKept(t *testing.T) {
	// Key a has two acknowledged writes and one of unknown outcome, b is deleted, and both writes of c were rejected.
	ending := func(entries ...history.Entry) func(*script) {
		return func(s *script) {
			s.write("dc1", put("a", "1", "b", "1"), 1)
			s.write("dc1", put("a", "2"), 2)
			s.end(s.invoke("dc1", put("a", "3")), history.Unknown)
			s.write("dc1", remove("b"), 3)
			s.end(s.invoke("dc1", put("c", "1")), history.Fail)
			s.ok(s.invoke("dc1", cas("c", "1", "2")), history.Answer{Refused: true})
			s.add(history.Line{Type: history.Stated, Region: "dc2", State: &history.State{Entries: entries}})
		}
	}
	a := func(value string, version uint64) history.Entry {
		return history.Entry{Key: "a", Value: value, Version: version}
	}
	judge(t, func(lines []history.Line, ops []history.Operation) Result {
		return Kept(ops, "dc2", lines[len(lines)-1].State)
	},
		one{"nothing", "nothing for it to examine", func(s *script) { s.state("dc2", 1) }},
		one{"the unknown write did not happen", "", ending(a("2", 2))},
		one{"the unknown write happened", "", ending(a("3", 3))},
		one{"a lost key", "a was lost", ending()},
		one{"a lost update", "has replaced", ending(a("1", 0))},
		one{"a lost delete", "has replaced", ending(a("2", 2), history.Entry{Key: "b", Value: "1"})},
		one{"a changed value", "nobody wrote", ending(a("x", 2))},
		one{"a failed write", "nobody wrote", ending(a("2", 2), history.Entry{Key: "c", Value: "1"})},
		one{"a refused write", "nobody wrote", ending(a("2", 2), history.Entry{Key: "c", Value: "2"})},
		one{"a lost earlier write", "version 1", ending(a("2", 1))},
		one{"a repeated write", "version 4", ending(a("3", 4))},
	)
}
