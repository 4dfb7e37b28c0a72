package record

import "encoding/binary"

// Counters are the counters of a namespace, or of a whole tenant (namespace 0). The row exists as long as the
// namespace.
type Counters struct {
	Keys    uint64 // live records
	Bytes   uint64 // rows of live records
	History uint64 // rows of older versions and of tombstones
	// MaxKeys and MaxBytes are part of the row's format. No operation sets them, and they have no effect.
	MaxKeys  uint64
	MaxBytes uint64
	// Quota holds the limits of a tenant. Usage is stored only while one of them is set.
	Quota Quota
	Usage Usage
	// Hold is the epoch of a held namespace. For the system, it has bit ID mod 64 set for each held namespace.
	Hold uint64
}

// HasQuota reports whether any limit is set.
func (n *Counters) HasQuota() bool { return n.Quota != Quota{} }

// quotaCountersFormat is the format of the counters row of a tenant with a quota.
const quotaCountersFormat = 2

// heldCountersFormat is the format of a counters row with a hold. Such a row has no quota.
const heldCountersFormat = 3

// AppendCountersKey appends the key of a counters row.
func AppendCountersKey(dst []byte, tenant, namespace uint32) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, SpaceCounters), tenant)
	return binary.BigEndian.AppendUint32(dst, namespace)
}

// DecodeCountersKey reads the key of a counters row.
func DecodeCountersKey(b []byte) (tenant, namespace uint32, err error) {
	if len(b) != 9 || b[0] != SpaceCounters {
		return 0, 0, errCorrupt("not a counters key")
	}
	return binary.BigEndian.Uint32(b[1:]), binary.BigEndian.Uint32(b[5:]), nil
}

// AppendCounters appends the value of a counters row.
func AppendCounters(dst []byte, n *Counters) []byte {
	if n.Hold != 0 {
		return appendNumbers(append(dst, heldCountersFormat), []uint64{n.Keys, n.Bytes, n.History, n.Hold})
	}
	if n.HasQuota() {
		dst = appendNumbers(append(dst, quotaCountersFormat), []uint64{n.Keys, n.Bytes, n.History})
		return appendNumbers(appendNumbers(dst, n.Quota[:]), n.Usage[:])
	}
	dst = binary.AppendUvarint(append(dst, rowFormat), n.Keys)
	dst = binary.AppendUvarint(dst, n.Bytes)
	dst = binary.AppendUvarint(dst, n.History)
	dst = binary.AppendUvarint(dst, n.MaxKeys)
	return binary.AppendUvarint(dst, n.MaxBytes)
}

// DecodeCounters reads the value of a counters row.
func DecodeCounters(b []byte) (n Counters, err error) {
	if len(b) > 0 && b[0] == heldCountersFormat {
		c := cursor{b: b[1:]}
		n = Counters{Keys: c.uint64(), Bytes: c.uint64(), History: c.uint64(), Hold: c.uint64()}
		if n.Hold == 0 {
			c.fail()
		}
		return n, c.endOf("counters", len(b))
	}
	if len(b) > 0 && b[0] == quotaCountersFormat {
		c := cursor{b: b[1:]}
		n = Counters{Keys: c.uint64(), Bytes: c.uint64(), History: c.uint64()}
		c.numbers(n.Quota[:])
		if c.numbers(n.Usage[:]); !n.HasQuota() {
			c.fail()
		}
		return n, c.endOf("counters", len(b))
	}
	c, err := rowCursor(b, "counters")
	if err != nil {
		return Counters{}, err
	}
	n = Counters{Keys: c.uint64(), Bytes: c.uint64(), History: c.uint64(), MaxKeys: c.uint64(), MaxBytes: c.uint64()}
	return n, c.endOf("counters", len(b))
}

// Group is a group of operations in a proposer's dedupe window.
type Group struct {
	Sequence uint64
	// Before are the revisions before the group. With the outcomes they determine the revision of each operation.
	Before   Positions
	Outcomes []byte // one byte for each operation, from Outcome; points into the row
}

// Flags in an outcome byte, beside the status.
const (
	outcomeMoved     = 1 << 7
	outcomeSucceeded = 1 << 6
	outcomeStatus    = 1<<6 - 1
)

// Outcome encodes in one byte the status of an operation, whether it increased the revision, and whether a
// transaction's comparisons succeeded.
func Outcome(s Status, moved, succeeded bool) byte {
	return byte(s) | flag(moved, outcomeMoved) | flag(succeeded, outcomeSucceeded)
}

// SplitOutcome decodes an outcome.
func SplitOutcome(o byte) (s Status, moved, succeeded bool) {
	return Status(o & outcomeStatus), o&outcomeMoved != 0, o&outcomeSucceeded != 0
}

// AppendWindowKey appends the key of a group in a proposer's window. The window has WindowSize slots, so a group
// replaces the one WindowSize before it.
func AppendWindowKey(dst []byte, replica, sequence uint64) []byte {
	dst = AppendWindowPrefix(dst, replica)
	return binary.BigEndian.AppendUint16(dst, uint16(sequence%WindowSize))
}

// AppendWindowPrefix appends the prefix of the keys of a proposer's window.
func AppendWindowPrefix(dst []byte, replica uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, SpaceWindows), replica)
}

// AppendGroup appends the value of a window slot.
func AppendGroup(dst []byte, g *Group) []byte {
	dst = binary.AppendUvarint(append(dst, rowFormat), g.Sequence)
	dst = binary.AppendUvarint(dst, g.Before.System)
	dst = binary.AppendUvarint(dst, g.Before.Data)
	return appendBytes(dst, g.Outcomes)
}

// DecodeGroup reads the value of a window slot.
func DecodeGroup(b []byte) (g Group, err error) {
	c, err := rowCursor(b, "window")
	if err != nil {
		return Group{}, err
	}
	g = Group{Sequence: c.uint64(), Before: Positions{System: c.uint64(), Data: c.uint64()}, Outcomes: c.bytes()}
	return g, c.endOf("window", len(b))
}

// Row numbers in SpaceRequests, after the tenant.
const (
	requestHead    = 0
	requestByID    = 1
	requestByOrder = 2
)

// Request is the stored outcome of a request id.
type Request struct {
	Order    uint64
	Revision uint64 // revision in the client's answer
	Outcome  byte
	Hash     RequestHash
}

// hashedRequestFormat is the format of the row of a request ID with a hash.
const hashedRequestFormat = 2

// RequestHead is the state of a tenant's table of request ids.
type RequestHead struct {
	Next  uint64 // order of the next id
	Count uint64
	// Horizon is a data revision that no client had seen when it first sent an id that was removed. A request that
	// was first sent before it is refused.
	Horizon uint64
}

// RequestAge is one request id in the order of arrival.
type RequestAge struct {
	Time int64  // state clock at arrival
	Data uint64 // one more than the newest data revision before it ran
	ID   string
}

// AppendRequestPrefix appends the prefix of the keys of a tenant's request ids.
func AppendRequestPrefix(dst []byte, tenant uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, SpaceRequests), tenant)
}

// AppendRequestHeadKey appends the key of a RequestHead.
func AppendRequestHeadKey(dst []byte, tenant uint32) []byte {
	return append(AppendRequestPrefix(dst, tenant), requestHead)
}

// AppendRequestKey appends the key of a request id.
func AppendRequestKey(dst []byte, tenant uint32, id string) []byte {
	return append(append(AppendRequestPrefix(dst, tenant), requestByID), id...)
}

// AppendRequestAgeKey appends the key of a RequestAge.
func AppendRequestAgeKey(dst []byte, tenant uint32, order uint64) []byte {
	return binary.BigEndian.AppendUint64(append(AppendRequestPrefix(dst, tenant), requestByOrder), order)
}

// AppendRequest appends the value of a request id.
func AppendRequest(dst []byte, r *Request) []byte {
	if r.Hash.Known() {
		dst = appendRequestHash(append(dst, hashedRequestFormat), r.Hash)
	} else {
		dst = append(dst, rowFormat)
	}
	return append(binary.AppendUvarint(binary.AppendUvarint(dst, r.Order), r.Revision), r.Outcome)
}

// DecodeRequest reads the value of a request id.
func DecodeRequest(b []byte) (r Request, err error) {
	if len(b) > 0 && b[0] == hashedRequestFormat {
		c := cursor{b: b[1:]}
		r = Request{Hash: c.requestHash(), Order: c.uint64(), Revision: c.uint64(), Outcome: c.uint8()}
		return r, c.endOf("request id", len(b))
	}
	c, err := rowCursor(b, "request id")
	if err != nil {
		return Request{}, err
	}
	r = Request{Order: c.uint64(), Revision: c.uint64(), Outcome: c.uint8()}
	return r, c.endOf("request id", len(b))
}

// AppendRequestHead appends the value of a RequestHead.
func AppendRequestHead(dst []byte, h *RequestHead) []byte {
	dst = binary.AppendUvarint(append(dst, rowFormat), h.Next)
	return binary.AppendUvarint(binary.AppendUvarint(dst, h.Count), h.Horizon)
}

// DecodeRequestHead reads the value of a RequestHead.
func DecodeRequestHead(b []byte) (h RequestHead, err error) {
	c, err := rowCursor(b, "request head")
	if err != nil {
		return RequestHead{}, err
	}
	h = RequestHead{Next: c.uint64(), Count: c.uint64(), Horizon: c.uint64()}
	return h, c.endOf("request head", len(b))
}

// AppendRequestAge appends the value of a RequestAge.
func AppendRequestAge(dst []byte, a *RequestAge) []byte {
	dst = binary.AppendVarint(append(dst, rowFormat), a.Time)
	return appendString(binary.AppendUvarint(dst, a.Data), a.ID)
}

// DecodeRequestAge reads the value of a RequestAge.
func DecodeRequestAge(b []byte) (a RequestAge, err error) {
	c, err := rowCursor(b, "request age")
	if err != nil {
		return RequestAge{}, err
	}
	a = RequestAge{Time: c.int64(), Data: c.uint64(), ID: c.string()}
	return a, c.endOf("request age", len(b))
}

// AppendAlarmKey appends the key of an alarm that a replica raised. The value is Mark.
func AppendAlarmKey(dst []byte, kind AlarmKind, replica uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, SpaceAlarms, byte(kind)), replica)
}

// DecodeAlarmKey reads the key of an alarm.
func DecodeAlarmKey(b []byte) (kind AlarmKind, replica uint64, err error) {
	if len(b) != 10 || b[0] != SpaceAlarms {
		return 0, 0, errCorrupt("not an alarm key")
	}
	return AlarmKind(b[1]), binary.BigEndian.Uint64(b[2:]), nil
}

// AppendDeletedKey appends the key of the row for a deleted record with a history, ordered by the tenant whose quota it
// counts for, then by age. The value is Mark.
func AppendDeletedKey(dst []byte, tombstone uint64, k Key) []byte {
	dst = binary.BigEndian.AppendUint64(AppendDeletedPrefix(dst, k.Charged()), tombstone)
	return AppendKey(dst, k)
}

// AppendDeletedPrefix appends the prefix of the keys of a tenant's deleted records. Those of shard 0 belong to tenant 0.
func AppendDeletedPrefix(dst []byte, tenant uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, SpaceDeleted), tenant)
}

// DecodeDeletedKey reads the key of a deleted record.
func DecodeDeletedKey(b []byte) (tombstone uint64, k Key, err error) {
	if len(b) < 13 || b[0] != SpaceDeleted {
		return 0, Key{}, errCorrupt("not a deleted-record key")
	}
	k, rest, err := DecodeKey(b[13:])
	if err == nil && len(rest) > 0 {
		err = errCorrupt("the key of a deleted record is too long")
	}
	return binary.BigEndian.Uint64(b[5:]), k, err
}
