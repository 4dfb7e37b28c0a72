package record

import (
	"errors"

	"supercluster/internal/base/fault"
)

// refusals maps each status other than OK to the kind of its fault, and to a text for results without a detail.
var refusals = [...]struct {
	kind fault.Kind
	text string
}{
	StatusInvalid:            {fault.Invalid, "the operation is malformed"},
	StatusTooLarge:           {fault.TooLarge, "the operation exceeds a limit"},
	StatusNotFound:           {fault.NotFound, "a resource that the operation requires does not exist"},
	StatusExists:             {fault.Exists, "the resource already exists"},
	StatusNotEmpty:           {fault.Conflict, "the resource is not empty"},
	StatusCompacted:          {fault.Compacted, "the revision has been compacted"},
	StatusFuture:             {fault.FutureRevision, "the revision does not exist yet"},
	StatusNoSpace:            {fault.Exhausted, "the region is out of disk space; deletes still work"},
	StatusIdempotencyExpired: {fault.IdempotencyExpired, "the retry arrived too late to determine whether the request was applied"},
	StatusStale:              {fault.OutcomeUnknown, "the operation is stale"},
	StatusQuota:              {fault.Exhausted, "a quota is exhausted"},
	StatusDenied:             {fault.Denied, "the record is reserved, or belongs to another region"},
	StatusNotHome:            {fault.NotHome, "another region is the home of the record"},
	StatusFenced:             {fault.Unavailable, "the region is fenced"},
	StatusNoLease:            {fault.NotFound, "the lease does not exist"},
	StatusLocked:             {fault.Conflict, "the key or the lease belongs to a session"},
	StatusHeld:               {fault.Unavailable, "the data of the namespace is moving to another store"},
	StatusSurvives:           {fault.Invalid, "the namespace survives the loss of its region, and does not support the change"},
	StatusReused:             {fault.Conflict, "the request ID was already used for a different request"},
}

// Fault converts the result of an operation to an error; nil for OK.
func (r *Result) Fault(op *Op) error {
	if r.Status == StatusOK {
		return nil
	}
	kind, text := fault.Internal, "the region returned an unknown status"
	if int(r.Status) < len(refusals) {
		kind, text = refusals[r.Status].kind, refusals[r.Status].text
	}
	if r.Status == StatusStale && op.race() {
		kind = fault.Conflict
	}
	if r.Duplicate && r.Detail != "" { // only the status of the first attempt is stored
		text = detailReplacer.Replace(r.Detail) + ": " + text
	} else if r.Detail != "" {
		text = detailReplacer.Replace(r.Detail)
	}
	e := fault.New(kind, "%s", text).WithRevision(r.Revision)
	if r.Status == StatusHeld {
		e.Err = ErrHeld
	}
	if r.Status == StatusReused {
		e.Hint = "nothing was changed; use a new request ID for each write"
		// The result has the format of 0.5.0, in which only the text has the revision of the first request.
		e = e.WithReason(fault.RequestIDReused, fault.Received(e).Details)
	}
	if r.Status == StatusNotHome && r.Home == [16]byte{} && !r.Duplicate {
		e.RetryAfter = MoveRetryNanos
	}
	return e
}

// ErrHeld is the cause of an error that passes once the data of a namespace has moved to another store.
var ErrHeld = errors.New("the namespace is held")

// MoveRetryNanos is the RetryAfter that marks an error of the kind NotHome as the result of a move.
const MoveRetryNanos = 100e6

// race reports whether a stale operation only lost a race, which is normal for ticks, claims and operations of
// federation. A stale write belongs to a group that is too old, or to an earlier start of its node, and it is unknown
// whether it ran before.
func (op *Op) race() bool {
	return op.Type == OpClaim || op.Type == OpTick || op.Type >= OpPeer && op.Type < OpSetQuota ||
		op.Type == OpRenew || op.Transfer != nil || op.Hold != nil && op.Hold.Release || op.Revoke != nil && op.Revoke.Term != 0
}
