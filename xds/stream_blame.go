package xds

import (
	"time"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// blame is the record that probably causes clients to reject a version of a resource.
type blame struct {
	version   uint64
	reason    string
	from      registry.Ref
	writtenAt uint64
	// settled is set if the record was blamed for an earlier version already, or is a security policy
	// without which a proxy accepted the host.
	settled bool
}

// blamed returns the record that is blamed for the newest version. The caller holds the lock of the
// cache.
func (e *entry) blamed() registry.Ref {
	if b := e.blame.Load(); b != nil && b.version == e.res.version {
		return b.from
	}
	return registry.Ref{}
}

// origin finds the record to blame for the newest version of a resource, and remembers it. That is
// the one that was written last, unless the resource was rejected for the same reason before.
func (s *session) origin(j judgement) registry.Ref {
	v := s.latest.Load()
	if s.variant != nil {
		v = s.variant.publisher.latest.Load()
	}
	s.cache.mu.RLock()
	p, version := s.tenant.pieceOf(j.sub.typ, j.entry, nil), j.entry.res.version
	s.cache.mu.RUnlock()
	before, refused := j.entry.blame.Load(), j.entry.refused.Load()
	if v == nil || refused == nil {
		return registry.Ref{}
	}
	if before != nil && before.version == version && (before.settled || !j.security) {
		return before.from
	}
	b := &blame{version: version, reason: refused.text}
	var shapers []registry.Ref
	p.eachShaper(&s.subscriber, ir.NewShapers(v, s.client.namespace.Tenant, time.Now()), func(ref registry.Ref) { shapers = append(shapers, ref) })
	for _, ref := range shapers {
		at := v.WrittenAt(ref)
		if before != nil && before.version != version && before.from == ref && before.writtenAt == at && before.reason == b.reason {
			b.from, b.writtenAt, b.settled = ref, at, true
			break
		}
		if (at > b.writtenAt || b.from.Name == "") && (!j.security || isSecurity(ref.Kind)) {
			b.from, b.writtenAt, b.settled = ref, at, j.security
		}
	}
	j.entry.blame.Store(b)
	return b.from
}

func isSecurity(kind record.Kind) bool { return kind == record.KindAccess || kind == record.KindWAF }

// probably names the record that is blamed for a resource, as the end of a clause.
func probably(e *entry) string {
	if from := recordText(e.blamed()); from != "" {
		return ", probably because of " + from
	}
	return ""
}

// secretText names a secret for people: its file, or its record.
func secretText(name string) string {
	if _, certificate, ok := resources.ParseCertificateName(name); ok {
		return "certificate " + certificate
	}
	switch name {
	case resources.WorkloadSecret:
		return "the workload certificate"
	case resources.RootsSecret:
		return "the roots of the mesh"
	}
	return "certificate file " + resources.FileOf(name)
}
