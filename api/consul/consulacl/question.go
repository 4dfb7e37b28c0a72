package consulacl

import (
	"slices"

	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// Question asks for one kind of access, in Consul's terms.
type Question struct {
	// Resource is that of a rule, or "intention".
	Resource, Name string
	// Access is "read", "write", or for a key "list".
	Access string
	// Registered is set for a service or node that is in the catalog. Other APIs reach it by its name in the
	// registry, so the spelling does not count.
	Registered bool `json:",omitempty"`
}

// Allowed reports whether a principal has the access in a namespace. known is false for an invalid question.
func (q Question) Allowed(p *access.Principal, tenant, namespace string) (allowed, known bool) {
	verb, known := map[string]access.Verb{"read": access.VerbGet, "list": access.VerbList, "write": access.VerbPut}[q.Access]
	allows := func(kind access.Thing, names ...string) bool {
		return !slices.ContainsFunc(names, func(name string) bool {
			return !p.Allows(access.Request{Verb: verb, Kind: kind, Tenant: tenant, Namespace: namespace}.ForName(name))
		})
	}
	spelled := q.Registered || allows(access.KindConsulACL, spellings[q.Resource]+q.Name)
	switch q.Resource {
	case "intention":
		names := IntentionNamesOf(q.Name)
		return allows(access.KindConsulACL, names[:]...), known
	case service:
		return spelled && allows(access.KindInstance, consulname.Service(q.Name)+"/"), known
	case node:
		return spelled && allows(access.KindInstance, nodeInstances+consulname.Node(q.Name)), known
	}
	t := targets[q.Resource]
	if t == nil {
		return false, false
	}
	pattern, _ := Rule{Resource: q.Resource, Name: q.Name}.pattern() // only those of services and nodes can fail
	return allows(t.kind, pattern.Name), known
}
