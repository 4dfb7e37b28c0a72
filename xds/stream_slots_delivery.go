package xds

import (
	"maps"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/xds/resources"
)

// maxSlotSets bounds the listeners whose slots one stream may subscribe to. Those of removed
// listeners stay subscribed while their connections drain.
const maxSlotSets = 512

// slotStream exchanges the slots of a proxy over the subscription to secrets. Slots have no entries:
// their certificates are the secrets that the listener's entry names.
type slotStream struct {
	owner *subscriber
	sets  map[string]*slotSet
	queue []string // the listeners whose slots have yet to be compared since subscriber.slotsUnsettled was set
	// pending is the set that the response in flight is for, and sent its offer. That has no
	// certificate if the response reports empty slots.
	pending *slotSet
	sent    offer
}

// subscribe takes the slots out of some names, and returns the others. versions are those that a
// proxy has from an earlier stream.
func (st *slotStream) subscribe(names []string, versions map[string]string) (others []string, err error) {
	for _, name := range names {
		listener, n, ok := resources.ParseSlotName(name)
		if !ok {
			others = append(others, name)
			continue
		}
		if st.sets[listener] == nil {
			if len(st.sets) == maxSlotSets {
				return nil, fault.New(fault.TooLarge, "the stream subscribes to the certificates of more than %d listeners", maxSlotSets)
			}
			st.sets[listener] = &slotSet{listener: listener, rejected: map[string]rejectedCertificate{}}
		}
		version, marks := resources.ParseMarks(versions[name])
		stale := version != 0 && !st.keeps(listener, marks.Holds)
		st.sets[listener].slots[n] = slot{slotContent: slotContent{marks.Holds, version}, subscribed: true, stale: stale}
		st.owner.slotsUnsettled = true
	}
	return others, nil
}

// keeps reports whether a certificate in a slot of a reconnecting proxy stays if its version is current. Files are read again,
// since they may have changed.
func (st *slotStream) keeps(listener string, holds uint64) bool {
	return st.owner.client.resumes() && slices.ContainsFunc(st.entries(listener), func(e *entry) bool {
		return !resources.HasFiles(e.name) && resources.SecretMark(e.name) == holds
	})
}

// unsubscribe reports whether a name is that of a slot, which it then forgets.
func (st *slotStream) unsubscribe(name string) bool {
	listener, n, ok := resources.ParseSlotName(name)
	if set := st.sets[listener]; ok && set != nil {
		set.slots[n], set.repairs = slot{}, nil
		if !slices.ContainsFunc(set.slots[:], func(s slot) bool { return s.subscribed }) {
			delete(st.sets, listener)
		}
	}
	return ok
}

// entries returns the certificates of one of the proxy's own listeners. One that does not exist, or
// that the proxy may not have, has an entry without a resource.
func (st *slotStream) entries(listener string) []*entry {
	s := st.owner
	l := s.tenant.tables[resources.Listener].entries[listener]
	if l == nil || s.gateway == nil || !s.wildcards[resources.Listener].has(l) {
		return nil
	}
	listed := slices.IndexFunc(l.secrets, func(name string) bool { return resources.AutomaticHost(name) != "" })
	if listed < 0 { // automatic certificates come last, and are not in slots
		listed = len(l.secrets)
	}
	all := make([]*entry, min(listed, resources.Slots))
	for n := range all {
		name := l.secrets[n]
		if all[n] = s.tenant.tables[resources.Secret].entries[name]; all[n] == nil || !resources.HasFiles(name) && !s.gateway.admits(s.client) {
			all[n] = &entry{name: name}
		}
	}
	return all
}

// next returns the content of the next response, if any. Empty slots are reported last, since a new listener opens
// its port once all its slots are answered.
func (st *slotStream) next(sub *subscription, now time.Time) (content, bool) {
	if st.owner.slotsUnsettled {
		st.queue, st.owner.slotsUnsettled = sortedKeys(st.sets), false
	}
	for ; len(st.queue) > 0; st.queue = st.queue[1:] {
		listener := st.queue[0]
		set, entries := st.sets[listener], st.entries(listener)
		if set == nil {
			continue
		}
		maps.DeleteFunc(set.rejected, func(name string, _ rejectedCertificate) bool {
			return !slices.ContainsFunc(entries, func(e *entry) bool { return e.name == name && e.exists })
		})
		var c content
		o, ok := set.next(set.wanted(entries))
		if ok {
			distinct := now.Add(time.Duration(sub.nonce) * time.Millisecond) // also for two offers within a millisecond
			r, err := resources.InSlot(resources.SlotName(listener, o.slot), o.res.message, o.version, distinct)
			if err != nil {
				continue // it was valid under its own name
			}
			c.slot, set.slots[o.slot].answered = encodedOf(r), true
		} else if c.removed = set.answerEmpty(); len(c.removed) == 0 {
			continue
		}
		st.pending, st.sent = set, o
		return c, true
	}
	return content{}, false
}

// busy reports whether next may have something to send.
func (st *slotStream) busy() bool { return st.owner.slotsUnsettled || len(st.queue) > 0 }

// answerEmpty returns the empty slots that the proxy still waits for.
func (set *slotSet) answerEmpty() (names []string) {
	for n := range set.slots {
		if s := &set.slots[n]; s.subscribed && !s.answered && s.slotContent == (slotContent{}) {
			s.answered = true
			names = append(names, resources.SlotName(set.listener, n))
		}
	}
	return names
}

// answer processes the answer to the response in flight.
func (st *slotStream) answer(sub *subscription, a *acceptance, log *rejectionReporter, rejected bool, text string, now time.Time) {
	s, set, o := st.owner, st.pending, st.sent
	st.pending, st.sent = nil, offer{}
	if rejected && o.res != nil {
		before, repairing := set.rejected[o.name], len(set.repairs) > 0
		sub.pending = false
		why := *sub.record(secretText(o.name)+": "+text, now) // a copy, since record drops old texts
		set.reject(o, &why, st.entries(set.listener))
		if !repairing && (before.rejection == nil || before.text != why.text) {
			log.prepare(sub, []sentEntry{{entry: &entry{name: o.name}}})
		}
		return
	}
	a.accept(sub, now)
	if o.res == nil {
		return
	}
	if set.slots[o.slot].slotContent != (slotContent{}) {
		st.retryListener(set.listener)
	}
	set.accept(o, st.entries(set.listener), now, s.limits.Retry)
	if e := s.tenant.tables[resources.Secret].entries[o.name]; e != nil && e.res == o.res {
		e.good.Store(o.res)
	}
}

// retryListener sends a listener again if the proxy rejected it because of a certificate. Envoy
// rejects every change of a listener while one of its slots holds a bad one.
func (st *slotStream) retryListener(name string) {
	s := st.owner
	listeners := &s.subscriptions[resources.Listener]
	e := s.tenant.tables[resources.Listener].entries[name]
	if e == nil || !listeners.rejects(e) {
		return
	}
	if why := listeners.rejected[e].text; strings.Contains(why, "private key") || strings.Contains(why, "certificate") {
		listeners.force(e)
	}
}

// reread makes due what has to be read again: rejected certificates after Limits.Retry, and with all
// set every file. It returns when to call it next; zero is after the next wake.
func (st *slotStream) reread(now, readAt time.Time, all bool) (next time.Time) {
	s := st.owner
	for _, set := range st.sets {
		at, due := set.expire(now, s.limits.Retry)
		next, st.owner.slotsUnsettled = lifecycle.Earliest(next, at), st.owner.slotsUnsettled || due
		for n, e := range st.entries(set.listener) {
			if resources.HasFiles(e.name) {
				set.slots[n].stale, st.owner.slotsUnsettled = set.slots[n].stale || all, st.owner.slotsUnsettled || all
				next = lifecycle.Earliest(next, readAt.Add(s.limits.Reread))
			}
		}
	}
	return next
}

// lacks appends the certificates of the proxy's listeners that it has not loaded.
func (st *slotStream) lacks(to []piece) []piece {
	s := st.owner
	for _, l := range s.wildcards[resources.Listener].members {
		listener, _, _ := resources.ParseSlotName(resources.SlotName(l.name, 0))
		set := st.sets[listener]
		for n, e := range st.entries(l.name) {
			switch {
			case !e.exists:
			case set == nil:
				to = append(to, s.tenant.pieceOf(resources.Secret, e, nil))
			case set.withholds(n, e):
			case set.rejected[e.name].version == e.res.version:
				to = append(to, s.tenant.pieceOf(resources.Secret, e, set.rejected[e.name].rejection))
			case set.slots[n].slotContent != certificateOf(e.name, e.res).slotContent:
				to = append(to, s.tenant.pieceOf(resources.Secret, e, nil))
			}
		}
	}
	return to
}

// describe adds the certificates in slots, and the reasons for all rejected secrets, to the state of the proxy's secrets.
func (st *slotStream) describe(state *pb.ProxyType, sub *subscription) {
	for listener := range st.sets {
		state.Subscribed += uint32(len(st.entries(listener)))
	}
	var reasons []string
	if state.GetNack() != "" {
		reasons = append(reasons, state.GetNack())
	}
	add := func(why *rejection) {
		if why != nil && len(reasons) < namesShown && !slices.Contains(reasons, why.text) {
			reasons = append(reasons, why.text)
		}
	}
	for _, p := range st.lacks(nil) {
		add(p.why)
	}
	for _, r := range slices.SortedFunc(maps.Values(sub.rejected), func(a, b rejectedEntry) int { return strings.Compare(a.text, b.text) }) {
		add(r.rejection)
	}
	state.Nack = strings.Join(reasons, "; ")
}
