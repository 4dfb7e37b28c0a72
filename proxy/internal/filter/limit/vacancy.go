package limit

import (
	"cmp"
	"slices"
	"time"
)

// maxVacancies bounds the vacancies of a table.
const maxVacancies = 10_000

// vacancy is the turn of a delayed request that has left. The next request takes it. Returning its tokens to the
// bucket instead would give two requests the same turn.
type vacancy struct {
	due  time.Duration
	cost uint32
}

// vacate, like the other methods in this file, requires the lock of the table.
func (x *charge) vacate() {
	c, t := x.counter, x.table
	if t.vacancies < maxVacancies && t.counters[x.id] == c {
		at, _ := slices.BinarySearchFunc(c.vacancies, x.due, func(v vacancy, due time.Duration) int { return cmp.Compare(v.due, due) })
		c.vacancies = slices.Insert(c.vacancies, at, vacancy{x.due, x.cost})
		t.vacancies++
	}
}

// takeVacancy gives a request the earliest vacancy, if that suits it.
func (x *charge) takeVacancy(now time.Duration) bool {
	c := x.counter
	x.expireVacancies(c, now)
	if len(c.vacancies) == 0 || c.vacancies[0].cost < x.cost || c.vacancies[0].due > now+x.delay {
		return false
	}
	x.due, c.vacancies = c.vacancies[0].due, c.vacancies[1:]
	x.table.vacancies--
	return true
}

func (t *table) expireVacancies(c *counter, now time.Duration) {
	for len(c.vacancies) > 0 && c.vacancies[0].due < now {
		c.vacancies = c.vacancies[1:]
		t.vacancies--
	}
	if len(c.vacancies) == 0 {
		c.vacancies = nil
	}
}
