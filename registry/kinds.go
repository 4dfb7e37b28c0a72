package registry

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/format"
	"supercluster/registry/policy"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// Kind is the row of a kind: what its records mean. What Apply needs of it is the table of package record.
type Kind struct {
	Words Words
	// Verbs are what the calls of the API about the kind do; watches are in Watch.
	Verbs    []access.Verb
	View     Shown
	Document Document // nil: nobody writes the kind in files
	Watch    Watch
	Resource Resource
	Inbound  *Inbound // nil unless the destinations of calls enforce the kind
}

// Inbound describes a kind that sidecars and gRPC servers enforce on the calls that they receive.
// Such a kind has no rollouts, and must reach every region that serves its namespace.
type Inbound struct {
	// Policies lists the records of a namespace, or only the named one, as policies for their targets. For a
	// kind that is not a traffic policy, the message has only a name.
	Policies func(v *View, in NamespaceKey, name string) []*PolicyView
	// Destination returns the service that a record protects. It is nil for traffic policies, which have a target.
	Destination func(proto.Message) string
	// Overlapping is true if the warnings about a record compare it with all others of its destination.
	Overlapping bool
}

// InboundKinds lists the kinds that the destinations of calls enforce.
func InboundKinds() []record.Kind {
	return slices.DeleteFunc(record.Kinds(), func(k record.Kind) bool { return KindOf(k).Inbound == nil })
}

// Words are what people read of a kind.
type Words struct {
	Of        string // goes before the name of a record
	One, Many string // go after a number
	// missing says that there is no record of a name; nil: in the words above.
	missing func(name string) error
}

// Shown says which records of a kind the view shows, and how it takes them in and out; the zero value: none.
type Shown struct {
	scopes scopes
	// set takes a record in; false: it cannot be decoded, and nothing changed.
	set    func(s *step, r *record.Record) bool
	remove func(s *step, k record.Key, revision uint64)
}

// scopes are those that a view shows of a kind, from the first to the last.
type scopes struct{ first, last uint32 }

const anyRegion = math.MaxUint32

// shows reports whether the view shows a record.
func (v *Shown) shows(k *record.Key) bool {
	shard, _ := k.Kind.Shard()
	return v.set != nil && k.Shard == shard && k.Scope >= v.scopes.first && k.Scope <= v.scopes.last
}

// Watch says how watches show a kind; the zero value: not at all.
type Watch struct {
	Kind pb.Kind // of its events
	// Access is what a caller must be allowed to watch.
	Access access.Thing
	// value is nil for kinds whose events carry the stored message unchanged.
	value eventValue
}

// eventValue returns the message that an event carries for a record, given the region that owns the
// record. If it returns nil, FillEvent decodes the stored value instead.
type eventValue func(region string, in NamespaceKey, r *record.Record) proto.Message

// kinds has the row of each kind at its number. A row without keys must be whole, or the build fails.
var kinds = [...]Kind{
	record.KindTenant: {
		Words{"tenant", "tenant", "tenants", nil},
		[]access.Verb{access.VerbCreate, access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete, access.VerbAdmin},
		Shown{scopes{record.ScopePlaced, record.ScopePlaced}, (*step).setTenant, (*step).removeTenant},
		document[*pb.Tenant]{"TenantService/CreateTenant", (*pb.Tenant).GetName, validTenant, false},
		Watch{pb.Kind_KIND_TENANT, access.KindTenant, shownAs(showTenant)},
		Resource{valid.Label, normalTenant, putTenant, showTenant, &apart{inRegion, tenantsAt, "", removeTenant}},
		nil,
	},
	record.KindNamespace: {
		Words{"namespace", "namespace", "namespaces", nil},
		[]access.Verb{access.VerbCreate, access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete},
		Shown{scopes{record.ScopePlaced, record.ScopePlaced}, (*step).setNamespace, (*step).removeNamespace},
		document[*pb.Namespace]{"TenantService/CreateNamespace", namespaceName, validNamespace, false},
		Watch{pb.Kind_KIND_NAMESPACE, access.KindNamespace, shownAs(showNamespace)},
		Resource{valid.Label, normalNamespace, putNamespace, showNamespace, &apart{inTenant, namespacesAt, "", removeNamespace}},
		nil,
	},
	record.KindNode: {
		Words{"node", "node", "nodes", nil},
		nil,
		Shown{scopes{record.ScopeRegion, record.ScopeRegion}, (*step).setNode, (*step).removeNode},
		nil,
		Watch{pb.Kind_KIND_NODE, access.KindCluster, nil},
		Resource{},
		nil,
	},
	record.KindRegion: {
		Words{"region", "region", "regions", nil},
		[]access.Verb{access.VerbCreate, access.VerbList, access.VerbDelete, access.VerbAdmin},
		Shown{scopes{record.ScopeRegion, record.ScopeRegion}, (*step).setRegion, (*step).removeRegion},
		nil,
		Watch{},
		Resource{},
		nil,
	},
	record.KindBackupSchedule: backupScheduleKind(),
	record.KindPlacement: {
		Words{"placement", "placement", "placements", nil},
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete},
		Shown{},
		document[*pb.Placement]{"ResourceService/PutResource", placementName, validPlacement, false},
		Watch{pb.Kind_KIND_PLACEMENT, access.KindPlacement, shownAs(showPlacement)},
		Resource{placementPrefix, normalPlacement, putPlacement, showPlacement, &apart{NamespaceOf, placementsAt, everyName, removePlacement}},
		nil,
	},
	record.KindInvitation: {Words{"invitation", "invitation", "invitations", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindDropped:    {Words{"dropped record", "dropped record", "dropped records", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindSuperseded: {Words{"superseded record", "superseded record", "superseded records", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindSetting:    {Words{"setting", "setting", "settings", nil}, nil, shownSettings, nil, Watch{}, Resource{}, nil},
	record.KindToken: {
		Words{"token", "token", "tokens", nil},
		[]access.Verb{access.VerbCreate, access.VerbList, access.VerbDelete},
		inPolicy, nil,
		Watch{},
		Resource{},
		nil,
	},
	record.KindRole:      roleKind(),
	record.KindBinding:   bindingKind(),
	record.KindAuditHead: {Words{"audit head", "audit head", "audit heads", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindMember:    {Words{"member", "member", "members", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindService: {
		Words{"the definition of service", "service definition", "service definitions", noDefinition},
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete, access.VerbDiscover},
		Shown{scopes{record.ScopePlaced, record.ScopePlaced}, (*step).setDefinition, (*step).removeDefinition},
		document[*pb.Service]{"RegistryService/PutService", (*pb.Service).GetName, validService, false},
		Watch{pb.Kind_KIND_SERVICE, access.KindService, nil},
		Resource{valid.Label, normalServiceResource, putServiceResource, nil, nil},
		nil,
	},
	record.KindInstance: {
		Words{"instance", "instance", "instances", noInstanceNamed},
		[]access.Verb{access.VerbPut, access.VerbList, access.VerbDelete, access.VerbHeartbeat},
		Shown{scopes{record.ScopeRegion, anyRegion}, (*step).setInstance, (*step).removeInstance},
		document[*pb.Instance]{"RegistryService/RegisterInstance", instanceTitle, validInstance, false},
		Watch{pb.Kind_KIND_INSTANCE, access.KindInstance, nil},
		Resource{},
		nil,
	},
	record.KindCheck: {
		Words{"check", "check", "checks", nil},
		nil, // it is written with its instance
		Shown{scopes{record.ScopeRegion, anyRegion}, (*step).setCheck, (*step).removeCheck},
		nil,
		Watch{pb.Kind_KIND_CHECK, access.KindInstance, nil},
		Resource{},
		nil,
	},
	record.KindCheckStatus: {
		Words{"the status of check", "check status", "check statuses", nil},
		nil,
		Shown{scopes{record.ScopeRegion, anyRegion}, (*step).setStatus, (*step).removeStatus},
		nil,
		Watch{pb.Kind_KIND_CHECK_STATUS, access.KindInstance, nil},
		Resource{},
		nil,
	},
	record.KindRoute: {
		Words{"route", "route", "routes", nil},
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete},
		Shown{scopes{record.ScopePlaced, record.ScopePlaced}, setRoute, (*step).removePolicy},
		document[*pb.Route]{"RegistryService/PutRoute", (*pb.Route).GetName, validRoute, false},
		Watch{pb.Kind_KIND_ROUTE, access.KindRoute, nil},
		Resource{valid.Label, normalRouteResource, putRouteResource, showRoute, nil},
		nil,
	},
	record.KindConfig: {
		Words{"config entry", "config entry", "config entries", nil},
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete},
		Shown{}, // the store answers for it: content may be large
		document[*pb.Config]{"ConfigService/PutConfig", (*pb.Config).GetName, validConfig, false},
		Watch{pb.Kind_KIND_CONFIG, access.KindConfig, configEvent},
		Resource{valid.ConfigName, normalConfigResource, putConfigResource, showConfig, nil},
		nil,
	},
	record.KindSchema: placedKind[*pb.Schema]{
		kind: record.KindSchema, event: pb.Kind_KIND_SCHEMA, words: Words{"schema", "schema", "schemas", nil}, judges: true, normal: format.CheckSchema,
	}.row(),
	record.KindGateway: placedKind[*pb.Gateway]{
		kind: record.KindGateway, event: pb.Kind_KIND_GATEWAY, words: Words{"gateway", "gateway", "gateways", nil}, normal: normalGateway,
	}.row(),
	record.KindCertificate: certificateKind(),
	record.KindWebhook:     webhookKind(),
	record.KindDiscovery:   discoveryKind(),
	record.KindFlag:        flagKind(),
	record.KindOverride:    overrideKind(),
	record.KindSecret:      secretKind(),
	record.KindConsumer:    consumerKind(),
	record.KindIntention:   intentionKind(),
	record.KindMesh:        meshKind(),
	record.KindFailover:    failoverKind(),
	record.KindFrontend:    frontendKind(),
	record.KindFault:       trafficKind(record.KindFault, pb.Kind_KIND_FAULT, Words{"fault", "fault", "faults", nil}, serviceTargets, policy.NormalizeFault),
	record.KindResilience: trafficKind(record.KindResilience, pb.Kind_KIND_RESILIENCE,
		Words{"resilience", "resilience policy", "resilience policies", nil}, serviceTargets, policy.NormalizeResilience),
	record.KindTransform: trafficKind(record.KindTransform, pb.Kind_KIND_TRANSFORM, Words{"transform", "transform", "transforms", nil}, serviceTargets, policy.NormalizeTransform),
	record.KindTelemetry: trafficKind(record.KindTelemetry, pb.Kind_KIND_TELEMETRY, Words{"telemetry", "telemetry policy", "telemetry policies", nil},
		allTargets, policy.NormalizeTelemetry),
	record.KindWAF:    trafficKind(record.KindWAF, pb.Kind_KIND_WAF, Words{"waf", "waf", "wafs", nil}, serviceTargets, policy.NormalizeWAF),
	record.KindLimit:  trafficKind(record.KindLimit, pb.Kind_KIND_LIMIT, Words{"limit", "limit", "limits", nil}, serviceTargets, policy.NormalizeLimit),
	record.KindAccess: trafficKind(record.KindAccess, pb.Kind_KIND_ACCESS, Words{"access", "access policy", "access policies", nil}, serviceTargets, policy.NormalizeAccess),
	record.KindSummary: {
		Words{"summary", "summary", "summaries", nil},
		nil,
		Shown{scopes{record.ScopeRegion + 1, anyRegion}, (*step).setSummary, (*step).removeSummary}, // what this region has the view counts itself
		nil,
		Watch{pb.Kind_KIND_SUMMARY, access.KindService, nil},
		Resource{},
		nil,
	},
	record.KindAuthority:     {Words{"key", "key", "keys", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindSecretValue:   {Words{"secret version", "secret version", "secret versions", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindSecretReplica: {Words{"secret replica", "secret replica", "secret replicas", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},

	record.KindAccessReplica:      {Words{"access replica", "access replica", "access replicas", nil}, nil, sharedInPolicy, nil, Watch{}, Resource{}, nil},
	record.KindReplicaDigest:      {Words{"replica digest", "replica digest", "replica digests", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindCertificateReplica: {Words{"certificate replica", "certificate replica", "certificate replicas", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},

	record.KindApplySet:      {Words{"set entry", "set entry", "set entries", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindACMEChallenge: challengeKind(),
	record.KindVaultEngine:   {Words{"Vault mount record", "Vault mount record", "Vault mount records", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},

	record.KindKV: {
		Words{"key", "key", "keys", nil},
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbWatch, access.VerbDelete, access.VerbAdmin},
		Shown{}, // package api/keyspace reads and watches keys in the store
		nil,
		Watch{},
		Resource{},
		nil,
	},
	record.KindSession: {Words{"session", "session", "sessions", nil}, nil, Shown{}, nil, Watch{}, Resource{}, nil},
	record.KindPreparedQuery: {
		Words{"prepared query", "prepared query", "prepared queries", nil},
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete},
		Shown{scopes{record.ScopeRegion, record.ScopeRegion}, (*step).setQuery, (*step).removeQuery},
		nil,
		Watch{},
		Resource{},
		nil,
	},
	record.KindEvent: {
		Words{"event", "event", "events", nil},
		[]access.Verb{access.VerbCreate, access.VerbList},
		Shown{},
		nil,
		Watch{},
		Resource{},
		nil,
	},
	record.KindRollout: {
		Words{"the rollout of", "rollout", "rollouts", nil},
		nil, // it is written with its policy
		Shown{scopes{record.ScopeRegion, record.ScopeRegion}, setRollout, (*step).removePolicy},
		nil,
		Watch{},
		Resource{},
		nil,
	},
}

// nothing is the row of a kind that is not known.
var nothing Kind

// KindOf gives the row of a kind; that of one which this version does not know is zero.
func KindOf(k record.Kind) *Kind {
	if int(k) < len(kinds) {
		return &kinds[k]
	}
	return &nothing
}

// WatchedAs finds a kind by what its events call it; 0: watches show none of that name.
func WatchedAs(kind pb.Kind) record.Kind {
	if kind == pb.Kind_KIND_UNSPECIFIED {
		return 0
	}
	return record.Kind(max(0, slices.IndexFunc(kinds[:], func(k Kind) bool { return k.Watch.Kind == kind })))
}

// WatchedTogether lists what a caller must be allowed to watch everything that a namespace shows.
func WatchedTogether() []access.Thing {
	var all []access.Thing
	for _, k := range kinds[record.FirstDataKind:] {
		if k.Watch.Access != nil && !slices.Contains(all, k.Watch.Access) {
			all = append(all, k.Watch.Access)
		}
	}
	return all
}

// ResourceTraits describes how the resource API treats a kind.
type ResourceTraits struct {
	// InTenant and InNamespace report what the resources belong to.
	InTenant, InNamespace bool
	// RegionWide is true if the tenant can be access.AllTenants.
	RegionWide bool
	// ConditionalPut and ConditionalDelete are true if the write supports an expected revision.
	ConditionalPut, ConditionalDelete bool
}

// TraitsOf returns the traits of a kind that the resource API supports.
func TraitsOf(k record.Kind) ResourceTraits {
	in, apart := RefTo(k, "", "", ""), KindOf(k).Resource.apart
	return ResourceTraits{
		InTenant: in.Tenant != "", InNamespace: in.Namespace != "", RegionWide: rbac.Holds(record.Key{Kind: k}),
		ConditionalPut: apart == nil || apart.all == "", ConditionalDelete: apart == nil,
	}
}

// SourceField returns the name of the field that says where a resource was written. It is `origin` in
// kinds for which `source` has another meaning.
func SourceField(d protoreflect.MessageDescriptor) protoreflect.Name {
	if f := d.Fields().ByName("origin"); f != nil && f.Message() != nil && f.Message().Name() == "Source" {
		return "origin"
	}
	return "source"
}

type originated interface {
	proto.Message
	dated
	GetOrigin() *pb.Source
}

// withOrigin makes a message with the field `origin` Historic.
type withOrigin struct{ originated }

func (o withOrigin) GetSource() *pb.Source { return o.GetOrigin() }
