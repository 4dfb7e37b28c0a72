package xds

import (
	"supercluster/xds/pushtrace"
	"supercluster/xds/resources"
)

// batch is the changes of one publication. What is shared and puts apply first, then drops, then members, and every stream
// sees them at once.
type batch struct {
	shared  []shared
	puts    []put
	drops   []drop
	members []membership
	// before and after run under the lock of the cache, before and after the other changes.
	before, after []func(*publication)
	push          *pushtrace.Push // nil if the changes are not traced
}

type put struct {
	typ  resources.Type
	res  *resources.Resource
	host *hostSource
	as   *encoded // nil: not encoded yet
}

type drop struct {
	typ  resources.Type
	name string
}

// membership adds an entry to a wildcardSet, or removes it.
type membership struct {
	typ  resources.Type
	set  *wildcardSet
	name string
	in   bool
}

// add appends a later batch for the same resources.
func (b *batch) add(o batch) {
	b.shared, b.puts, b.drops, b.members = append(b.shared, o.shared...), append(b.puts, o.puts...), append(b.drops, o.drops...), append(b.members, o.members...)
	b.before, b.after = append(b.before, o.before...), append(b.after, o.after...)
}

func (b *batch) empty() bool {
	return len(b.shared)+len(b.puts)+len(b.members)+len(b.drops)+len(b.after) == 0
}

// shared is a resource that others have too: the entry becomes like theirs, and shares its bytes.
type shared struct {
	typ  resources.Type
	name string
	from *tenantResources
}

// share makes an entry like that of others, which may be gone.
func (p *publication) share(s shared) bool {
	from := s.from.tables[s.typ].entries[s.name]
	if from == nil || !from.exists {
		return p.drop(drop{s.typ, s.name})
	}
	res := &resources.Resource{Name: s.name, Version: from.res.version, Missing: from.res.missing}
	for _, secret := range from.secrets {
		p.share(shared{resources.Secret, secret, s.from})
		res.Secrets = append(res.Secrets, &resources.Resource{Name: secret})
	}
	return p.put(put{typ: s.typ, res: res, host: from.res.host, as: from.res})
}
