package browse

import (
	"strings"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// name identifies a record as the API does.
type name struct{ kind, tenant, namespace, name string }

func nameOf(ref registry.Ref) name {
	return name{ref.Kind.Name(), ref.Tenant, ref.Namespace, ref.Name}
}

// visibleChange returns the name under which an event is reported. ok is false if the event is not
// reported, or not to this principal.
func visibleChange(v *registry.View, who *access.Principal, e *record.Event) (n name, deleted, ok bool) {
	key := &e.Record.Key
	deleted = e.Type == record.EventDelete
	if key.Shard == record.ShardSystem {
		n, ok = systemName(v, who, key)
		return n, deleted, ok
	}
	in, ok := v.NamespaceNamed(key.Tenant, key.Namespace)
	if !ok {
		return name{}, false, false
	}
	ref := registry.Ref{NamespaceKey: in, Kind: key.Kind, Name: key.Name}
	switch guard := registry.KindOf(key.Kind).Watch.Access; {
	case guard == access.KindInstance:
		return instanceChange(v, who, in, key)
	case key.Kind == record.KindRollout, key.Kind == record.KindOverride:
		kind, policy, _ := strings.Cut(key.Name, "/")
		return nameOf(ref), deleted, maySee(who, record.KindNamed(kind), in, policy)
	default:
		return nameOf(ref), deleted, guard != nil && maySee(who, guard, in, key.Name)
	}
}

// instanceChange reports a change of an instance, a check or a check status. A principal that may
// list only the service is told that the service has changed, because its counts may have.
func instanceChange(v *registry.View, who *access.Principal, in registry.NamespaceKey, key *record.Key) (n name, deleted, ok bool) {
	service, rest, _ := strings.Cut(key.Name, "/")
	id, _, _ := strings.Cut(rest, "/")
	ref := registry.Ref{NamespaceKey: in, Kind: record.KindInstance, Name: registry.InstanceName(service, id)}
	if maySee(who, ref.Kind, in, ref.Name) {
		_, exists := v.Instance(in.Service(service).InstanceIn(key.Scope, id))
		return nameOf(ref), !exists, true
	}
	ref.Kind, ref.Name = record.KindService, service
	return nameOf(ref), false, may(who, access.VerbList, ref.Kind, in, service)
}

// systemName names a record of the system shard, and reports whether a principal may see it.
func systemName(v *registry.View, who *access.Principal, key *record.Key) (name, bool) {
	var region registry.NamespaceKey
	issuer, isIssuer := strings.CutPrefix(key.Name, rbac.IssuerPrefix)
	switch ref := (registry.Ref{Kind: key.Kind, Name: key.Name}); {
	case registry.IsResource(key.Kind):
		in, ok := placeOf(v, key)
		ref.NamespaceKey, ref.Name = in, registry.NameOf(key)
		return nameOf(ref), ok && (maySee(who, ref.Kind, in, ref.Name) || belongsTo(who, ref))
	case key.Kind == record.KindToken:
		return tokenName(v.Policy(), who, key)
	case key.Kind == record.KindSetting && isIssuer:
		return name{kind: access.KindIssuer.Name(), name: issuer}, maySee(who, access.KindIssuer, region, issuer)
	case key.Kind == record.KindNode || key.Kind == record.KindMember:
		return nameOf(ref), maySee(who, access.KindCluster, region, "")
	default:
		return nameOf(ref), key.Kind == record.KindRegion && maySee(who, key.Kind, region, "")
	}
}

// placeOf returns the tenant and the namespace of a resource of the system shard, as far as its kind
// has them. It returns false if the tenant has been deleted.
func placeOf(v *registry.View, key *record.Key) (in registry.NamespaceKey, ok bool) {
	switch scope := registry.RefTo(key.Kind, "", "", ""); {
	case scope.Tenant == "":
		return in, true
	case key.Tenant != 0:
		in.Tenant, ok = v.TenantName(key.Tenant)
	case scope.Namespace == "":
		if id, _, valid := rbac.SplitName(key.Name); valid {
			in.Tenant, ok = v.Policy().TenantName(id)
		}
	default: // a placement: the tenant's UID, the namespace and the prefix
		uid, rest, _ := strings.Cut(key.Name, "/")
		in.Namespace, _, _ = strings.Cut(rest, "/")
		for t := range v.Tenants() {
			if t.GetUid() == uid {
				in.Tenant, ok = t.GetName(), true
				break
			}
		}
	}
	return in, ok
}

// tokenName names a token by the record that reserves its name. A login has no such record, and is
// named by its accessor. So is a revoked token, which cannot be told from a login that has ended.
func tokenName(policy *rbac.Policy, who *access.Principal, key *record.Key) (name, bool) {
	ref := registry.Ref{Kind: key.Kind}
	if tenant, token, ok := rbac.ReservedName(key.Name); ok {
		ref.Name = token
		ref.Tenant, ok = policy.TenantName(tenant)
		return nameOf(ref), ok && maySee(who, ref.Kind, ref.NamespaceKey, token)
	}
	accessor, ok := rbac.AccessorOf(key.Name)
	if t, exists := policy.Token(accessor); !ok || exists && !t.IsLogin() {
		return name{}, false
	}
	ref.Tenant, ref.Name = access.AllTenants, accessor
	return nameOf(ref), who.RegionWide(access.VerbList, ref.Kind)
}

// belongsTo reports whether a reference names a tenant or a namespace that ListTenants or
// ListNamespaces shows to a principal because of a binding in it.
func belongsTo(who *access.Principal, ref registry.Ref) bool {
	switch {
	case !ref.Kind.Numbered():
		return false
	case ref.Tenant == "":
		return who.Rights.Includes(ref.Name, "") || may(who, access.VerbList, ref.Kind, registry.NamespaceKey{Tenant: ref.Name}, ref.Name)
	default:
		return who.Rights.Includes(ref.Tenant, ref.Name)
	}
}

// maySee reports whether a principal may watch or list one record.
func maySee(who *access.Principal, kind access.Thing, in registry.NamespaceKey, name string) bool {
	return may(who, access.VerbWatch, kind, in, name) || may(who, access.VerbList, kind, in, name)
}

func may(who *access.Principal, verb access.Verb, kind access.Thing, in registry.NamespaceKey, name string) bool {
	return who.Allows(access.Request{Verb: verb, Kind: kind, Tenant: in.Tenant, Namespace: in.Namespace, Name: name, Match: access.MatchName})
}
