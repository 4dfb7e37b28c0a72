// Package noderpc lists the method numbers of the node channel, the RPC channel between the nodes
// of a region (region/wire).
//
// It contains only constants, so packages that cannot import region/wire can use it. The numbers
// are sent between nodes of different versions: never change or reuse a number. A test in
// internal/dev/lint rejects duplicates and numbers that are declared in any other package.
package noderpc

// Methods of the node channel. Each comment starts with the component that handles the method.
const (
	Liveness       uint8 = 1  // wire: check that the node is alive
	Heartbeats     uint8 = 2  // health: deliver TTL heartbeats to the node that owns their checks
	Proxies        uint8 = 3  // API: list the node's connected proxies
	Forward        uint8 = 4  // federation: have the leader forward a call to another region
	Hold           uint8 = 5  // region: pause writes briefly before a leadership transfer
	Ages           uint8 = 6  // federation: get the age of imported data from the leader
	Ask            uint8 = 7  // API: have the leader handle a request about other regions
	Reach          uint8 = 8  // federation: deliver the leader's view of which regions are reachable
	Certificate    uint8 = 9  // API: get the expiry time of the node's certificate
	Level          uint8 = 10 // region: get the feature level of the node's version, as a uvarint
	Traffic        uint8 = 11 // API: get the traffic metrics of the node's proxies
	Applied        uint8 = 12 // API: count the node's proxies that have applied some records
	Firewall       uint8 = 13 // API: get the WAF events that were reported to the node
	Preview        uint8 = 14 // API: preview the effect of some records on the node's proxies
	Counters       uint8 = 15 // limits: count tokens and connections on the node that owns their key
	RolloutSample  uint8 = 16 // rollouts: sample the node's proxies for a rollout
	RolloutStatus  uint8 = 17 // rollouts: get the status of rollouts from the leader
	Report         uint8 = 20 // region: check whether the node is up to date and can vote
	Change         uint8 = 21 // region: have the leader change the members or the feature level
	Join           uint8 = 22 // region: redeem a join token; open to non-members
	Roster         uint8 = 23 // region: list the members; open to non-members
	Started        uint8 = 24 // region: announce that a node has caught up, with its history
	BackupVisible  uint8 = 26 // schedule: check that the node can read a backup file
	ScheduleStatus uint8 = 27 // schedule: get the status of backup schedules from the leader
	Survey         uint8 = 29 // API: get the node's status and metrics for the checks of doctor
	TenantLoad     uint8 = 30 // API: get the requests, watches and proxies of a tenant on the node
	Webhooks       uint8 = 31 // webhook: get the status of webhooks from the leader, or have it send a test event
	AuditScan      uint8 = 32 // audit: get a page of the node's audit log
	AuditVerify    uint8 = 33 // audit: verify the node's audit log
	TrafficHistory uint8 = 34 // API: get the traffic history of the node's proxies
	KeyRing        uint8 = 35 // keyring: get the seal status of the node, or have it check a new master key
	Rotate         uint8 = 36 // rotation: have the leader rotate a secret
	MeshTrust      uint8 = 37 // meshca: list the proxies of the node that lack the current roots
	ServiceGraph   uint8 = 38 // API: get the calls that the sidecars of the node have reported
	Leases         uint8 = 39 // lease: have the leader renew leases, or report their remaining time
	Discovery      uint8 = 40 // discovery: get the status of providers from the leader, or have it confirm removals
	StreamShare    uint8 = 41 // xds: get the number of streams that the node has and can take
	Load           uint8 = 42 // federation: deliver the shares that depend on load, and get the rates of the node's clients
	DrainSample    uint8 = 43 // drain: get the responses that the node's proxies have reported for each service
	Timeline       uint8 = 44 // timeline: get what the node has recorded about a service
	Recovery       uint8 = 52 // federation: get from the leader whether the region has caught up with its peers
	SecretHomes    uint8 = 57 // replica: get from the leader the homes that have not confirmed the key of the region
	Unimported     uint8 = 58 // federation: announce that no peer imports from the region
	GroupIdentity  uint8 = 60 // region: get the identity of a group; open to the servers of its member regions
	GroupConsent   uint8 = 61 // group: get whether the node may host a replica of a group
	GroupAdmin     uint8 = 66 // group: get the federation status of a group from its leader, or have it lift the fence
	GroupKeys      uint8 = 70 // group: get the keys that encrypt the key ring of a group; refused to its witness
	GroupAwait     uint8 = 71 // group: wait until the view of a replica has a revision
	GroupAccess    uint8 = 77 // shared access: apply the group's version of a token, a role or a binding
	Terms          uint8 = 80 // region: get where the terms of the node's Raft log began, before accepting its snapshot
	GroupProof     uint8 = 81 // group: have a replica read each record as a client would
)
