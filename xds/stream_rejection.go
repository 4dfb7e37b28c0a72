package xds

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// bits is a set of entry ids. A bitmap saves memory, since thousands of streams have thousands of names.
type bits []uint64

func (b bits) has(id uint32) bool { return int(id/64) < len(b) && b[id/64]&(1<<(id%64)) != 0 }

func (b *bits) set(id uint32) {
	for int(id/64) >= len(*b) {
		*b = append(*b, 0)
	}
	(*b)[id/64] |= 1 << (id % 64)
}

func (b bits) clear(id uint32) {
	if int(id/64) < len(b) {
		b[id/64] &^= 1 << (id % 64)
	}
}

// rejection is a client's answer that it rejects a response.
type rejection struct {
	number uint64 // sequence number among the rejections of this type
	text   string
	at     time.Time
}

// rejectedEntry is a resource that a client rejected, in this version.
type rejectedEntry struct {
	*rejection
	version uint64
	changed bool // the resource changed since it was sent, so the client rejected an older version
}

const (
	// maxNACKText bounds the stored error message in bytes, keptRejections the messages stored for each type.
	maxNACKText    = 2048
	keptRejections = 8
	lostText       = "the client rejected this resource; the reason was not retained"

	// maxRetries bounds how often in a row the other resources of a rejected response are sent again.
	maxRetries = 8
	// namesWithin bounds the part of an error message that is searched for names, in bytes.
	namesWithin = 8 << 10
)

// has reports whether the client has acknowledged an entry, and no removal was marked since.
func (sub *subscription) has(e *entry) bool { return e.id != 0 && sub.have.has(e.id) }

// rejects reports whether the client rejected the version of an entry that it would get.
func (sub *subscription) rejects(e *entry) bool {
	r, ok := sub.rejected[e]
	return ok && r.version == sub.session.versionOf(e).version && !r.changed
}

// handleAnswer processes the acknowledgement or rejection in a request. One with an old nonce is ignored.
func (s *session) handleAnswer(sub *subscription, nonce string, rejected bool, text string, now time.Time) {
	if !sub.pending || !sub.current(nonce) {
		return
	}
	s.inFlight -= sub.pendingBytes
	if sub.typ == resources.Secret {
		text = withoutKey(text)
	}
	s.cache.mu.RLock() // the publisher changes have and rejected too
	defer s.cache.mu.RUnlock()
	switch {
	case sub.typ == resources.Secret && s.slots.pending != nil:
		s.slots.answer(sub, rejected, text, now)
	case sub.typ == resources.Filter:
		s.filters.answer(sub, rejected, text, now)
	case rejected:
		if bad := s.reject(sub, text, now); len(bad) > 0 {
			s.logRejection(sub, bad)
		}
	default:
		s.stats.acknowledged(now.Sub(sub.sentAt))
		s.acceptMeshSecrets(sub)
		s.resendCompleted(sub.accept(now))
	}
	s.traceAnswer(sub, rejected, text)
	if sub.typ == resources.Secret {
		s.wake() // the handler has the timer of reread
	}
}

// accept processes the acknowledgement of the response in flight. It returns the clusters that are new to the client.
func (sub *subscription) accept(now time.Time) (fresh []*entry) {
	sub.pending, sub.nacked, sub.resumed, sub.retries = false, false, false, 0
	sub.ackedSeq = max(sub.ackedSeq, sub.sentSeq)
	sub.ackedHash = sub.sentHash
	sub.ackedAt = now
	for _, e := range sub.sentEntries {
		if sub.nonce != sub.movedNonce { // else a candidate could become the version that other clients are held back to
			sub.session.took(sub, e)
		}
	}
	fresh = sub.markAccepted(sub.sentEntries)
	sub.sentEntries, sub.sentRemoved = nil, nil
	if sub.limit *= 2; !sub.upserts() {
		sub.limit = 0
	}
	return fresh
}

// tracked reports whether have is kept. Of gRPC clients, of which there may be thousands, it says only which clusters they have.
func (sub *subscription) tracked() bool {
	return sub.typ == resources.Cluster || sub.session.client.role != ir.RoleGRPC && sub.typ != resources.Endpoint && sub.typ != resources.Route
}

// forgetAcked records that the client does not have an entry any more, or will not.
func (sub *subscription) forgetAcked(e *entry) {
	sub.have.clear(e.id)
	delete(sub.rejected, e)
}

// markAccepted records that the client has entries as they were sent. It returns the clusters that are new to it.
func (sub *subscription) markAccepted(entries []sentEntry) (fresh []*entry) {
	for _, sent := range entries {
		e := sent.entry
		if sub.typ == resources.Route && sub.session.inside && !sidecar.IsInbound(e.name) {
			sub.session.enforced.acceptInside()
		} else if sub.typ == resources.Listener || sub.typ == resources.VirtualHost {
			sub.session.enforced.accept(resourceKey{sub.typ, e.name})
		}
		if r, ok := sub.rejected[e]; ok && (e.held == nil || r.version != e.res.version) {
			delete(sub.rejected, e) // else it rejects the newest, and has the one before
		}
		if sub.tracked() && !sub.has(e) && e.exists && sub.wants(e) {
			sub.have.set(e.id)
			if sub.typ == resources.Cluster {
				fresh = append(fresh, e)
			}
		}
	}
	return fresh
}

// reject processes a rejection and returns the rejected entries. Clients name the resources that they reject, and
// some also drop the others of that response, which are therefore sent again. If the message names none, all of them
// count as rejected, and each is sent again only when it changes.
func (s *session) reject(sub *subscription, text string, now time.Time) []sentEntry {
	sub.pending, sub.nacked = false, true
	if sub.typ == resources.VirtualHost || sub.typ == resources.Secret {
		return s.rejectHosts(sub, text, now)
	}
	bad, rest := splitNamed(text, sub.sentEntries)
	sub.sentEntries = nil
	if len(bad) == 0 && sub.typ == resources.Route { // Envoy does not name it, and only those with intentions vary
		bad, rest = splitBy(rest, func(e sentEntry) bool { return sidecar.IsInbound(e.name) })
	}
	if sub.retries++; len(bad) == 0 || sub.retries > maxRetries {
		bad, rest = append(bad, rest...), nil
	}
	s.markRejected(sub, bad, sub.record(text, now))
	full := !s.delta && (sub.typ == resources.Cluster || sub.typ == resources.Listener)
	if full && slices.ContainsFunc(bad, func(e sentEntry) bool { return !s.leavesOut(sub, e.entry) }) {
		// Every full response would contain the rejected resource again. Clients that name it accept the others.
		s.resendCompleted(sub.markAccepted(rest))
		return bad
	}
	for _, e := range rest {
		if sub.wants(e.entry) {
			s.force(sub, e.entry)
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
func (s *session) rejectHosts(sub *subscription, text string, now time.Time) []sentEntry {
	sent, removed := sub.sentEntries, sub.sentRemoved
	sub.sentEntries, sub.sentRemoved = nil, nil
	if len(sent) > 0 {
		for _, name := range removed {
			sub.gone.add(&entry{name: name})
			sub.goneSeq = s.cache.seq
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
				sent = append(sent, sentEntry{e, s.versionOf(e)})
			}
		}
		sub.forced.clear()
	case len(sent) > 1:
		sub.limit = len(sent) / 2
		for _, e := range sent {
			s.force(sub, e.entry)
		}
		return nil
	}
	s.markRejected(sub, sent, why)
	if sub.limit = 1; !sub.upserts() {
		sub.limit = 0
	}
	if known {
		return nil // the log has it already
	}
	return sent
}

// holdBack leaves to the next response what should not be in this one: what exceeds the limit after a rejection, and hosts
// that any client rejected, which then are alone. What is removed goes first, then what the client has in another version: a
// domain that a new host takes may have been theirs.
func (s *session) holdBack(sub *subscription, c *content) {
	alone := func(e *entry) bool { return e.isRefused() && e.held == nil }
	if sub.typ != resources.VirtualHost && sub.typ != resources.Secret || sub.limit == 0 && (len(c.entries) < 2 || !slices.ContainsFunc(c.entries, alone)) {
		return
	}
	rank := func(e *entry) int {
		switch {
		case alone(e):
			return 2
		case sub.has(e):
			return 0
		default:
			return 1
		}
	}
	slices.SortStableFunc(c.entries, func(a, b *entry) int { return rank(a) - rank(b) })
	room := len(c.entries)
	if good := slices.IndexFunc(c.entries, alone); good >= 0 {
		room = max(good, 1)
	}
	if sub.limit > 0 {
		room = min(room, sub.limit)
		if len(c.removed) > 0 {
			room = 0
		}
	}
	for _, e := range c.entries[room:] {
		s.force(sub, e)
	}
	c.entries = slices.Clip(c.entries[:room])
}

// record stores a client's error message.
func (sub *subscription) record(text string, now time.Time) *rejection {
	if text == "" {
		text = "the client gave no reason"
	}
	sub.nacks++
	if len(sub.rejections) == keptRejections {
		sub.rejections[0].text = lostText
		sub.rejections = sub.rejections[1:]
	}
	r := &rejection{number: sub.nacks, text: printable(text, maxNACKText), at: now}
	sub.rejections = append(sub.rejections, r)
	return r
}

// markRejected records the entries that a rejection is about.
func (s *session) markRejected(sub *subscription, bad []sentEntry, r *rejection) {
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
		s.refuse(sub, sent, r)
		s.failClosed(sub, sent, r)
	}
}

// leavesOut reports whether a full response omits an entry: an Envoy rejected it and has no earlier version, so its
// absence removes nothing.
func (s *session) leavesOut(sub *subscription, e *entry) bool {
	return s.client.role != ir.RoleGRPC && sub.typ == resources.Cluster && sub.rejects(e) && !sub.has(e)
}

// splitNamed splits entries into those whose name occurs in a text, and the others.
func splitNamed(text string, entries []sentEntry) (in, out []sentEntry) {
	if len(text) > namesWithin {
		text = text[:namesWithin]
	}
	words := map[string]bool{}
	for _, word := range strings.FieldsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.@:~", r)
	}) {
		words[strings.Trim(word, ":.")] = true
	}
	return splitBy(entries, func(e sentEntry) bool { return words[e.name] })
}

func splitBy(entries []sentEntry, is func(sentEntry) bool) (in, out []sentEntry) {
	for _, e := range entries {
		if is(e) {
			in = append(in, e)
		} else {
			out = append(out, e)
		}
	}
	return in, out
}

// printable makes a client's text safe for logs and terminals: at most limit bytes, with spaces for characters that
// are not printable.
func printable(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit]
	}
	text = strings.ToValidUTF8(text, "") // the cut may split a character, and protobuf refuses invalid UTF-8
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

// openRejection returns the newest rejection of something that the client has not accepted since, or nil.
func (sub *subscription) openRejection() (newest *rejection) {
	for _, r := range sub.rejected {
		if newest == nil || r.number > newest.number {
			newest = r.rejection
		}
	}
	if newest == nil && sub.nacked {
		return sub.rejections[len(sub.rejections)-1]
	}
	if t := sub.typ; newest == nil {
		if t == resources.Route && sub.session.inside {
			t = resources.VirtualHost
		}
		sub.session.eachFallback(t, func(_ *entry, f *fallback) { newest = f.why })
	}
	return newest
}
