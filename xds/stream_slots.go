package xds

import (
	"slices"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/xds/resources"
)

// A listener that ends TLS names resources.Slots secrets, whatever its certificates are, so that
// their changes drain no connection. Slot n gets the listener's certificate n. Envoy ignores the
// removal of a secret, so a slot that once had a certificate and needs none gets a copy of another.
//
// Envoy keeps a certificate that it rejected, and then rejects all others of the listener too. So
// certificates are offered one at a time, and a rejected one is overwritten at once.

// slotContent identifies what a proxy has in a slot. The zero value is an empty slot.
type slotContent struct{ holds, version uint64 }

// spoiled is the content of a slot after a rejection.
var spoiled = slotContent{version: 1}

type slot struct {
	slotContent
	subscribed, answered bool
	stale                bool // its files have to be read again
}

// certificate is a version of a secret. Without res it cannot be offered.
type certificate struct {
	name string
	res  *encoded
	slotContent
}

func certificateOf(name string, res *encoded) certificate {
	c := certificate{name: name, res: res, slotContent: slotContent{holds: resources.SecretMark(name)}}
	if res != nil {
		c.version = res.version
	}
	return c
}

// offer is a certificate for a slot.
type offer struct {
	slot int
	certificate
}

// rejectedCertificate is a version of a certificate that a proxy rejected.
type rejectedCertificate struct {
	*rejection
	version uint64
	retry   bool // it is due to be offered again
}

// slotSet is the slots of one listener in one proxy. The lock of the session guards it.
type slotSet struct {
	listener string
	slots    [resources.Slots]slot
	rejected map[string]rejectedCertificate
	// repairs are offered before all else, until the proxy accepts one.
	repairs []offer
	// repairedAt and repaired are the time and the certificates of the last repair. Rejected ones are
	// offered again after a repair, which these keep from becoming a loop.
	repairedAt time.Time
	repaired   []slotContent
}

// wanted returns the version of each certificate that the proxy should have: the newest, or the
// last good one if it rejects the newest.
func (set *slotSet) wanted(entries []*entry) []certificate {
	all := make([]certificate, len(entries))
	for n, e := range entries {
		var res *encoded
		switch r, rejected := set.rejected[e.name]; {
		case !e.exists || set.withholds(n, e):
		case !rejected || r.retry || r.version != e.res.version:
			res = e.res
		case !resources.HasFiles(e.name) && e.good.Load() != nil && e.good.Load().version != r.version:
			res = e.good.Load()
		}
		all[n] = certificateOf(e.name, res)
	}
	return all
}

// withholds reports whether a certificate has expired and its slot has another version of it. After a
// restore, that version is newer and may still be valid.
func (set *slotSet) withholds(n int, e *entry) bool {
	has := set.slots[n]
	return e.res.expires != 0 && e.res.expires <= time.Now().Unix() && has.holds == resources.SecretMark(e.name) && has.version != e.res.version
}

// filler returns a certificate for slots without one of their own, if possible one that is loaded.
func (set *slotSet) filler(wanted []certificate) (c certificate) {
	for _, w := range wanted {
		if r := set.rejected[w.name]; w.res == nil || r.version == w.version {
			continue
		}
		if slices.ContainsFunc(set.slots[:], func(s slot) bool { return s.slotContent == w.slotContent }) {
			return w
		}
		if c.res == nil {
			c = w
		}
	}
	return c
}

// due returns all that the proxy has to be offered.
func (set *slotSet) due(wanted []certificate) (all []offer) {
	filler, current := set.filler(wanted), map[slotContent]bool{{}: true}
	for _, w := range wanted {
		current[w.slotContent] = current[w.slotContent] || w.res != nil
	}
	for n, has := range set.slots[:] {
		var own certificate
		if n < len(wanted) {
			own = wanted[n]
		}
		switch r := set.rejected[own.name]; {
		case !has.subscribed:
		case own.res != nil:
			if has.slotContent != own.slotContent || has.stale || r.retry {
				all = append(all, offer{n, own})
			}
		case own.name != "" && has.holds == own.holds: // deleted, withheld, or its renewal is rejected: it stays
		case !current[has.slotContent] && filler.res != nil:
			all = append(all, offer{n, filler})
		}
	}
	return all
}

// next returns the next offer; false if there is none. Spoiled slots come first. A certificate that
// moves is overwritten only after it is in another slot, so that no handshake misses it.
func (set *slotSet) next(wanted []certificate) (offer, bool) {
	if len(set.repairs) > 0 {
		return set.repairs[0], true
	}
	due := set.due(wanted)
	if len(due) == 0 {
		return offer{}, false
	}
	if at := slices.IndexFunc(due, func(o offer) bool { return set.slots[o.slot].slotContent == spoiled }); at >= 0 {
		return due[at], true
	}
	copies := map[uint64]int{}
	for _, has := range set.slots[:] {
		copies[has.holds]++
	}
	var moving certificate
	for _, o := range due {
		has := set.slots[o.slot].holds
		at := slices.IndexFunc(wanted, func(w certificate) bool { return w.holds == has && w.res != nil })
		if at < 0 || has == o.holds || copies[has] > 1 {
			return o, true
		}
		moving = wanted[at]
	}
	if spare := len(wanted); spare < len(set.slots) && set.slots[spare].subscribed && set.slots[spare].holds != moving.holds {
		return offer{spare, moving}, true
	}
	return due[0], true
}

// accept notes that the proxy has loaded an offer.
func (set *slotSet) accept(o offer, entries []*entry, now time.Time, retry time.Duration) {
	set.slots[o.slot].slotContent, set.slots[o.slot].stale = o.slotContent, false
	if set.rejected[o.name].version == o.version {
		delete(set.rejected, o.name)
	}
	if len(set.repairs) == 0 {
		return
	}
	var all []slotContent
	for _, e := range entries {
		all = append(all, certificateOf(e.name, e.res).slotContent)
	}
	if set.repairs = nil; now.Sub(set.repairedAt) >= retry || !slices.Equal(all, set.repaired) {
		set.repairedAt, set.repaired = now, all
		clear(set.rejected) // some were rejected for the fault of another
	}
}

// reject notes that the proxy rejects an offer.
func (set *slotSet) reject(o offer, why *rejection, entries []*entry) {
	has := &set.slots[o.slot]
	again := has.slotContent == spoiled && set.rejected[o.name].version != o.version // it was meant to repair the slot
	has.stale = false
	if len(set.repairs) > 0 {
		has.slotContent, set.repairs = spoiled, set.repairs[1:]
		return
	}
	set.rejected[o.name] = rejectedCertificate{rejection: why, version: o.version}
	if has.slotContent == o.slotContent && resources.HasFiles(o.name) {
		return // the proxy serves what the files had before
	}
	has.slotContent = spoiled
	if again || set.filler(set.wanted(entries)).res == nil {
		set.planRepairs(o, entries)
	}
}

// maxRepairFillers bounds the certificates with which repairs are tried.
const maxRepairFillers = 4

// planRepairs handles a rejection that another slot may have caused: Envoy watches files itself, and
// does not report when one goes bad. Each slot with files is overwritten in turn.
func (set *slotSet) planRepairs(rejected offer, entries []*entry) {
	fillers, records := []certificate{rejected.certificate}, map[uint64]bool{}
	for _, e := range slices.Backward(entries) {
		records[resources.SecretMark(e.name)] = !resources.HasFiles(e.name)
		if e.exists && e.name != rejected.name && len(fillers) < maxRepairFillers {
			fillers = append(fillers, certificateOf(e.name, e.res))
		}
	}
	for _, c := range fillers {
		for n, has := range set.slots[:] {
			if o := (offer{n, c}); has.slotContent != (slotContent{}) && !records[has.holds] && o != rejected {
				set.repairs = append(set.repairs, o)
			}
		}
	}
}

// expire makes rejected certificates due that have waited for retry. It returns when the next one will
// have; zero if there is none.
func (set *slotSet) expire(now time.Time, retry time.Duration) (next time.Time, due bool) {
	for name, r := range set.rejected {
		switch at := r.at.Add(retry); {
		case r.retry:
		case now.Before(at):
			next = lifecycle.Earliest(next, at)
		default:
			r.retry, due = true, true
			set.rejected[name] = r
		}
	}
	return next, due
}
