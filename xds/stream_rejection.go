package xds

import (
	"slices"
	"strings"
	"time"
	"unicode"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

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
	return ok && r.version == e.served().version && !r.changed
}

// tracked reports whether have is kept. Of gRPC clients, of which there may be thousands, it says only which clusters they have.
func (sub *subscription) tracked() bool {
	return sub.typ == resources.Cluster || sub.owner.client.role != ir.RoleGRPC && sub.typ != resources.Endpoint && sub.typ != resources.Route
}

// forgetAcked records that the client does not have an entry any more, or will not.
func (sub *subscription) forgetAcked(e *entry) {
	sub.have.remove(e.id)
	delete(sub.rejected, e)
}

// holdBack leaves to the next response what should not be in this one: what exceeds the limit after a rejection, and hosts
// that any client rejected, which then are alone. What is removed goes first, then what the client has in another version: a
// domain that a new host takes may have been theirs.
func (sub *subscription) holdBack(c *content) {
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
		sub.force(e)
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

// leavesOut reports whether a full response omits an entry: an Envoy rejected it and has no earlier version, so its
// absence removes nothing.
func (sub *subscription) leavesOut(e *entry) bool {
	return sub.owner.client.role != ir.RoleGRPC && sub.typ == resources.Cluster && sub.rejects(e) && !sub.has(e)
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
