// Package revocations keeps the list of revoked tokens that the peers of a region remember for it.
//
// A transaction that revokes tokens also writes a note. The leader moves the notes to the list in the
// region's document, which every peer stores and which healing reads back after a restore.
//
// Invariants:
//
//	I1 an entry reveals neither the secret, the name nor the accessor of its token
//	I2 a published list has at most Limit entries, and logins never displace named tokens
//	I3 MayHaveForgotten is true for every unexpired token that a full list has dropped
//
// The functions keep no state.
package revocations

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/rbac"
)

const (
	// Limit is the number of revocations that peers remember.
	Limit = 4096

	entrySize = 13
	never     = math.MaxUint32
	// keepExpired allows for a restored server whose clock is behind.
	keepExpired = time.Hour
)

// A full list drops the lowest rank first.
const (
	rankLogin uint8 = iota
	rankTenant
	rankRegion
)

type entry struct {
	fingerprint uint64
	expires     uint32 // in Unix seconds
	rank        uint8
}

// List is a set of revoked tokens. The zero value is empty.
type List struct {
	entries []entry // oldest first
	has     map[uint64]bool
	// dropped has the latest expiry among the forgotten entries of each rank. It is encoded as entries without a fingerprint.
	dropped [rankRegion + 1]uint32
	// Forgotten counts the entries that were dropped before their tokens expired.
	Forgotten uint64
}

// fingerprint includes the time of creation, because the Consul API can create a token with the same secret again.
func fingerprint(t *pb.StoredToken) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(slices.Clone(t.GetHash()), uint64(t.GetCreated().AsTime().UnixNano())))
	return binary.BigEndian.Uint64(sum[:])
}

// Has reports whether a token was revoked.
func (l *List) Has(t *pb.StoredToken) bool { return len(l.entries) > 0 && l.has[fingerprint(t)] }

// Lists is Has for the list of a region's setup, which may be nil.
func Lists(setup *pb.RegionSetup, t *pb.StoredToken) bool {
	want := fingerprint(t)
	for b := setup.GetRevokedTokens(); len(b) >= entrySize; b = b[entrySize:] {
		if binary.BigEndian.Uint64(b) == want {
			return true
		}
	}
	return false
}

// HasLocal reports whether a token of another region was revoked in this region only.
func (l *List) HasLocal(t *pb.SharedToken) bool {
	return l.Has(&pb.StoredToken{Hash: []byte(t.GetOrigin() + "/" + t.GetAccessor())})
}

// MayHaveForgotten reports whether a token could be among those that a full list has dropped.
func (l *List) MayHaveForgotten(t *pb.StoredToken) bool {
	e := entryOf(t)
	return e.expires <= l.dropped[e.rank]
}

// ForgottenSince counts the forgotten entries that an earlier version of the list does not account for.
func (l *List) ForgottenSince(earlier *List, now time.Time) uint64 {
	known := earlier.Forgotten
	for _, e := range earlier.entries {
		if !l.has[e.fingerprint] && int64(e.expires) > now.Unix() {
			known++
		}
	}
	return l.Forgotten - min(known, l.Forgotten)
}

// Len returns the number of entries.
func (l *List) Len() int { return len(l.entries) }

// HasNamed reports whether the list has a token that is not a login.
func (l *List) HasNamed() bool {
	return slices.ContainsFunc(l.entries, func(e entry) bool { return e.rank > rankLogin })
}

// Add adds a token.
func (l *List) Add(t *pb.StoredToken) { l.add(entryOf(t)) }

func entryOf(t *pb.StoredToken) entry {
	e := entry{fingerprint(t), never, rankTenant}
	if t.GetExpires() != nil {
		e.expires = uint32(min(max(t.GetExpires().GetSeconds(), 0), never))
	}
	if t.GetLogin() != nil {
		e.rank = rankLogin
	} else if t.GetTenantId() == rbac.RegionID {
		e.rank = rankRegion
	}
	return e
}

func (l *List) add(e entry) {
	if l.has == nil {
		l.has = map[uint64]bool{}
	}
	if !l.has[e.fingerprint] {
		l.entries, l.has[e.fingerprint] = append(l.entries, e), true
	}
}

// Merge adds the list of a region's setup, which may be nil.
func (l *List) Merge(setup *pb.RegionSetup) {
	for b := setup.GetRevokedTokens(); len(b) >= entrySize; b = b[entrySize:] {
		e := entry{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:]), min(b[12], rankRegion)}
		if e.fingerprint == 0 {
			l.dropped[e.rank] = max(l.dropped[e.rank], e.expires)
		} else {
			l.add(e)
		}
	}
	l.Forgotten = max(l.Forgotten, setup.GetForgottenRevocations())
}

// Append adds a list of later revocations.
func (l *List) Append(later *List) {
	for _, e := range later.entries {
		l.add(e)
	}
	for rank, expires := range later.dropped {
		l.dropped[rank] = max(l.dropped[rank], expires)
	}
	l.Forgotten = max(l.Forgotten, later.Forgotten)
}

// Store writes the list to a setup, without the tokens that have expired. Above the limit, it omits those
// of the lowest rank that were revoked first, which a recent backup already lacks.
func (l *List) Store(setup *pb.RegionSetup, now time.Time) {
	kept := slices.DeleteFunc(slices.Clone(l.entries), func(e entry) bool { return int64(e.expires) < now.Add(-keepExpired).Unix() })
	slices.SortStableFunc(kept, func(a, b entry) int { return cmp.Compare(a.rank, b.rank) })
	excess, dropped := max(0, len(kept)-Limit), l.dropped
	for _, e := range kept[:excess] {
		dropped[e.rank] = max(dropped[e.rank], e.expires)
	}
	for rank, expires := range dropped {
		if expires != 0 {
			kept = append(kept, entry{0, expires, uint8(rank)})
		}
	}
	var b []byte
	for _, e := range kept[excess:] {
		b = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, e.fingerprint), e.expires), e.rank)
	}
	setup.RevokedTokens, setup.ForgottenRevocations = b, l.Forgotten+uint64(excess)
}
