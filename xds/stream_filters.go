package xds

import (
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/mem"

	"supercluster/internal/base/fault"
	"supercluster/registry/intention"
	"supercluster/xds/resources"
)

// Envoy closes all connections of a filter chain that changes. A stream therefore sends the filters
// of TCP chains separately from their listener, where a change affects only new connections.
//
// Closing a chain is also the only way to end a connection that is no longer allowed. So if new
// intentions deny a caller that the previous ones allowed, the filters get a new generation, which
// changes their names and with them the chain. The generation is part of the listener's version,
// from which the next server learns it. If that server cannot tell which intentions the proxy has,
// it starts a new generation.

// filterStream exchanges the separate filters of one proxy. The lock of the session guards it.
type filterStream struct {
	// enabled is set if the proxy can load filters, and every server that it may move to has them.
	enabled   bool
	listeners map[string]splitListener
	// subscribed is what the proxy has of the filters that it has asked for.
	subscribed map[string]*filterState
	inFlight   *filterState
	// unsettled is set if there may be something to send.
	unsettled bool
}

// splitListener describes the last version of a listener that a proxy was sent.
type splitListener struct {
	marks resources.Marks
	// intentions and filters are nil for an unknown version from an earlier stream.
	intentions *intention.Policy
	filters    map[string]*resources.Resource
}

type filterState struct {
	sent     uint64 // a version
	accepted bool
	rejected *rejection
}

// survives reports whether the open connections may stay when the listener gets a new form.
// Restrictions other than intentions are part of the chains, which change with them.
func (l splitListener) survives(form *encoded) bool {
	return form.intentions == nil || l.marks.Security == form.marks.Security ||
		l.intentions != nil && !form.intentions.Narrows(*l.intentions)
}

// split returns the form of a listener to send, and makes its filters due.
func (st *filterStream) split(name string, form *encoded) *encoded {
	before, had := st.listeners[name]
	if !st.enabled && !had {
		return form
	}
	marks := form.marks
	if marks.Generation = before.marks.Generation; !had || !before.survives(form) {
		marks.Generation = rand.Uint64() | 1 // a chain that still drains must not share its filters
	}
	message, filters, err := resources.SplitFilters(form.message, marks.Generation)
	if err != nil || len(filters) == 0 { // the complete form is always correct
		delete(st.listeners, name)
		return form
	}
	st.note(name, splitListener{marks, form.intentions, filters})
	return encodedOf(resources.Rewrap(resources.Listener, name, form.version, marks, message))
}

func (st *filterStream) note(name string, l splitListener) {
	if st.listeners == nil {
		st.listeners = map[string]splitListener{}
	}
	st.listeners[name], st.unsettled = l, true
}

// resume notes a listener from an earlier stream. form has no message if the version is unknown.
func (st *filterStream) resume(name string, marks resources.Marks, form *encoded) {
	if marks.Generation == 0 {
		return
	}
	if st.note(name, splitListener{marks: marks}); form.message != nil {
		st.split(name, form)
	}
}

// subscribe changes the subscriptions. An unknown name is not answered: its listener may follow.
func (st *filterStream) subscribe(add, remove []string, limit int) error {
	if st.subscribed == nil {
		st.subscribed = map[string]*filterState{}
	}
	for _, name := range remove {
		delete(st.subscribed, name)
	}
	for _, name := range add {
		if st.subscribed[name], st.unsettled = new(filterState), true; len(st.subscribed) > limit {
			return fault.New(fault.TooLarge, "the stream subscribes to more than %d names", limit)
		}
	}
	return nil
}

// next returns the content of the next response, if any. It has one filter, so that a rejection affects no other.
func (st *filterStream) next() (content, bool) {
	if !st.unsettled {
		return content{}, false
	}
	for _, l := range st.listeners {
		for name, filter := range l.filters {
			if state := st.subscribed[name]; state != nil && state.sent != filter.Version {
				*state, st.inFlight = filterState{sent: filter.Version}, state
				return content{slot: &encoded{delta: mem.SliceBuffer(filter.Delta)}}, true
			}
		}
	}
	st.unsettled = false
	return content{}, false
}

// answer processes the answer to the response in flight.
func (st *filterStream) answer(sub *subscription, a *acceptance, log *rejectionReporter, rejected bool, text string, now time.Time) {
	if st.inFlight.accepted = !rejected; !rejected {
		a.accept(sub, now)
		return
	}
	sub.pending, sub.nacked, st.inFlight.rejected = false, true, sub.record(text, now)
	log.prepare(sub, []sentEntry{{entry: &entry{name: "a TCP filter"}}})
}

// lacks appends the listeners whose filters the proxy has not acknowledged.
func (st *filterStream) lacks(tenant *tenantResources, to []piece) []piece {
	for listener, l := range st.listeners {
		e := tenant.tables[resources.Listener].entries[listener]
		for name, filter := range l.filters {
			switch state := st.subscribed[name]; {
			case e == nil || !e.exists:
			case state == nil || state.sent != filter.Version:
				to = append(to, tenant.pieceOf(resources.Listener, e, nil))
			case !state.accepted:
				to = append(to, tenant.pieceOf(resources.Listener, e, state.rejected))
			}
		}
	}
	return to
}
