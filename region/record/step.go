package record

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math"
)

// StepVerb is what a TxnStep does to a key. The numbers are stored and never reused.
type StepVerb uint8

// The verbs. A step that writes takes its flags from TxnOp.Attributes, and so does one that names a session.
const (
	StepSet          StepVerb = 1
	StepSetAt        StepVerb = 2 // requires the modify revision Index; 0 is a missing key
	StepDelete       StepVerb = 3
	StepDeleteAt     StepVerb = 4 // requires the modify revision Index, or a missing key
	StepDeleteTree   StepVerb = 5 // the name of Key is a prefix
	StepAcquire      StepVerb = 6
	StepRelease      StepVerb = 7
	StepCheckSession StepVerb = 8
	StepCheckIndex   StepVerb = 9
	StepCheckAbsent  StepVerb = 10
	StepCheckPresent StepVerb = 11
)

func (v StepVerb) known() bool { return v >= StepSet && v <= StepCheckPresent }

// Writes reports whether the verb can change keys.
func (v StepVerb) Writes() bool { return v >= StepSet && v <= StepRelease }

// Deletes reports whether the verb deletes keys.
func (v StepVerb) Deletes() bool { return v >= StepDelete && v <= StepDeleteTree }

// StepFailure is the reason why a step failed. It is not stored.
type StepFailure uint8

// The failures.
const (
	StepOK        StepFailure = iota
	StepMissing               // the key does not exist
	StepPresent               // the key exists
	StepStale                 // the key has another modify revision
	StepHeld                  // another session or a lease has the key
	StepNotHolder             // the session does not hold the key
	StepNoSession             // the session does not exist
	StepDelayed               // a lock delay is in effect
	StepContender             // the write would disturb the queue of a lease's lock
)

// MaxLockDelay bounds the lock delay of a session, in nanoseconds.
const MaxLockDelay = int64(60e9)

// SessionKey returns the key of a session's record.
func SessionKey(tenant, namespace uint32, id string) Key {
	return Key{Shard: ShardData, Tenant: tenant, Namespace: namespace, Kind: KindSession, Scope: ScopeRegion, Name: id}
}

// SessionLease returns the ID of a session's lease.
func SessionLease(id string) uint64 {
	sum := sha256.Sum256([]byte(id))
	return max(binary.BigEndian.Uint64(sum[:])&math.MaxInt64, 1)
}

// StepFails checks the conditions of a step that depend only on its key. r is nil if that does not exist.
func (op *TxnOp) StepFails(r *Record) StepFailure {
	var current Record
	if r != nil {
		current = *r
	}
	switch verb, session := op.Verb, op.Attributes.Session; {
	case r == nil && (verb == StepRelease || verb == StepCheckSession || verb == StepCheckIndex || verb == StepCheckPresent):
		return StepMissing
	case r != nil && verb == StepCheckAbsent:
		return StepPresent
	case (verb == StepSetAt || verb == StepCheckIndex || verb == StepDeleteAt && r != nil) && current.ModifyRevision != op.Index:
		return StepStale
	case verb == StepRelease && session == "", (verb == StepRelease || verb == StepCheckSession) && current.Attributes.Session != session:
		return StepNotHolder
	case verb == StepAcquire && current.Lease != 0 && current.Attributes.Session != session:
		return StepHeld
	case verb == StepAcquire:
		if _, contends := LockOf(op.Key.Name, SessionLease(session)); contends {
			return StepContender
		}
	case verb == StepSet || verb == StepSetAt: // the flags of a contender are its permits
		if _, contends := LockOf(op.Key.Name, current.Lease); contends && current.Attributes.Flags != op.Attributes.Flags {
			return StepContender
		}
	}
	return StepOK
}

// StepWrites returns a key after a step that sets, acquires or releases it at a revision. It returns r itself if
// nothing changes. As in Consul, a plain write keeps the lock but resets its index.
func (op *TxnOp) StepWrites(r *Record, revision uint64) *Record {
	before := Record{Key: op.Key, CreateRevision: revision}
	if r != nil {
		before = *r
	}
	next := before
	if next.Value, next.Attributes.Flags = nil, op.Attributes.Flags; len(op.Value) > 0 {
		next.Value = op.Value
	}
	switch session := op.Attributes.Session; {
	case op.Verb == StepRelease:
		next.Lease, next.Attributes.Session = 0, ""
	case op.Verb != StepAcquire:
		next.Attributes.LockIndex = 0
	case before.Attributes.Session != session:
		next.Lease, next.Attributes.Session = SessionLease(session), session
		next.Attributes.LockIndex++
	}
	if r != nil && next.Attributes == before.Attributes && bytes.Equal(next.Value, before.Value) {
		return r
	}
	if before.ModifyRevision != revision {
		next.ModifyRevision, next.Version = revision, before.Version+1
	}
	return &next
}

func appendStep(dst []byte, op *TxnOp) []byte {
	dst = binary.AppendUvarint(appendCompactKey(append(dst, byte(TxnStep), byte(op.Verb)), op.Key), op.Index)
	return appendBytes(appendAttributes(dst, &op.Attributes), op.Value)
}

func (c *cursor) step(op *TxnOp, verb StepVerb) error {
	if !verb.known() {
		return errUnsupported("a log entry has a step with the unknown verb %d", verb)
	}
	*op = TxnOp{Type: TxnStep, Verb: verb, Key: c.compactKey(), Index: c.uint64(), Attributes: c.attributes(), Value: c.bytes()}
	return nil
}

// AppendLockDelayKey appends the key of the row that exists while a key cannot be acquired.
func AppendLockDelayKey(dst []byte, k Key) []byte { return AppendKey(append(dst, SpaceLockDelays), k) }

// AppendLockDelay appends the value of that row: the length of the delay in nanoseconds.
func AppendLockDelay(dst []byte, delay int64) []byte {
	return binary.AppendVarint(append(dst, rowFormat), delay)
}

// DecodeLockDelay reads the value of that row.
func DecodeLockDelay(b []byte) (int64, error) {
	c, err := rowCursor(b, "lock delay")
	if err != nil {
		return 0, err
	}
	delay := c.int64()
	return delay, c.endOf("lock delay", len(b))
}
