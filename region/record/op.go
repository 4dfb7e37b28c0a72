package record

// OpType is the type of an operation in a log entry. The numbers are stored and never reused.
type OpType uint8

// The operations.
const (
	OpTxn             OpType = 1
	OpCompact         OpType = 2 // raise the compacted revision
	OpPurge           OpType = 3 // remove a bounded amount of compacted history from disk
	OpClaim           OpType = 4 // a leader claims the state clock
	OpTick            OpType = 5 // the claimed leader moves the state clock
	OpCreateTenant    OpType = 6
	OpDeleteTenant    OpType = 7
	OpCreateNamespace OpType = 8
	OpDeleteNamespace OpType = 9
	OpAlarm           OpType = 10 // raise or clear a replicated alarm
	OpIdentity        OpType = 11 // the region's id, once, and its name

	// For federation; these need feature level 2.
	OpPeer       OpType = 12 // add or remove a peer region
	OpLink       OpType = 13 // link a tenant of another region to one of this region
	OpPlace      OpType = 14 // declare a namespace federated, or place a prefix of it
	OpSetChannel OpType = 15 // create or change a channel of this region
	OpTake       OpType = 16 // set which of another region's records are shown here
	OpBackfill   OpType = 17 // one step of a backfill or remap
	OpImport     OpType = 18 // import records from a channel of another region
	OpReplace    OpType = 19 // import one chunk of a snapshot of such a channel
	OpFence      OpType = 20 // stop exporting
	OpMint       OpType = 21 // begin a new incarnation
	OpTrimFeed   OpType = 22 // remove the oldest records from the log of a channel
	OpHeal       OpType = 23 // a transaction that restores lost records; the fence does not apply to it

	// These need feature level 3.
	OpWithdraw OpType = 24 // drop a channel whose audience does not include this region any more

	// OpRaise raises the feature level of the region. It requires the level that it raises to, at least 5.
	OpRaise OpType = 25

	// OpSetQuota changes the quota of a tenant. It requires LevelHardened.
	OpSetQuota OpType = 26

	// For leases and keys; these require LevelHardened.
	OpGrant       OpType = 27
	OpRevoke      OpType = 28 // revoke or expire a lease
	OpRenew       OpType = 29
	OpCompactKeys OpType = 30
	OpAdvance     OpType = 31

	// OpRecall remembers the request IDs of former homes. It requires LevelMoves.
	OpRecall OpType = 32

	// OpHold holds or releases a namespace. It requires LevelSurvival.
	OpHold OpType = 33
	// OpTransfer is a transaction that copies records from another store to a held namespace. It requires LevelSurvival.
	OpTransfer OpType = 34

	// OpRestored is OpAdvance for both shards of a restored region. It also makes the next version of each older key and config
	// entry skip to that revision. It requires LevelSafeDefaults.
	OpRestored OpType = 35
)

// Op is one operation of a log entry. Only the field for its Type is set.
type Op struct {
	Type OpType
	// Tenant is the tenant whose quota applies and whose request ids RequestID belongs to; 0 is the system.
	Tenant uint32
	// RequestID makes the operation exactly-once; empty if the client sent none. At most 64 bytes.
	RequestID string
	// RequestHash describes the request that RequestID belongs to.
	RequestHash RequestHash
	// Seen is the highest data revision the client had seen when it first sent RequestID.
	Seen uint64

	Txn      *Txn
	Compact  *Compact
	Purge    *Purge
	Claim    *Claim
	Tick     *Tick
	Tenancy  *Tenancy // the four tenant and namespace operations
	Alarm    *Alarm
	Identity *Identity
	Raise    *Raise
	SetQuota *SetQuota
	Hold     *Hold
	Transfer *Transfer // together with Txn

	Grant       *Grant
	Revoke      *Revoke
	Renew       *Renew
	CompactKeys *CompactKeys
	Advance     *Advance

	Peer       *Peer
	Link       *Link
	Place      *Place
	SetChannel *SetChannel
	Take       *Take
	Backfill   *Backfill
	Import     *Import
	Replace    *Replace
	Recall     *Recall
	SetFence   *SetFence
	Mint       *Mint
	TrimFeed   *TrimFeed
	Withdraw   *Withdraw
}

// Txn evaluates its comparisons, then runs one of two lists, atomically. All keys belong to one shard, and a key
// changes at most once.
type Txn struct {
	Shard   uint32
	Compare []Compare
	Then    []TxnOp
	Else    []TxnOp
	Writer  Writer
	Trace   Trace
	// Needs is the feature level that a node needs to understand the values, if they need more than their kinds do. It is
	// not stored: the entry has the level.
	Needs uint32
}

// CompareTarget is the part of a record to compare.
type CompareTarget uint8

// The targets. A missing record has revisions and version 0, lease 0 and an empty value.
const (
	CompareModifyRevision CompareTarget = 1
	CompareCreateRevision CompareTarget = 2
	CompareVersion        CompareTarget = 3
	CompareLease          CompareTarget = 4
	CompareValue          CompareTarget = 5
	// CompareLock is equal if Number is the fencing token of a holder of the lock that Key names.
	CompareLock CompareTarget = 6
)

// CompareOperator compares the part of the record (left) with the operand (right).
type CompareOperator uint8

// The operators.
const (
	CompareEqual    CompareOperator = 1
	CompareNotEqual CompareOperator = 2
	CompareGreater  CompareOperator = 3
	CompareLess     CompareOperator = 4
)

// Compare is a condition of a transaction. A comparison of the value of a missing record always fails.
type Compare struct {
	Key      Key
	Target   CompareTarget
	Operator CompareOperator
	Number   uint64
	Value    []byte
	// Ranged requires the condition of every record from Key up to To; "" has no upper end. An empty
	// range counts as one missing record.
	Ranged bool
	To     string
}

// TxnOpType is the kind of one operation inside a transaction.
type TxnOpType uint8

// The operations inside a transaction. Reads see what the transaction wrote before them.
const (
	TxnPut         TxnOpType = 1
	TxnDelete      TxnOpType = 2
	TxnDeleteRange TxnOpType = 3
	TxnGet         TxnOpType = 4
	TxnRange       TxnOpType = 5
	// TxnNested is replaced by the operations that its own comparisons select. These see the state
	// before the outermost transaction.
	TxnNested TxnOpType = 6
	// TxnStep checks or changes keys of the kind kv. It sees the steps before it, so a key can change several times. If a
	// step fails, the transaction changes nothing and has not succeeded.
	TxnStep TxnOpType = 7
)

// TxnOp is one operation inside a transaction.
type TxnOp struct {
	Type TxnOpType
	// Verb and Index describe a TxnStep.
	Verb  StepVerb
	Index uint64
	// Key is the record of Put, Delete, Get and Step.
	Key Key
	// Range is the range of DeleteRange and Range.
	Range Range
	Value []byte
	Lease uint64
	// Attributes of a put. The store fills Writer from the transaction for kinds with a history.
	Attributes Attributes
	// IgnoreValue and IgnoreLease keep the current value or lease. The record must exist.
	IgnoreValue bool
	IgnoreLease bool
	// Previous returns the record as it was before a put or delete; for a range delete, all deleted records.
	Previous bool
	// Txn is the transaction of TxnNested. Only its comparisons and lists are used.
	Txn *Txn
}

// Range is the records of one kind and scope of one namespace with From <= name < To; To "" has no upper end.
type Range struct {
	Shard     uint32
	Tenant    uint32
	Namespace uint32
	Kind      Kind
	Scope     uint32
	From      string
	To        string
	// Limit bounds the records returned, or deleted by a DeleteRange; 0 is no limit. In a transaction, a range with
	// more than 10,000 records and no limit is refused.
	Limit int
	// KeysOnly omits values. CountOnly returns only the count.
	KeysOnly  bool
	CountOnly bool
	// MaxBytes bounds the values that a read returns, but at least one record is returned; 0 is no limit. It is not
	// encoded: transactions have their own limit.
	MaxBytes int
}

// PrefixEnd returns the To of a range over all names with a prefix.
func PrefixEnd(prefix string) string {
	b := []byte(prefix)
	for i := len(b) - 1; i >= 0; i-- {
		if b[i] < 0xff {
			b[i]++
			return string(b[:i+1])
		}
	}
	return ""
}

// Compact raises the compacted revision of a shard: reads and watches before it are refused.
type Compact struct {
	Shard    uint32
	Revision uint64
}

// Purge removes history below the compacted revision, at most Changes changes in one step.
type Purge struct {
	Shard   uint32
	Changes uint32
}

// Claim makes a leader the owner of the state clock if its term is newer. The clock does not advance.
type Claim struct {
	Term    uint64
	Replica uint64
}

// Tick advances the state clock if term and sequence match.
type Tick struct {
	Term       uint64
	Sequence   uint64
	DeltaNanos int64
}

// Tenancy creates or deletes a tenant or namespace.
type Tenancy struct {
	Tenant    string
	Namespace string // empty in the tenant operations
	UID       [16]byte
	// Value is the stored value of a creation, built by the proposer. Apply stores the numeric id in the record's
	// attributes (Flags).
	Value  []byte
	Writer Writer
	Trace  Trace
}

// AlarmKind is a replicated alarm.
type AlarmKind uint8

// AlarmNoSpace refuses growth; deletes, compaction and trimming still work.
const AlarmNoSpace AlarmKind = 1

// Alarm raises or clears an alarm on behalf of a replica.
type Alarm struct {
	Kind    AlarmKind
	Replica uint64
	Raised  bool
}

// Identity sets the region's 16-byte id, once, and its name. Another id is refused; the name may change.
type Identity struct {
	RegionID [16]byte
	Name     string
}

// Raise raises the feature level of the region for all later operations.
type Raise struct {
	Level uint32
}

// Status is the result of applying an operation. The numbers are stored in the dedupe tables and never reused.
type Status uint8

// The statuses. There can be at most 64, since they share a byte with two flags.
const (
	StatusOK                 Status = 0
	StatusInvalid            Status = 1 // malformed, or a key changes twice
	StatusTooLarge           Status = 2
	StatusNotFound           Status = 3 // unknown tenant, namespace, or record of ignore_value
	StatusExists             Status = 4
	StatusNotEmpty           Status = 5
	StatusCompacted          Status = 6
	StatusFuture             Status = 7
	StatusNoSpace            Status = 8
	StatusIdempotencyExpired Status = 9
	// StatusStale is an old term or tick, which has no effect. For a whole group it means an old boot, or that the
	// group is too old to know whether it ran: the outcome is unknown.
	StatusStale  Status = 10
	StatusQuota  Status = 11
	StatusDenied Status = 12 // a reserved or foreign record
	// StatusNotHome is a write to a placed record whose home is another region. The result has that region's id.
	StatusNotHome Status = 13
	// StatusFenced is a write that would be exported while the region is fenced.
	StatusFenced Status = 14
	// StatusNoLease is an operation on a lease that does not exist.
	StatusNoLease Status = 15
	// StatusLocked is a put that would attach a key to the lease of a session, or take it from one.
	StatusLocked Status = 16
	// StatusHeld is an operation on the regional data of a held namespace, which belongs in another store.
	StatusHeld Status = 17
	// StatusSurvives is a change that a held namespace does not support.
	StatusSurvives Status = 18
	// StatusReused is an operation whose request ID belongs to a different request.
	StatusReused Status = 19
)

// Result is the result of one operation.
type Result struct {
	Status Status
	// Detail describes the problem for users; empty if OK.
	Detail string
	// Revision is the revision of the operation's shard after it. With Duplicate it is that of the first run.
	Revision uint64
	// Duplicate means that the request id or group was known and nothing ran again. Txn then has only Succeeded.
	Duplicate bool
	// Txn is set for transactions.
	Txn *TxnResult
	// ID is the numeric id of a created tenant or namespace. With StatusQuota it identifies the limit; see ExceededLimit.
	ID uint32
	// Home is the home of the record, with StatusNotHome; zero for a duplicate, and for a home that moves.
	Home [16]byte
}

// TxnResult is the result of a transaction.
type TxnResult struct {
	Succeeded bool
	// Changed reports whether the transaction created its revision. It is set only for transactions
	// that use the kind kv or nesting, and also for duplicates.
	Changed bool
	// Ops has one result for each operation that ran, including those of nested transactions.
	Ops []TxnOpResult
}

// TxnOpResult is the result of one operation in a transaction.
type TxnOpResult struct {
	// Records are the previous record (Put, Delete), the record (Get) or the records (Range, DeleteRange with
	// Previous).
	Records []Record
	// Count is the number of records deleted, or in the whole range.
	Count uint64
	More  bool
}

// RangeResult is the result of a range read.
type RangeResult struct {
	Records []Record
	Count   uint64
	More    bool
}
