package xds

import (
	"slices"
	"time"

	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// acceptance processes the acknowledgements and rejections of one client. It knows where the client has another form
// of a resource than the published one. The lock of the session guards it, and callers hold the read lock of the cache.
type acceptance struct {
	enforced enforcement
	// omitted are the clusters left out of the virtual hosts that the client has.
	omitted map[*entry][]string
	// judgements are the consequences for other clients, which session.judge applies under the write lock of the cache.
	judgements []judgement
}

// accept processes the acknowledgement of the response in flight. It returns the clusters that are new to the client.
func (a *acceptance) accept(sub *subscription, now time.Time) (fresh []*entry) {
	sub.pending, sub.nacked, sub.resumed, sub.retries = false, false, false, 0
	sub.ackedSeq = max(sub.ackedSeq, sub.sentSeq)
	sub.ackedHash = sub.sentHash
	sub.ackedAt = now
	for _, e := range sub.sentEntries {
		if sub.nonce != sub.movedNonce { // else a candidate could become the version that other clients are held back to
			a.took(sub, e)
		}
	}
	fresh = a.markAccepted(sub, sub.sentEntries)
	sub.sentEntries, sub.sentRemoved = nil, nil
	if sub.limit *= 2; !sub.upserts() {
		sub.limit = 0
	}
	return fresh
}

// markAccepted records that the client has entries as they were sent. It returns the clusters that are new to it.
func (a *acceptance) markAccepted(sub *subscription, entries []sentEntry) (fresh []*entry) {
	for _, sent := range entries {
		e := sent.entry
		if sub.typ == resources.Route && sub.owner.inside && !sidecar.IsInbound(e.name) {
			a.enforced.acceptInside()
		} else if sub.typ == resources.Listener || sub.typ == resources.VirtualHost {
			a.enforced.accept(resourceKey{sub.typ, e.name})
		}
		if r, ok := sub.rejected[e]; ok && (e.held == nil || r.version != e.res.version) {
			delete(sub.rejected, e) // else it rejects the newest, and has the one before
		}
		if sub.tracked() && !sub.has(e) && e.exists && sub.wants(e) {
			sub.have.add(e.id)
			if sub.typ == resources.Cluster {
				fresh = append(fresh, e)
			}
		}
	}
	return fresh
}

// resendCompleted sends virtual hosts again that were sent without a cluster that the client has by now.
func (a *acceptance) resendCompleted(s *subscriber, clusters []*entry) {
	if len(clusters) == 0 {
		return
	}
	hosts := &s.subscriptions[resources.VirtualHost]
	for e, without := range a.omitted {
		if slices.ContainsFunc(clusters, func(c *entry) bool { return slices.Contains(without, c.name) }) {
			hosts.force(e)
		}
	}
}

// reject processes a rejection and returns the rejected entries. Clients name the resources that they reject, and
// some also drop the others of that response, which are therefore sent again. If the message names none, all of them
// count as rejected, and each is sent again only when it changes.
func (a *acceptance) reject(sub *subscription, text string, now time.Time) []sentEntry {
	sub.pending, sub.nacked = false, true
	if sub.typ == resources.VirtualHost || sub.typ == resources.Secret {
		return a.rejectHosts(sub, text, now)
	}
	bad, rest := splitNamed(text, sub.sentEntries)
	sub.sentEntries = nil
	if len(bad) == 0 && sub.typ == resources.Route { // Envoy does not name it, and only those with intentions vary
		bad, rest = splitBy(rest, func(e sentEntry) bool { return sidecar.IsInbound(e.name) })
	}
	if sub.retries++; len(bad) == 0 || sub.retries > maxRetries {
		bad, rest = append(bad, rest...), nil
	}
	a.markRejected(sub, bad, sub.record(text, now))
	full := !sub.owner.delta && (sub.typ == resources.Cluster || sub.typ == resources.Listener)
	if full && slices.ContainsFunc(bad, func(e sentEntry) bool { return !sub.leavesOut(e.entry) }) {
		// Every full response would contain the rejected resource again. Clients that name it accept the others.
		a.resendCompleted(sub.owner, a.markAccepted(sub, rest))
		return bad
	}
	for _, e := range rest {
		if sub.wants(e.entry) {
			sub.force(e.entry)
		}
	}
	return bad
}

// maxHostRetries bounds how many responses with virtual hosts are rejected in a row before the rest counts as rejected. To
// find the one bad host among a million takes 20.
const maxHostRetries = 32

// rejectHosts processes a rejection of virtual hosts or secrets. Envoy then takes none of a response, and its message does
// not name the bad one. So they are sent again in smaller responses until a single one is rejected. Other clients get that
// one last.
func (a *acceptance) rejectHosts(sub *subscription, text string, now time.Time) []sentEntry {
	sent, removed := sub.sentEntries, sub.sentRemoved
	sub.sentEntries, sub.sentRemoved = nil, nil
	if len(sent) > 0 {
		for _, name := range removed {
			sub.gone.add(&entry{name: name})
			sub.goneSeq = sub.owner.cache.seq
		}
	}
	if sub.typ == resources.Secret && len(sent) == 1 {
		text = secretText(sent[0].name) + ": " + text
	}
	known := sub.stillMissing(sent, text)
	why := sub.record(text, now)
	switch sub.retries++; {
	case sub.retries > maxHostRetries:
		for _, e := range distinct(sub.forced.list) {
			if !slices.ContainsFunc(sent, func(s sentEntry) bool { return s.entry == e }) {
				sent = append(sent, sentEntry{e, e.served()})
			}
		}
		sub.forced.clear()
	case len(sent) > 1:
		sub.limit = len(sent) / 2
		for _, e := range sent {
			sub.force(e.entry)
		}
		return nil
	}
	a.markRejected(sub, sent, why)
	if sub.limit = 1; !sub.upserts() {
		sub.limit = 0
	}
	if known {
		return nil // the log has it already
	}
	return sent
}

// markRejected records the entries that a rejection is about.
func (a *acceptance) markRejected(sub *subscription, bad []sentEntry, r *rejection) {
	changed := make(map[*entry]bool, len(sub.dirty.list))
	for _, e := range sub.dirty.list {
		changed[e] = true
	}
	for _, sent := range bad {
		e := sent.entry
		if e.id == 0 {
			continue // the entry was removed
		}
		if sub.rejected == nil {
			sub.rejected = map[*entry]rejectedEntry{}
		}
		sub.rejected[e] = rejectedEntry{rejection: r, version: sent.version.version, changed: changed[e]}
		a.refuse(sub, sent, r)
		a.enforced.failClosed(sub, sent, r)
	}
}

// openRejection returns the newest rejection of something that the client has not accepted since, or nil.
func (a *acceptance) openRejection(sub *subscription) (newest *rejection) {
	for _, r := range sub.rejected {
		if newest == nil || r.number > newest.number {
			newest = r.rejection
		}
	}
	if newest == nil && sub.nacked {
		return sub.rejections[len(sub.rejections)-1]
	}
	if t := sub.typ; newest == nil {
		if t == resources.Route && sub.owner.inside {
			t = resources.VirtualHost
		}
		a.enforced.eachFallback(sub.owner.tenant, t, func(_ *entry, f *fallback) { newest = f.why })
	}
	return newest
}
