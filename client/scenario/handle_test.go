//go:build integration

package scenario

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"supercluster/test/testutil/wait"
)

// handle is the same handle in every driver of a fleet. It records what the drivers should see and
// what they do see, and compares the two when the test ends.
type handle struct {
	fleet   fleet
	id      string
	rules   rules
	written []string
	reads   map[*driver]*[]string // the results of `get`
	closed  bool
}

var handleCount atomic.Int64

// open opens a handle in every driver, and checks its first value.
func (f fleet) open(t *testing.T, command object, first any) *handle {
	t.Helper()
	h := &handle{fleet: f, id: fmt.Sprintf("h%d", handleCount.Add(1)), written: []string{encode(first)}, reads: map[*driver]*[]string{}}
	if command["op"] == "service" {
		// Changes can be merged, and the driver omits fields whose change causes a callback.
		h.rules = rules{gaps: true, repeats: true}
	}
	for _, d := range f {
		h.reads[d] = new([]string)
	}
	command["handle"] = h.id
	f.each(t, func(d *driver) error {
		var got any
		if err := d.call(command, &got); err != nil {
			return err
		}
		if encode(got) != h.written[0] {
			return fmt.Errorf("%s returned %.200s, want %.200s", encode(command), encode(got), h.written[0])
		}
		return nil
	})
	t.Cleanup(func() {
		// A scenario that failed has not recorded all of its writes.
		if err := h.close(); err != nil && !t.Failed() {
			t.Errorf("%s:\n%v", encode(command), err)
		}
	})
	return h
}

func (f fleet) watch(t *testing.T, name string, first any) *handle {
	t.Helper()
	return f.open(t, object{"op": "watch", "name": name}, first)
}

func (f fleet) prefix(t *testing.T, prefix string, first object) *handle {
	t.Helper()
	return f.open(t, object{"op": "prefix", "prefix": prefix}, first)
}

// expect adds a value that the callbacks must receive.
func (h *handle) expect(value any) { h.written = append(h.written, encode(value)) }

// reaches adds a value, and waits until the callbacks have received it and the handles return it.
func (h *handle) reaches(t *testing.T, value any) {
	t.Helper()
	h.expect(value)
	h.catchesUp(t)
}

// catchesUp waits until the callbacks have received the last expected value and the handles return it.
func (h *handle) catchesUp(t *testing.T) {
	t.Helper()
	want := h.written[len(h.written)-1]
	h.fleet.eventually(t, func(d *driver) error {
		if seen := h.seen(d); seen[len(seen)-1] != want {
			return fmt.Errorf("the last callback had %.200s, want %.200s", seen[len(seen)-1], want)
		}
		got, err := h.get(d)
		if err == nil && encode(got.Value) != want {
			return fmt.Errorf("the handle has %.200s, want %.200s", encode(got.Value), want)
		}
		return err
	})
}

// is waits for a status, and checks that the handles have the last expected value at that time.
func (h *handle) is(t *testing.T, description string, matches func(status) bool) {
	t.Helper()
	h.fleet.eventually(t, func(d *driver) error {
		got, err := h.get(d)
		if want := h.written[len(h.written)-1]; err == nil && (!matches(got) || encode(got.Value) != want) {
			return fmt.Errorf("want %s with the value %.200s, got %.400s", description, want, encode(got))
		}
		return err
	})
}

// isCurrent waits until the handles are connected, without an error, at the given revision.
func (h *handle) isCurrent(t *testing.T, revision uint64) {
	t.Helper()
	h.is(t, fmt.Sprintf("a connection and revision %d", revision), func(s status) bool {
		return s.Connected && s.Exists && !s.FromCache && s.Error == "" && s.Revision == revision && s.AgeMS < 6000
	})
}

// ages waits until the age of the handles has grown by a second while they are disconnected.
func (h *handle) ages(t *testing.T) {
	t.Helper()
	h.fleet.each(t, func(d *driver) error {
		before, err := h.get(d)
		if err != nil {
			return err
		}
		return wait.Poll(context.Background(), patience, pollInterval, func() error {
			got, err := h.get(d)
			if err == nil && (got.Connected || got.AgeMS < before.AgeMS+1000) {
				return fmt.Errorf("the age was %.0f ms, and the status is now %.400s", before.AgeMS, encode(got))
			}
			return err
		})
	})
}

func (h *handle) get(d *driver) (status, error) {
	var got status
	if err := d.call(object{"op": "get", "handle": h.id}, &got); err != nil {
		return got, err
	}
	*h.reads[d] = slices.Compact(append(*h.reads[d], encode(got.Value)))
	return got, nil
}

// seen returns the first value, followed by the arguments of the callback.
func (h *handle) seen(d *driver) []string {
	return append([]string{h.written[0]}, d.changesOf(h.id)...)
}

// close checks the history of the handle in each driver, and closes it.
func (h *handle) close() error {
	if h.closed {
		return nil
	}
	h.closed = true
	return h.fleet.try(func(d *driver) error {
		if _, err := h.get(d); err != nil {
			return err
		}
		if err := d.call(object{"op": "close", "handle": h.id}, nil); err != nil {
			return err
		}
		if err := checkHistory(h.written, h.seen(d), h.rules); err != nil {
			return fmt.Errorf("callback: %w", err)
		}
		if err := checkHistory(h.written, *h.reads[d], rules{gaps: true, repeats: true}); err != nil {
			return fmt.Errorf("reads: %w", err)
		}
		return nil
	})
}
