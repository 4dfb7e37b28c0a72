package record

import (
	"slices"
	"strconv"
)

// Kind is the kind of a record. The numbers are stored and sent to other regions, and never reused. The store keeps
// and relays unknown kinds unchanged.
type Kind uint16

// The kinds. System kinds, 1 to 15, live in shard 0, the rest in shard 1.
const (
	KindTenant    Kind = 1 // name = the tenant's name
	KindNamespace Kind = 2 // under its tenant; name = the namespace's name
	KindNode      Kind = 3 // name = the node's name
	KindRegion    Kind = 4 // name = the region's id in hex
	KindPlacement Kind = 5 // name = tenant's id in hex / namespace / prefix
	// KindInvitation allows one region to join: name = SHA-256 of the secret in hex, value = its expiry.
	KindInvitation Kind = 6
	// KindSetting records who changed a setting of the exchange with other regions; the setting itself is in other
	// rows. Name = link/region/tenant, channel/id, import/region or fence; and healing, which is the report of the
	// last one. Names that start with access/ hold the settings of access control, and those that
	// start with webhook/ the positions of webhooks.
	KindSetting Kind = 7
	// KindRole and KindBinding are named by the numeric ID of their tenant in hex, a slash and
	// their own name. The ID 0 is the whole region.
	KindRole    Kind = 8
	KindBinding Kind = 9
	// KindToken has the hash of a secret. Name = join/node for the token with which a node joins,
	// api/accessor for an API token, or name/tenant ID/name to reserve the name of an API token.
	KindToken Kind = 10
	// KindAuthority holds the encrypted keys of the key ring. Names are in package secrets/keyring.
	KindAuthority Kind = 11
	// KindMember has one record, roster: the members of the region, once they are not just its founders.
	KindMember Kind = 12
	// KindAuditHead is the last signed head of a node's audit log.
	KindAuditHead Kind = 13
	// KindBackupSchedule makes the leader back up the region: name = the schedule's name.
	KindBackupSchedule Kind = 14

	KindService     Kind = 16 // name = the service's name
	KindInstance    Kind = 17 // name = service/id
	KindCheck       Kind = 18 // name = service/id/check
	KindCheckStatus Kind = 19 // name = service/id/check
	KindRoute       Kind = 20 // name = the route's name
	KindConfig      Kind = 21 // name = the entry's name
	KindSummary     Kind = 22 // name = the service's name
	KindSchema      Kind = 23 // name = the schema's name
	KindFault       Kind = 24 // name = the policy's name, as for all traffic policies
	KindResilience  Kind = 25
	KindTransform   Kind = 26
	KindGateway     Kind = 27 // name = the gateway's name
	KindCertificate Kind = 28 // name = the certificate's name
	KindTelemetry   Kind = 29 // name = the policy's name
	KindWAF         Kind = 30
	KindLimit       Kind = 31
	KindAccess      Kind = 32
	KindConsumer    Kind = 33 // name = the consumer's name
	KindRollout     Kind = 34 // name = the policy's kind/name

	// KindSuperseded is a record that a former home set aside after an adoption; see SupersededKey.
	KindSuperseded Kind = 35
	KindWebhook    Kind = 36 // name = the webhook's name
	KindFlag       Kind = 37 // name = the flag's name

	// KindSecret is the metadata of a secret: name = the secret's name.
	KindSecret Kind = 38
	// KindSecretValue is one encrypted version: name = the secret's name, a zero byte, and the version
	// in 16 hex digits.
	KindSecretValue Kind = 39
	// KindSecretReplica carries a secret to other regions, encrypted for them.
	KindSecretReplica Kind = 40

	KindIntention Kind = 41 // name = the intention's name
	KindMesh      Kind = 42 // name = the policy's name

	// KindKV has arbitrary bytes as names and values. It is the only kind whose records can have a lease.
	KindKV Kind = 43

	KindSession       Kind = 44 // a session of the Consul API: name = its ID
	KindPreparedQuery Kind = 45 // name = the query's ID
	KindEvent         Kind = 46 // one of the recent user events of the Consul API

	KindDiscovery Kind = 47 // name = the provider's name

	// KindDropped is a copy of another region's record that its home has lost; see Dropped.
	KindDropped Kind = 48

	// KindApplySet is a set of `apply --set`, or a member of one. Names are in package api/internal/applyset.
	KindApplySet Kind = 49

	// KindOverride replaces a config entry or a flag in this region for a time: name = its kind/name,
	// flags = the expiry in Unix milliseconds.
	KindOverride Kind = 50
	// KindAccessReplica carries a token, a role or a binding to other regions; see rbac.Item.
	KindAccessReplica Kind = 51
	// KindReplicaDigest records what this region last wrote to an access or certificate replica.
	KindReplicaDigest Kind = 52
	// KindCertificateReplica carries a certificate to other regions, encrypted for them.
	KindCertificateReplica Kind = 53

	KindFailover Kind = 54 // name = the policy's name

	// KindACMEChallenge holds the HTTP-01 challenges of an order in progress: name = the certificate's name.
	KindACMEChallenge Kind = 55

	KindFrontend Kind = 56 // name = the frontend's name

	// KindVaultEngine is the state of the secrets engines of the Vault API. Names are in package api/vault/vaultengines.
	KindVaultEngine Kind = 57
)

// FirstDataKind is the first kind of shard 1.
const FirstDataKind Kind = 16

// KindRow is what Apply knows about a kind. Package registry has the table of what its records mean. The shard
// follows from the number.
//
// All replicas must treat a record alike, whatever their versions. So a row never changes, and a new one has a
// feature level that no version without the row has. Until the region has that level, Apply treats the kind as
// unknown.
type KindRow struct {
	Name   string // name in the API and CLI
	Plural string
	// Scope is the scope in keys that this region writes: ScopePlaced, or ScopeRegion for records that belong to a
	// region forever.
	Scope uint32
	// Class is the class of the channels that carry the kind to other regions, or NeverLeaves.
	Class Class
	// History is the feature level from which versions outlive compaction (the last ConfigVersions) and each row has
	// its writer; 0 for never. Older rows have no ordinal and are purged like those of other kinds.
	History uint32
	// Since is the feature level that a replica needs to apply a put of the kind.
	Since uint32
	// Effect orders the changes of a backfill, from LevelHardened.
	Effect Effect
	// Holding applies in a held namespace, which exists from LevelSurvival.
	Holding Holding
}

// Effect is how the records of a kind change which requests reach a service.
type Effect uint8

// The effects.
const (
	Neutral  Effect = iota
	Exposes         // a record makes services reachable
	Protects        // a record rejects requests
)

// Admits reports whether a put, or else a removal, of a record may let more requests through.
func (e Effect) Admits(put bool) bool { return put && e == Exposes || !put && e == Protects }

// kinds has the row of each kind at its number. Rows are unkeyed, so that an incomplete one does not compile.
var kinds = [...]KindRow{
	//               name, plural, scope, class, history, since, effect, holding
	KindTenant:      {"tenant", "tenants", ScopePlaced, NeverLeaves, LevelHistory, 1, Neutral, Unheld},
	KindNamespace:   {"namespace", "namespaces", ScopePlaced, NeverLeaves, LevelHistory, 1, Neutral, Unheld},
	KindNode:        {"node", "nodes", ScopeRegion, NeverLeaves, 0, 1, Neutral, Unheld},
	KindRegion:      {"region", "regions", ScopeRegion, ClassControl, 0, 1, Neutral, Unheld},
	KindPlacement:   {"placement", "placements", ScopeRegion, ClassControl, LevelHistory, 1, Neutral, Unheld},
	KindInvitation:  {"invitation", "invitations", ScopeRegion, NeverLeaves, 0, 1, Neutral, Unheld},
	KindSetting:     {"setting", "settings", ScopeRegion, NeverLeaves, 0, 1, Neutral, PartlyRouted},
	KindToken:       {"token", "tokens", ScopeRegion, NeverLeaves, 0, LevelMembers, Neutral, PartlyRouted},
	KindMember:      {"member", "members", ScopeRegion, NeverLeaves, 0, LevelMembers, Neutral, Unheld},
	KindService:     {"service", "services", ScopePlaced, ClassServices, LevelHistory, 1, Neutral, Unheld},
	KindInstance:    {"instance", "instances", ScopeRegion, ClassEndpoints, 0, 1, Neutral, Unheld},
	KindCheck:       {"check", "checks", ScopeRegion, ClassEndpoints, 0, 1, Neutral, Unheld},
	KindCheckStatus: {"check-status", "check-statuses", ScopeRegion, ClassEndpoints, 0, 1, Neutral, Unheld},
	KindRoute:       {"route", "routes", ScopePlaced, ClassConfig, LevelHistory, 1, Exposes, Unheld},
	KindConfig:      {"config", "configs", ScopePlaced, ClassConfig, 1, 1, Neutral, Unheld},
	KindSummary:     {"summary", "summaries", ScopeRegion, ClassSummaries, 0, 1, Neutral, Unheld},
	KindSchema:      {"schema", "schemas", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Neutral, Unheld},
	KindFault:       {"fault", "faults", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Neutral, Unheld},
	KindResilience:  {"resilience", "resilience", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Neutral, Unheld},
	KindTransform:   {"transform", "transforms", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Neutral, Unheld},
	KindGateway:     {"gateway", "gateways", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Exposes, Unheld},
	KindCertificate: {"certificate", "certificates", ScopeRegion, NeverLeaves, LevelHistory, LevelKinds, Neutral, Routed},
	KindTelemetry:   {"telemetry", "telemetry", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Neutral, Unheld},
	KindWAF:         {"waf", "wafs", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Protects, Unheld},
	KindLimit:       {"limit", "limits", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Protects, Unheld},
	KindAccess:      {"access", "access", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Protects, Unheld},
	KindConsumer:    {"consumer", "consumers", ScopePlaced, ClassConfig, LevelHistory, LevelKinds, Neutral, Unheld},
	KindRollout:     {"rollout", "rollouts", ScopeRegion, NeverLeaves, LevelSafeDefaults, LevelKinds, Neutral, Unheld},

	KindDropped:        {"dropped", "dropped", ScopeRegion, NeverLeaves, 0, LevelRecovery, Neutral, Unheld},
	KindSuperseded:     {"superseded", "superseded", ScopeRegion, ClassConfig, 0, LevelAdoption, Neutral, Unheld},
	KindBackupSchedule: {"backup-schedule", "backup-schedules", ScopeRegion, NeverLeaves, LevelHistory, LevelKinds, Neutral, Unheld},

	KindRole:      {"role", "roles", ScopeRegion, NeverLeaves, LevelHistory, LevelHardened, Neutral, Unheld},
	KindBinding:   {"binding", "bindings", ScopeRegion, NeverLeaves, LevelHistory, LevelHardened, Neutral, Unheld},
	KindAuditHead: {"audit-head", "audit-heads", ScopeRegion, NeverLeaves, 0, LevelHardened, Neutral, Unheld},
	KindWebhook:   {"webhook", "webhooks", ScopeRegion, NeverLeaves, LevelHistory, LevelHardened, Neutral, Unheld},
	KindFlag:      {"flag", "flags", ScopePlaced, ClassConfig, LevelHistory, LevelHardened, Neutral, Unheld},
	KindOverride:  {"override", "overrides", ScopeRegion, NeverLeaves, LevelHistory, LevelRecovery, Neutral, Unheld},

	KindAuthority:     {"authority", "authorities", ScopeRegion, NeverLeaves, 0, LevelHardened, Neutral, Unheld},
	KindSecret:        {"secret", "secrets", ScopeRegion, NeverLeaves, LevelHistory, LevelHardened, Neutral, Routed},
	KindSecretValue:   {"secret-value", "secret-values", ScopeRegion, NeverLeaves, 0, LevelHardened, Neutral, Routed},
	KindSecretReplica: {"secret-replica", "secret-replicas", ScopeRegion, ClassConfig, 0, LevelHardened, Neutral, Unheld},

	KindAccessReplica:      {"access-replica", "access-replicas", ScopeRegion, ClassConfig, 0, LevelRecovery, Neutral, Unheld},
	KindReplicaDigest:      {"replica-digest", "replica-digests", ScopeRegion, NeverLeaves, 0, LevelRecovery, Neutral, Unheld},
	KindCertificateReplica: {"certificate-replica", "certificate-replicas", ScopeRegion, ClassConfig, 0, LevelRecovery, Neutral, Unheld},
	KindACMEChallenge:      {"acme-challenge", "acme-challenges", ScopeRegion, ClassConfig, 0, LevelRecovery, Neutral, Unheld},

	KindIntention: {"intention", "intentions", ScopePlaced, ClassConfig, LevelHistory, LevelHardened, Protects, Unheld},
	KindMesh:      {"mesh", "meshes", ScopePlaced, ClassConfig, LevelHistory, LevelHardened, Protects, Unheld},
	KindFailover:  {"failover", "failovers", ScopePlaced, ClassConfig, LevelHistory, LevelRecovery, Protects, Unheld},

	KindApplySet: {"apply-set", "apply-sets", ScopeRegion, NeverLeaves, 0, LevelRecovery, Neutral, Unheld},

	KindKV: {"kv", "kv", ScopeRegion, NeverLeaves, 0, LevelHardened, Neutral, Routed},

	KindSession:       {"session", "sessions", ScopeRegion, NeverLeaves, 0, LevelHardened, Neutral, Routed},
	KindPreparedQuery: {"prepared-query", "prepared-queries", ScopeRegion, NeverLeaves, 0, LevelHardened, Neutral, Unheld},
	KindEvent:         {"event", "events", ScopeRegion, NeverLeaves, 0, LevelHardened, Neutral, Transient},

	KindDiscovery: {"discovery", "discoveries", ScopeRegion, NeverLeaves, LevelHistory, LevelHardened, Neutral, Unheld},
	KindFrontend:  {"frontend", "frontends", ScopeRegion, NeverLeaves, LevelHistory, LevelRecovery, Neutral, Unheld},

	KindVaultEngine: {"vault-engine", "vault-engines", ScopeRegion, NeverLeaves, 0, LevelRecovery, Neutral, Routed},
}

// unknownKind is the row of unknown kinds.
var unknownKind KindRow

// Row returns the row of a kind; zero if this version does not know it.
func (k Kind) Row() *KindRow {
	if int(k) < len(kinds) {
		return &kinds[k]
	}
	return &unknownKind
}

// At returns the row that Apply uses in a region of a feature level; zero for a kind that not all replicas know.
func (k Kind) At(level uint32) *KindRow {
	if row := k.Row(); row.Since <= max(level, 1) {
		return row
	}
	return &unknownKind
}

// Known reports whether the kind exists.
func (r *KindRow) Known() bool { return r.Since > 0 }

// Name returns the name of the kind in the API and CLI; for an unknown one its number.
func (k Kind) Name() string {
	if row := k.Row(); row.Known() {
		return row.Name
	}
	return strconv.Itoa(int(k))
}

// KindNamed returns the kind with a name; 0 if there is none.
func KindNamed(name string) Kind {
	for k := range kinds {
		if row := &kinds[k]; row.Known() && row.Name == name {
			return Kind(k)
		}
	}
	return 0
}

// Kinds returns the kinds that this version knows, by number.
func Kinds() []Kind {
	all := make([]Kind, 0, len(kinds))
	for k := range kinds {
		if kinds[k].Known() {
			all = append(all, Kind(k))
		}
	}
	return all
}

// Shard returns the shard of all records of a kind, known or not; false for 0, which is no kind.
func (k Kind) Shard() (shard uint32, ok bool) {
	if k >= FirstDataKind {
		return ShardData, true
	}
	return ShardSystem, k != 0
}

// LevelHistory is the feature level from which all records that users write have a history, like config before.
const LevelHistory = 5

// HasHistory reports whether versions of the kind outlive compaction in a region of a feature level.
func (r *KindRow) HasHistory(level uint32) bool { return r.History > 0 && r.History <= max(level, 1) }

// PlacedKinds returns the kinds whose records have a home, by number.
func PlacedKinds() []Kind {
	return slices.DeleteFunc(Kinds(), func(k Kind) bool { return k.Row().Scope != ScopePlaced || k.Row().Class == NeverLeaves })
}

// LevelKinds is the feature level from which records of unknown kinds stay in their region. Below it, they leave it
// in the class of config.
const LevelKinds = 5

// ClassOf returns the class of the channels that carry a kind in a region of a feature level, and whether its records
// leave the region. An unknown kind that stays still has a class, so that channels drop records that they carried
// before.
func ClassOf(k Kind, level uint32) (c Class, leaves bool) {
	switch row := k.At(level); {
	case row.Known():
		return row.Class, row.Class != NeverLeaves
	case k < FirstDataKind:
		return NeverLeaves, false
	default:
		return ClassConfig, level < LevelKinds
	}
}

// LevelTenancy is the feature level from which a transaction may change the value of a tenant or namespace record.
const LevelTenancy = 5

// Numbered reports whether Apply gives each record of a kind a numeric id, which the keys of other records contain. Such
// records are created and deleted by operations of their own.
func (k Kind) Numbered() bool { return k == KindTenant || k == KindNamespace }

// LevelMembers is the feature level from which the members of a region can change.
const LevelMembers = 5

// ChangesMembers reports whether records of a kind are written to change the members, in a region of a feature level. These are taken
// while the region refuses growth: the node with the full disk may be the one to replace.
func (k Kind) ChangesMembers(level uint32) bool {
	return level >= LevelMembers && (k == KindMember || k == KindToken)
}

// level returns the feature level of a transaction: the highest of the kinds that it puts, and what their values need.
func (t *Txn) level(as OpType) uint32 {
	level := max(t.Needs, 1)
	if t.Extended() {
		level = max(level, LevelHardened)
	}
	if as == OpHeal {
		level = max(level, 2)
	}
	for _, list := range [2][]TxnOp{t.Then, t.Else} {
		for i := range list {
			if list[i].Type == TxnPut {
				level = max(level, list[i].Key.Kind.Row().Since)
				if list[i].Key.Kind.Numbered() {
					level = max(level, LevelTenancy)
				}
			}
		}
	}
	return level
}
