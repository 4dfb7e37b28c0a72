package discovery

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// maxListed is the number of problems that a status lists.
const maxListed = 100

// problemKind is the step that found a problem. Those of whole services are listed first.
type problemKind int

const (
	heldBack problemKind = iota
	unmatched
	emptySource
	ofService
	tooLarge
	ofProvider
	ofInstance
)

type problemKey struct {
	kind problemKind
	key  key
}

// problems holds what a worker does not import, and why. The zero value is empty.
type problems struct {
	all    map[problemKey]*pb.DiscoveryProblem
	listed []*pb.DiscoveryProblem // nil after a change
}

func (p *problems) set(k problemKey, object, reason string) {
	object, reason = clip(object), clip(reason)
	if old := p.all[k]; old.GetObject() == object && old.GetReason() == reason {
		return
	}
	if p.all == nil {
		p.all = map[problemKey]*pb.DiscoveryProblem{}
	}
	p.all[k], p.listed = &pb.DiscoveryProblem{Object: object, Reason: reason}, nil
}

func (p *problems) remove(k problemKey) {
	if p.all[k] != nil {
		delete(p.all, k)
		p.listed = nil
	}
}

func (p *problems) clear(kind problemKind) {
	for k := range p.all {
		if k.kind == kind {
			p.remove(k)
		}
	}
}

// list returns the first problems in a stable order. The result is never changed.
func (p *problems) list() []*pb.DiscoveryProblem {
	if p.listed != nil {
		return p.listed
	}
	keys := slices.SortedFunc(maps.Keys(p.all), func(a, b problemKey) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), strings.Compare(a.key.service, b.key.service), strings.Compare(a.key.id, b.key.id))
	})
	p.listed = make([]*pb.DiscoveryProblem, min(len(keys), maxListed))
	for i := range p.listed {
		p.listed[i] = p.all[keys[i]]
	}
	return p.listed
}
