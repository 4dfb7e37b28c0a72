package xds

import (
	"strconv"
	"time"

	"supercluster/xds/resources"
)

// entrySet is a set of entries in the order in which they were first added, one for each name. It is a slice with
// duplicates, since it nearly always holds one or two entries. Duplicates are removed when it has doubled, so its
// size stays within twice the number of names.
type entrySet struct {
	list      []*entry
	compactAt int
}

const minCompact = 32

func (m *entrySet) add(e *entry) {
	m.list = append(m.list, e)
	if len(m.list) >= max(m.compactAt, minCompact) {
		m.list = distinct(m.list)
		m.compactAt = 2 * len(m.list)
	}
}

// expect makes room in an empty set for n entries that are about to be added.
func (m *entrySet) expect(n int) {
	if m.empty() && n > 1 {
		m.list, m.compactAt = make([]*entry, 0, n), n+1
	}
}

func (m *entrySet) clear() { *m = entrySet{} }

func (m *entrySet) empty() bool { return len(m.list) == 0 }

// distinct removes all but the last entry of each name, in place. A service that was deleted and created again has
// several. The caller holds the lock of the cache.
func distinct(list []*entry) []*entry {
	if len(list) < 2 || differentIDs(list) {
		return list
	}
	places := make(map[string]int, len(list))
	kept := list[:0]
	for _, e := range list {
		if at, again := places[e.name]; again {
			kept[at] = e
			continue
		}
		places[e.name] = len(kept)
		kept = append(kept, e)
	}
	clear(list[len(kept):])
	return kept
}

// differentIDs reports whether the entries are different ones of the same table, which implies different names. That
// is the usual case, and much cheaper to check.
func differentIDs(list []*entry) bool {
	var seen idSet
	for _, e := range list {
		if e.table == nil || e.table != list[0].table || !seen.add(e.id) {
			return false
		}
	}
	return true
}

// subscription is the state of one resource type on one stream: what the client subscribed to, what has to be sent,
// and what it acknowledged or rejected.
type subscription struct {
	owner *subscriber
	typ   resources.Type

	// What the client subscribed to.
	requested bool
	wildcard  bool   // subscribed to the whole wildcardSet
	legacy    bool   // the wildcard is implicit, since the first request named nothing; in state of the world it ends with the first name
	named     idSet  // entry ids; guarded by the lock of the cache
	id        uint32 // in table.subscribers; 0 while named is empty
	digest    uint64 // hash of the names of the last accepted request (state of the world)

	// What has to be sent. The publisher changes dirty and gone too, under the lock of the cache.
	dirty      entrySet
	dirtySeq   uint64
	gone       entrySet
	goneSeq    uint64
	lingerSeq  uint64    // goneSeq that lingerEnd is for
	lingerEnd  time.Time // when what is gone may be removed
	forced     entrySet  // to be sent even if the client has them
	sendAll    bool      // the whole wildcardSet has to be sent
	mustAnswer bool      // a response is required even if it is empty

	// What was sent, and how the client answered.
	nonce        uint64
	movedNonce   uint64 // of the last response from the tables of another variant
	pending      bool
	pendingBytes int
	sentEntries  []sentEntry // entries of the response in flight
	sentAt       time.Time
	sentSeq      uint64   // all marks up to this publication were sent
	ackedSeq     uint64   // all marks up to this publication were acknowledged
	nacked       bool     // the last response was rejected
	retries      int      // rejections in a row
	resumed      bool     // the client has resources of an earlier stream but did not list them
	sentRemoved  []string // names that the response in flight removes, for virtual hosts
	limit        int      // most resources in the next response, for virtual hosts; 0 if there is no limit
	// have are the resources that the client acknowledged, in any version, if they are tracked. rejected are the resources that it rejected and has not
	// accepted since. The publisher changes both too, under the lock of the cache.
	have       idSet
	rejected   map[*entry]rejectedEntry
	rejections []*rejection // newest last

	sentHash, ackedHash uint64
	ackedAt             time.Time
	nacks               uint64
}

// upserts reports whether there is anything to send apart from removals.
func (sub *subscription) upserts() bool {
	return sub.mustAnswer || sub.sendAll || !sub.forced.empty() || !sub.dirty.empty()
}

// answered reports whether the client was sent a response, or needed none because it had everything from an earlier stream.
func (sub *subscription) answered() bool { return sub.nonce > 0 || !sub.ackedAt.IsZero() }

func (sub *subscription) nonceText() string { return strconv.FormatUint(sub.nonce, 10) }

// current reports whether a nonce is that of the last response.
func (sub *subscription) current(nonce string) bool { return sub.nonce > 0 && nonce == sub.nonceText() }

// covered reports whether the client has acknowledged all marks up to seq. That is always true for a type that it
// never subscribed to.
func (sub *subscription) covered(seq uint64) bool {
	switch {
	case !sub.requested || sub.ackedSeq >= seq:
		return true
	case sub.nacked || sub.pending:
		return false
	default:
		return !sub.upserts()
	}
}

// names reports whether the client subscribed to an entry by its name.
func (sub *subscription) names(e *entry) bool { return sub.named.has(e.id) }

// eachNamed calls visit with the entries that the client subscribed to by name. visit may unsubscribe from them.
func (sub *subscription) eachNamed(visit func(e *entry)) {
	table := &sub.owner.tenant.tables[sub.typ]
	for id := range sub.named.all() {
		visit(table.byID.at(id))
	}
}

// subscribe adds an entry. It returns false if it was subscribed already.
func (sub *subscription) subscribe(e *entry) bool {
	if !sub.named.add(e.id) {
		return false
	}
	if sub.id == 0 {
		sub.id = e.table.subscribers.add(sub)
	}
	e.subs.add(sub.id)
	return true
}

// unsubscribe removes an entry. It returns false if it was not subscribed.
func (sub *subscription) unsubscribe(e *entry) bool {
	if !sub.named.remove(e.id) {
		return false
	}
	e.subs.remove(sub.id)
	if sub.named.len() == 0 {
		e.table.subscribers.remove(sub.id)
		sub.id = 0
	}
	return true
}

// available reports whether there is a resource to send for an entry, and the client may see it.
func (sub *subscription) available(e *entry) bool {
	return (e.exists || e.retained && sub.names(e)) && (sub.typ != resources.Secret || sub.owner.sees(e)) && !sub.hidden(e)
}

// wants reports whether the client subscribes to an entry, by name or wildcard.
func (sub *subscription) wants(e *entry) bool {
	return sub.names(e) && !sub.hidden(e) || sub.wildcard && sub.owner.covers(sub.typ, e)
}

// force sends an entry even if the client has it.
func (sub *subscription) force(e *entry) {
	sub.forced.add(e)
	sub.dirtySeq = sub.owner.cache.seq
}

func (sub *subscription) joinWildcard() {
	sub.wildcard, sub.sendAll, sub.mustAnswer = true, true, true
	sub.dirtySeq = sub.owner.cache.seq
	sub.owner.follow(sub)
}

func (sub *subscription) leaveWildcard() {
	sub.wildcard, sub.legacy, sub.sendAll = false, false, false
	sub.owner.unfollow(sub)
	var have idSet
	sub.eachNamed(func(e *entry) {
		if sub.has(e) {
			have.add(e.id)
		}
	})
	sub.have = have
}
