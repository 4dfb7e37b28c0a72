package catalog

import (
	"weak"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// level is how much of an instance a caller may see.
type level uint8

const (
	hidden level = iota
	// discoverable omits the output, notes and definitions of checks, which a lookup does not show either.
	discoverable
	readable
	// mixed stands for a set of instances whose levels may differ.
	mixed
)

// checks removes the details that the level does not show.
func (l level) checks(checks []*wire.Check) []*wire.Check {
	if l != readable {
		for _, c := range checks {
			c.Output, c.Notes, c.Definition = "", "", wire.CheckProbe{}
		}
	}
	return checks
}

// sight is what a caller may see of the instances and nodes in a response. Callers with the same sight
// get the same response.
type sight struct {
	instances, nodes level
	// needsNode is set if the instances on hidden nodes are hidden too.
	needsNode bool
	// The other fields are set if a level is mixed. They are all that a decision depends on.
	role   access.Role
	within registry.NamespaceKey
	rights weak.Pointer[access.Rights]
}

// viewer decides what a principal may see in a namespace. A nil viewer sees everything.
type viewer struct {
	principal *access.Principal
	ns        registry.NamespaceKey
	// forwarded is set if the principal has a Consul token in another region, whose rules are in its limit.
	forwarded bool
	// filtered is set once an instance was hidden.
	filtered bool
}

// hasRules reports whether the principal has a Consul token. Its rules apply to names as they were registered.
func (v *viewer) hasRules() bool { return v != nil && (v.principal.Credential.Granted || v.forwarded) }

// denies reports whether the rules of a Consul token hide a name. names is consulacl.ServiceNames or
// consulacl.NodeNames. The empty name stands for any name.
func (v *viewer) denies(names, name string) bool {
	if !v.hasRules() {
		return false
	}
	need := v.request(access.VerbGet, access.KindConsulACL, names+name, access.MatchName)
	if name == "" {
		need.Match = access.MatchPrefix
	}
	if v.forwarded {
		return !v.principal.Limit.Allows(need)
	}
	return !v.principal.Allows(need)
}

// hides is denies for something that the response then omits.
func (v *viewer) hides(names, name string) bool {
	denied := v.denies(names, name)
	if denied {
		v.filtered = true
	}
	return denied
}

// of returns the level of an instance, or of the record of a node.
func (v *viewer) of(in *registry.InstanceView) level {
	if v.hasRules() {
		names, name := consulacl.ServiceNames, convert.ServiceName(in.Instance)
		if in.Key.Service.Name == consulname.NodeService {
			names, name = consulacl.NodeNames, convert.NodeName(in.Instance)
		}
		if v.hides(names, name) {
			return hidden
		}
	}
	return v.ofName(in.Key.Service.Name, in.Key.ID)
}

// ofName decides only on the names in the registry.
func (v *viewer) ofName(service, id string) level {
	l := v.level(service, id)
	if l == hidden {
		v.filtered = true
	}
	return l
}

// ofNode returns the level of a node. spelling is empty if it is not known.
func (v *viewer) ofNode(key, spelling string) level {
	if v.denies(consulacl.NodeNames, spelling) {
		return hidden
	}
	return v.level(consulname.NodeService, key)
}

// omitsNode reports whether the response omits a node.
func (v *viewer) omitsNode(key, spelling string) bool {
	return v.hides(consulacl.NodeNames, spelling) || v.ofName(consulname.NodeService, key) == hidden
}

// hidesNode reports whether everything on a node is hidden. A Consul token sees an instance only if it may read the node.
func (v *viewer) hidesNode(key, spelling string) bool {
	return v.hasRules() && v.omitsNode(key, spelling)
}

func (v *viewer) level(service, id string) level {
	switch {
	case v == nil || v.allows(access.VerbList, access.KindInstance, service+"/", access.MatchPrefix):
		return readable
	case v.allows(access.VerbGet, access.KindInstance, service+"/"+id, access.MatchName):
		return readable
	case v.allows(access.VerbDiscover, access.KindService, service, access.MatchName):
		return discoverable
	default:
		return hidden
	}
}

// ofService returns the level of all instances of a service, or of all services if it is empty.
func (v *viewer) ofService(service string) level {
	prefix, match := "", access.MatchPrefix
	if service != "" {
		prefix, match = service+"/", access.MatchName
	}
	switch {
	case v.allows(access.VerbList, access.KindInstance, prefix, access.MatchPrefix):
		return readable
	case v.allows(access.VerbGet, access.KindInstance, "", access.MatchAny):
		return mixed
	case service == "" && v.allows(access.VerbList, access.KindInstance, "", access.MatchAny):
		return mixed
	case v.allows(access.VerbDiscover, access.KindService, service, match):
		return discoverable
	case service == "":
		return mixed
	default:
		return hidden
	}
}

// sight returns the sight of a service, or of all services if it is empty.
func (v *viewer) sight(service string) sight {
	s := sight{instances: v.ofService(service), nodes: v.ofService(consulname.NodeService)}
	if v.denies(consulacl.ServiceNames, "") { // it depends on their spelling
		s.instances = mixed
	}
	if v.denies(consulacl.NodeNames, "") {
		s.nodes = mixed
	}
	s.needsNode = v.hasRules() && s.nodes != readable
	if p := v.principal; s.instances == mixed || s.nodes == mixed {
		s.role, s.within, s.rights = p.Role, registry.NamespaceKey{Tenant: p.Tenant, Namespace: p.Namespace}, weak.Make(p.Rights)
	}
	return s
}

func (v *viewer) allows(verb access.Verb, kind access.Thing, name string, match access.Match) bool {
	return v.principal.Allows(v.request(verb, kind, name, match))
}

func (v *viewer) request(verb access.Verb, kind access.Thing, name string, match access.Match) access.Request {
	return access.Request{Verb: verb, Kind: kind, Tenant: v.ns.Tenant, Namespace: v.ns.Namespace, Name: name, Match: match}
}

// Admit rejects a caller who may read nothing in a namespace and has no Consul token of it. It charges the others to its tenant.
func Admit(c *core.Caller, ns registry.NamespaceKey) error {
	v := viewer{principal: c.Current(), ns: ns}
	list := v.request(access.VerbList, access.KindInstance, "", access.MatchAny)
	for _, r := range [...]access.Request{
		list,
		v.request(access.VerbGet, access.KindInstance, "", access.MatchAny),
		v.request(access.VerbDiscover, access.KindService, "", access.MatchAny),
	} {
		if v.principal.Allows(r) {
			return c.Decide(r)
		}
	}
	return endpoint.AdmitFiltered(c, list)
}
