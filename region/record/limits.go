package record

// Limits that all versions must apply alike. A refusal names its limit.
const (
	// FeatureLevel is the highest level of entries that this version can apply.
	FeatureLevel uint32 = 9
	// LevelHardened is the first level that release 810831a cannot apply. docs/internals/formats.md lists the
	// operations and fields that need it.
	LevelHardened uint32 = 6
	// LevelRecovery is the feature level from which restores, rebuilds and changes of the federation
	// keep the records and protections that they would otherwise drop.
	LevelRecovery uint32 = 7
	// LevelSurvival is the first level that release 0.4.0 cannot apply.
	LevelSurvival uint32 = 8
	// LevelSafeDefaults is the first level that release 0.5.0 cannot apply.
	LevelSafeDefaults uint32 = 9

	// MaxOps bounds the operations of an entry and of each list of a transaction.
	MaxOps = 1024
	// MaxNesting bounds the depth of nested transactions, and MaxNestedOps the operations that they select.
	MaxNesting   = 128
	MaxNestedOps = 4096
	// MaxEntryBytes bounds an encoded entry.
	MaxEntryBytes = 1536 << 10
	// MaxImportBytes bounds an encoded entry whose only operation has data of another region or keys of
	// the kind kv.
	MaxImportBytes = 4 << 20
	// MaxRangeKeys bounds the records that one range delete, or one range inside a transaction, touches.
	MaxRangeKeys = 10_000
	// MaxExaminedRows bounds the rows that an extended transaction reads, apart from those of its FreeScans most
	// expensive steps. A row counts once more for each RowBytes of its size.
	MaxExaminedRows = 200_000
	FreeScans       = 4
	RowBytes        = 4 << 10
	// MaxChangedBytes bounds the names and new values of the records that an extended transaction changes.
	MaxChangedBytes = 16 << 20
	// MaxReadBytes bounds the results of one transaction, MaxEntryReadBytes those of a whole entry, since every
	// replica holds them in memory.
	MaxReadBytes      = 4 << 20
	MaxEntryReadBytes = 8 << 20
	// ReadOverhead is the size that a record in a result counts beside its name, value and texts, in bytes.
	ReadOverhead = 256
	// MaxRequestID bounds a request id.
	MaxRequestID = 64

	// WindowSize is the number of a proposer's last groups that are kept for dedupe.
	WindowSize = 1024
	// MaxRequests is the number of request ids kept for each tenant.
	MaxRequests = 100_000
	// RequestNanos is how long a request id is kept, by the state clock.
	RequestNanos = int64(600e9)

	// MaxChannels bounds the channels of a region, MaxTerms those of a selector, MaxPlacements those of a namespace.
	MaxChannels   = 80
	MaxTerms      = 256
	MaxPlacements = 256
	// MaxBackfill bounds the records of one step of a backfill or remap.
	MaxBackfill = 1000

	// ConfigVersions is the number of versions that outlive compaction, for records with a history.
	ConfigVersions = 32
	// MaxHistoryBytes is the size of a tenant's history above which that of deleted records is removed, oldest first.
	MaxHistoryBytes = 256 << 20
)
