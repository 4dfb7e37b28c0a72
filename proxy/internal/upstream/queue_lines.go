package upstream

import (
	"cmp"
	"container/list"
	"slices"
)

// lineKey is the kind of room that a waiter can use.
type lineKey struct {
	only    *Endpoint // with session affinity
	except  *Endpoint // for a retry, the one that failed last
	session bool
}

// lineOf, like the other methods in this file, requires the lock of the queue.
func (c *Cluster) lineOf(choice *Choice) lineKey {
	n := lineKey{session: choice.Session}
	if tried := len(choice.Tried); tried > 0 {
		n.except = choice.Tried[tried-1]
	} else if sticks(c.config.Load(), choice) {
		n.only = c.Pick(choice)
	}
	return n
}

func (q *queue) join(w *Waiter, n lineKey) {
	if q.lines == nil {
		q.lines = map[lineKey]*list.List{}
	}
	if q.lines[n] == nil {
		q.lines[n] = list.New()
	}
	w.line, w.position = n, q.lines[n].PushBack(w)
}

func (q *queue) remove(w *Waiter) {
	line := q.lines[w.line]
	if line.Remove(w.position); line.Len() == 0 {
		delete(q.lines, w.line)
	}
	q.demand.Add(-1)
	w.cluster.stats.AddQueued(-1)
}

func byTurn(a, b *Waiter) int { return cmp.Compare(a.turn, b.turn) }

func (c *Cluster) admitWaiters() {
	if b := c.currentBalancer(); b != c.queue.balancer {
		c.queue.balancer = b
		c.regroup()
	}
	for more := len(c.queue.lines) > 0; more; {
		more = c.admitNext()
	}
}

// admitNext admits the earliest waiter for which there is room, and reports whether there was one.
func (c *Cluster) admitNext() bool {
	first, limit := make([]*Waiter, 0, 8), c.config.Load().queue.perInstance
	for n, line := range c.queue.lines {
		if n.only == nil || n.only.active.Load() < limit {
			first = append(first, line.Front().Value.(*Waiter))
		}
	}
	slices.SortFunc(first, byTurn)
	for _, w := range first {
		if e, full := c.occupy(&w.choice); !full {
			c.queue.remove(w)
			w.ready <- e
			return true
		}
	}
	return false
}

// regroup forms the lines again, since a new balancer may assign sessions to other endpoints.
func (c *Cluster) regroup() {
	var all []*Waiter
	for _, line := range c.queue.lines {
		for at := line.Front(); at != nil; at = at.Next() {
			all = append(all, at.Value.(*Waiter))
		}
	}
	slices.SortFunc(all, byTurn)
	clear(c.queue.lines)
	for _, w := range all {
		c.queue.join(w, c.lineOf(&w.choice))
	}
}
