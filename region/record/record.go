package record

// Shards. A shard is a domain of revisions, not a Raft group: both belong to Raft group 1.
const (
	ShardSystem uint32 = 0 // tenants, namespaces, nodes, alarms, feature level, the clock
	ShardData   uint32 = 1 // everything else
)

// Scopes. A placed record has one home. A regional record has the local alias of its region.
const (
	ScopePlaced uint32 = 0
	ScopeRegion uint32 = 1 // this region
)

// Key identifies a record. It is comparable. Tenant and Namespace are local numeric ids that are never reused; 0
// means none and is used by system kinds. Name may have any bytes; the registry defines rules for names.
type Key struct {
	Shard     uint32
	Tenant    uint32
	Namespace uint32
	Kind      Kind
	Scope     uint32
	Name      string
}

// Charged returns the tenant whose counters include the record; 0 for the system.
func (k *Key) Charged() uint32 {
	if k.Shard == ShardSystem {
		return 0
	}
	return k.Tenant
}

// Position is a revision of a shard.
type Position struct {
	Shard    uint32
	Revision uint64
}

// Positions has one revision for each shard: the position of a consumer of all events.
type Positions struct {
	System uint64
	Data   uint64
}

// Of returns the revision of a shard.
func (p Positions) Of(shard uint32) uint64 {
	if shard == ShardSystem {
		return p.System
	}
	return p.Data
}

// With returns a copy with the revision of one shard set.
func (p Positions) With(shard uint32, revision uint64) Positions {
	if shard == ShardSystem {
		p.System = revision
	} else {
		p.Data = revision
	}
	return p
}

// Covers reports whether p is at or after q in every shard.
func (p Positions) Covers(q Positions) bool { return p.System >= q.System && p.Data >= q.Data }

// Origin is the origin of a record of another region; zero for local records.
type Origin struct {
	Home         [16]byte // id of the home region
	OwnerEpoch   uint64
	HomeRevision uint64
	FeedSequence uint64
	// Incarnation is the home's incarnation at HomeRevision; 0 in rows of old versions.
	Incarnation uint64
}

// Attributes are the small fields of a record beside its value.
type Attributes struct {
	Format    uint8  // declared format of a config value, numbered as in the API's Format
	Flags     uint64 // Consul's KV flags
	LockIndex uint64 // Consul's lock index
	Session   string // lock holder
	Writer    Writer // last writer; only stored for kinds with a history
}

// Writer is who made a change, when and why.
type Writer struct {
	Time    int64 // wall time of the proposer in Unix nanoseconds, for display only
	Actor   string
	Message string
}

// Record is one version of a record.
type Record struct {
	Key            Key
	Value          []byte
	CreateRevision uint64
	ModifyRevision uint64
	Version        uint64 // 1 at creation
	Lease          uint64 // 0 = none
	Origin         Origin
	Attributes     Attributes
	Deleted        bool // a tombstone: only in history and events
}

// EventType is the type of an event.
type EventType uint8

// The event types.
const (
	EventPut    EventType = 1
	EventDelete EventType = 2
)

// Event is a change of one record. For a deletion, Record has only the key and revision. If it was a record of
// another region, it also has an Origin with that region's position at the deletion: Home, and HomeRevision and
// Incarnation if known.
type Event struct {
	Type   EventType
	Record Record
	// Previous is the modify revision of the row before; 0 if there was none. A tombstone is a row too, so a record
	// is new if its version is 1, not if Previous is 0.
	Previous uint64
}

// Trace is the trace context of a write, so that its trace covers API, log and view.
type Trace struct {
	TraceID [16]byte
	SpanID  [8]byte
	Flags   uint8
}

// Commit is everything that one revision changed, in the order of the transaction. A key occurs at most once. Commits
// and everything they refer to are immutable.
type Commit struct {
	Position  Position
	Writer    Writer
	Trace     Trace
	RequestID string
	Events    []Event
}

// Freshness describes how current a read is.
type Freshness struct {
	// Positions are the revisions of the read.
	Positions Positions
	// AgeNanos is the time since this node last knew that it was not behind, in nanoseconds; 0 for linearizable
	// reads.
	AgeNanos int64
}

// Level is a read level.
type Level uint8

// The read levels.
const (
	LevelLocal        Level = 1
	LevelLinearizable Level = 2
)
