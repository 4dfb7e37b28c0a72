package intention

import (
	"net/http"
	"slices"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/core"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// onAll returns the request for a verb on all intentions of a namespace.
func onAll(verb access.Verb, ns registry.NamespaceKey) access.Request {
	return access.Request{Verb: verb, Kind: record.KindIntention, Tenant: ns.Tenant, Namespace: ns.Namespace, Match: access.MatchPrefix}
}

// rules decides for a Consul token whose access to intentions depends on their services.
type rules struct {
	r  *endpoint.Request
	ns registry.NamespaceKey
}

// apply reports whether the caller has such a token. For any other caller, the native permissions decide.
func (u rules) apply(verb access.Verb) bool {
	return endpoint.OwnsToken(u.r.Caller, u.ns) && !u.r.Caller.Current().Allows(onAll(verb, u.ns))
}

// needs returns the permissions for a verb on the intentions of a service. To read those of `*`, a token must be able to
// read some, and to write them, all.
func (u rules) needs(verb access.Verb, service string) []access.Request {
	on := func(name string) access.Request {
		return core.On(verb, access.KindConsulACL, u.ns.Tenant, u.ns.Namespace, name)
	}
	switch {
	case service != wildcard:
		names := consulacl.IntentionNamesOf(service)
		return []access.Request{on(names[0]), on(names[1])}
	case verb == access.VerbGet:
		return []access.Request{on(consulacl.NameSomeIntentions)}
	}
	return []access.Request{onAll(verb, u.ns)}
}

func (u rules) reads(service string) bool {
	lacks := func(r access.Request) bool { return !u.r.Caller.Current().Allows(r) }
	return !u.apply(access.VerbList) || !slices.ContainsFunc(u.needs(access.VerbGet, service), lacks)
}

// requireRead fails unless the caller may read the intentions of a service.
func (u rules) requireRead(service string) error {
	if !u.apply(access.VerbList) {
		return nil
	}
	return u.r.Caller.DecideAll(u.needs(access.VerbGet, service))
}

// shows reports whether the caller may read an intention, which either of its ends allows.
func (u rules) shows(x *item) bool {
	ownSource := x.SourceNS == u.ns.Namespace && x.SourcePartition == "" && x.SourcePeer == ""
	return u.reads(x.DestinationName) || ownSource && u.reads(x.SourceName)
}

// requireService is for the endpoints that decide a call. They need a verb on its destination, and none on intentions.
func (u rules) requireService(verb access.Verb, service string) error {
	if !endpoint.OwnsToken(u.r.Caller, u.ns) {
		return nil
	}
	on := func(kind access.Thing, name string) access.Request {
		return core.On(verb, kind, u.ns.Tenant, u.ns.Namespace, name)
	}
	needs := []access.Request{on(access.KindConsulACL, consulacl.ServiceNames+service)}
	if service != wildcard {
		needs = append(needs, on(access.KindInstance, nativeName(service)+"/"))
	}
	return u.r.Caller.DecideAll(needs)
}

// admitWrite rejects a caller before an error reveals what exists. destination is empty if the request has only an ID.
func (u rules) admitWrite(destination string) error {
	verb := writeVerb(u.r.HTTP.Method)
	switch {
	case !u.apply(verb):
		return u.r.Caller.Decide(onAll(verb, u.ns).ForAnyName())
	case destination == "":
		return u.r.Caller.DecideAll(u.needs(access.VerbGet, wildcard))
	}
	return u.r.Caller.DecideAll(u.needs(verb, destination))
}

// allowChange lets the rest of the request write the records of a change, if the token may write the intentions of its
// destination. They apply to every spelling of that name, so the token must cover those that are in use.
func (u rules) allowChange(v *registry.View, s *state, c change, p *plan) error {
	verb, changed := writeVerb(u.r.HTTP.Method), slices.Concat(c.put, c.remove)
	if !u.apply(verb) {
		return nil
	}
	destination, spellings := changed[0].DestinationName, map[string]bool{}
	for in := range v.Instances(u.ns.Tenant, u.ns.Namespace, registry.Filter{Service: nativeName(destination)}) {
		spellings[convert.ServiceName(in.Instance)] = true
	}
	siblings := s.to(destination)
	if len(spellings) == 0 {
		changed = append(changed, siblings...)
	}
	for _, x := range changed {
		spellings[x.DestinationName] = true
	}
	for name := range spellings {
		if err := u.r.Caller.DecideAll(u.needs(verb, name)); err != nil {
			return err
		}
	}
	var ranges []access.NameRange
	allow := func(name string) {
		verbs := []access.Verb{access.VerbPut, access.VerbDelete}
		ranges = append(ranges, access.NameRange{Kind: record.KindIntention, Verbs: verbs, From: name, To: name + "\x00"})
	}
	for _, x := range p.puts {
		allow(x.Name)
	}
	for _, x := range siblings {
		for _, r := range x.records {
			allow(r.Message.GetName())
		}
	}
	u.r.Namespace = u.ns
	u.r.Caller.Principal = u.r.Extended(ranges...)
	return nil
}

// filteredHeader returns the header of a list from which the rules may have removed something.
func filteredHeader(filtered bool) http.Header {
	if !filtered {
		return nil
	}
	return http.Header{"X-Consul-Results-Filtered-By-Acls": {"true"}}
}
