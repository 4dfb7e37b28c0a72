package state

import "supercluster/region/record"

// rules is the behavior of Apply at a feature level. Log tails and incremental backups are replayed at the level at which they
// were written, so a rule is never changed or removed. Only this file compares levels.
type rules struct {
	level uint32

	// These depend on the level of the entry, not on that of the region. Each operation that reads one requires that level by
	// itself, so Txn.Needs has no effect on them.
	storesIncarnations bool // a shown record of another region has the incarnation of its home
	dropsWithdrawn     bool // the records of a channel whose audience excludes this region are removed
	restoresDocuments  bool // a SetChannel with a generation restores a document from a peer

	editsTenancy bool // a transaction may change the value of a tenant or namespace

	eventsAreHistory     bool // events count as history, not as keys
	backfillsInTwoPasses bool // see inTwoPasses
	keepsGraves          bool // a purge remembers deletions
	alarmAdmitsChanges   bool // the disk alarm accepts puts that change a state or protect traffic
	enforcesQuotas       bool
	requestsOutliveAge   bool // request IDs are removed only for their number
	guardsSessions       bool // a transaction cannot write a session by itself

	adoptsWhileHealing      bool // a healing region accepts the adoptions that its recovery writes
	registersWhileHealing   bool // a healing region accepts registrations
	fencesSecrets           bool // see withdrawsSecret
	restrictsAudiences      bool // see restrictChannels
	keepsLostCopies         bool // see lostCopies
	keepsFormerPeers        bool // see formerPeers
	retains                 bool // see retention
	exportsRequests         bool // a feed record with placed records has its request ID
	renewsHeads             bool // an import that changes a channel's document stores its head, whatever its time
	forgetsTemporaryRefusal bool // the request ID of a temporary rejection is not stored

	replacesChannels bool // in a healing, an unedited channel yields to a restored document

	storesProposers      bool // a transaction row has the replica that proposed it
	erasesSecrets        bool // the deletion of a secret version empties its earlier rows and its entries in logs
	raisesSystemRevision bool // OpRestored raises the system revision, so a restore need not
}

// rulesAt returns the rules for an entry in a region. The region's level includes that of the entry.
func rulesAt(region, entry uint32) rules {
	hardened, recovery, safe := region >= record.LevelHardened, region >= record.LevelRecovery, region >= record.LevelSafeDefaults
	return rules{
		level: region,

		storesIncarnations: entry >= record.LevelIncarnation,
		dropsWithdrawn:     entry >= record.LevelIncarnation,
		restoresDocuments:  entry >= record.LevelDocuments,

		editsTenancy: region >= record.LevelTenancy,

		eventsAreHistory:     hardened,
		backfillsInTwoPasses: hardened,
		keepsGraves:          hardened,
		alarmAdmitsChanges:   hardened,
		enforcesQuotas:       hardened,
		requestsOutliveAge:   hardened,
		guardsSessions:       hardened,

		adoptsWhileHealing:      recovery,
		registersWhileHealing:   recovery,
		fencesSecrets:           recovery,
		restrictsAudiences:      recovery,
		keepsLostCopies:         recovery,
		keepsFormerPeers:        recovery,
		retains:                 recovery,
		exportsRequests:         recovery,
		renewsHeads:             recovery,
		forgetsTemporaryRefusal: recovery,

		replacesChannels: region >= record.LevelSurvival,

		storesProposers:      safe,
		erasesSecrets:        safe,
		raisesSystemRevision: safe,
	}
}

// regionRules returns the rules of a region outside of an entry.
func regionRules(level uint32) rules { return rulesAt(level, 0) }

// raiseLevel raises the region to at least a level. The rest of the entry follows the new rules.
func (m *machine) raiseLevel(level uint32) {
	m.head.Level = max(m.head.Level, level)
	m.rules = rulesAt(m.head.Level, m.entry.Level)
}

// kind returns the row of a kind, which is zero if not all replicas know it.
func (r rules) kind(k record.Kind) *record.KindRow { return k.At(r.level) }

func (r rules) hasHistory(k record.Kind) bool { return r.kind(k).HasHistory(r.level) }

func (r rules) classOf(k record.Kind) (c record.Class, leaves bool) {
	return record.ClassOf(k, r.level)
}

func (r rules) changesMembers(k record.Kind) bool { return k.ChangesMembers(r.level) }
