package owned

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// A transaction has no conditions and no deletions, so it writes only records that the owner already has. A new route
// or policy is first created as a placeholder that affects no request. An obsolete one becomes a placeholder in the
// transaction, and is deleted afterwards.

// slot is a kind of policy and a target.
type slot struct {
	kind          record.Kind
	target        pb.TargetKind
	gateway, name string
}

// slotOf returns the slot of a policy, and whether it has room for only one.
func slotOf(x *item) (at slot, exclusive bool) {
	policy, ok := registry.ResourceRecord(x.Resource).(registry.TrafficPolicy)
	if !ok {
		return at, false
	}
	t := policy.GetTarget()
	return slot{x.kind, t.GetKind(), t.GetGateway(), t.GetName()}, !registry.Repeats(x.kind)
}

func parkable(x *item) bool {
	return x.Resource != nil && (x.kind == record.KindRoute || registry.IsTrafficKind(x.kind))
}

// parked returns the placeholder for a route or policy.
func (p *pass) parked(x *item) *item {
	unused := fmt.Sprintf("unused-%.12x", sha256.Sum256([]byte(x.name)))
	m := proto.Clone(messageOf(x.kind, x.Resource))
	if policy, ok := m.(registry.TrafficPolicy); ok {
		t := policy.GetTarget()
		if t.Name = unused; t.GetKind() == pb.TargetKind_TARGET_KIND_NAMESPACE {
			t.Kind = pb.TargetKind_TARGET_KIND_SERVICE
		}
	} else {
		m = &pb.Route{Tenant: p.config.Tenant, Namespace: p.config.Namespace, Name: x.name, Hosts: []string{unused + ".invalid"}, Answer: &pb.Answer{Status: 404}}
	}
	return &item{key: x.key, Document: Document{Resource: registry.ResourceOf(x.kind, m)}}
}

// writtenAlone reports whether an item needs its own change message or a rollout.
func writtenAlone(x *item) bool {
	return x.kind == record.KindCertificate || registry.WantsRollout(x.Resource)
}

// displaced returns the obsolete policies whose targets one of the items takes.
func displaced(items, obsolete []*item) []*item {
	taken := map[slot]bool{}
	for _, x := range items {
		at, exclusive := slotOf(x)
		taken[at] = exclusive
	}
	return slices.DeleteFunc(slices.Clone(obsolete), func(x *item) bool {
		at, _ := slotOf(x)
		return !taken[at]
	})
}

// interdependent reports whether requests could see a mixture of old and new records between separate writes.
func (p *pass) interdependent(items, obsolete []*item) bool {
	items = slices.DeleteFunc(slices.Clone(items), writtenAlone)
	updates := slices.ContainsFunc(items, func(x *item) bool { return p.entries[x.key].exists() })
	return updates && (len(items) > 1 || slices.ContainsFunc(obsolete, parkable)) || len(displaced(items, obsolete)) > 0
}

// writeTogether writes items in as few transactions as possible. It returns those that are left to separate writes.
func (p *pass) writeTogether(ctx context.Context, items, obsolete []*item) []*item {
	var before, members []*item
	for _, x := range items {
		switch {
		case !writtenAlone(x) && (parkable(x) || p.entries[x.key].exists()):
			members = append(members, x)
		case !exposes(x.kind): // a new gateway comes last
			before = append(before, x)
		}
	}
	p.writeSeparately(ctx, before)
	members, steps := p.plan(ctx, members, obsolete)
	if len(steps) == 0 || p.again || !p.claim(ctx, members) {
		return items
	}
	for _, step := range steps {
		var together []*item
		for _, i := range step.GetDocuments() {
			together = append(together, members[i])
		}
		if !step.GetTransaction() || !p.mayExpose(ctx, together) || !p.commit(ctx, together) {
			break
		}
	}
	return items
}

// plan rejects the invalid items. It returns the others along with the placeholders of obsolete records, and their
// transactions. There are none if a transaction is unnecessary, or if the region cannot plan it.
func (p *pass) plan(ctx context.Context, items, obsolete []*item) ([]*item, []*pb.ApplyStep) {
	for atomic := true; ; {
		items = slices.DeleteFunc(items, func(x *item) bool { return !p.waits(x) })
		leaving := displaced(items, obsolete)
		if atomic = atomic && !slices.ContainsFunc(p.items, func(x *item) bool { return x.State != "" && x.State != Written }); atomic {
			leaving = append(leaving, slices.DeleteFunc(removable(obsolete), func(x *item) bool { return slices.Contains(leaving, x) })...)
		}
		members := slices.Clone(items)
		for _, x := range leaving {
			members = append(members, p.parked(x))
		}
		if len(items) == 0 || len(members) == 1 {
			return nil, nil
		}
		response, err := p.check(ctx, members)
		if err != nil {
			p.postpone(items, err)
			return nil, nil
		}
		var rejected []int
		for i, result := range response.GetResults() {
			if result.GetError() != nil {
				rejected = append(rejected, i)
			}
		}
		switch {
		case len(rejected) > 0 && rejected[len(rejected)-1] >= len(items):
			p.cannotPark = true
			return nil, nil
		case len(rejected) == 0 && (len(response.GetSteps()) == 1 || !atomic):
			return members, response.GetSteps()
		}
		for _, i := range rejected {
			e := response.GetResults()[i].GetError()
			kind, _ := fault.KindNamed(e.GetKind())
			p.fail(items[i], &fault.Error{Kind: kind, Field: e.GetField(), Message: e.GetMessage(), Hint: e.GetHint()})
		}
		atomic = false // an obsolete policy must outlast the routes that it protects
	}
}

// postpone keeps items from being written separately after a temporary error, unless the namespace has several
// homes, of which only one may be down.
func (p *pass) postpone(items []*item, err error) {
	homes := map[string]bool{}
	for k, e := range p.entries {
		if e.exists() && hasHome(k.kind) {
			homes[e.home] = true
		}
	}
	if temporary(err) && len(homes) == 1 {
		for _, x := range items {
			p.fail(x, err)
		}
	}
}

// removable returns the obsolete records that a transaction can disable. Policies must outlast an obsolete gateway,
// which has no placeholder.
func removable(obsolete []*item) []*item {
	gateway := slices.ContainsFunc(obsolete, func(x *item) bool { return x.kind == record.KindGateway })
	return slices.DeleteFunc(slices.Clone(obsolete), func(x *item) bool { return !parkable(x) || gateway && !exposes(x.kind) })
}

func (p *pass) check(ctx context.Context, items []*item) (*pb.CheckResourcesResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, homeTimeout)
	defer cancel()
	return p.resources.CheckResources(ctx, &pb.CheckResourcesRequest{Documents: documentsOf(items), AtOnce: true})
}

func documentsOf(items []*item) (all []*pb.Document) {
	for _, x := range items {
		all = append(all, &pb.Document{Value: &pb.Document_Resource{Resource: registry.Replacement(x.Resource)}})
	}
	return all
}

// claim creates the placeholders of new records, and confirms that the others are unchanged in their homes.
func (p *pass) claim(ctx context.Context, items []*item) (ok bool) {
	var claims []*item
	for _, x := range items {
		if !p.entries[x.key].exists() {
			x = p.parked(x)
		}
		claims = append(claims, x)
	}
	// New records come first, so that the transaction follows the confirmation closely.
	isNew := func(x *item) bool { return !p.entries[x.key].exists() }
	existing := slices.DeleteFunc(slices.Clone(claims), isNew)
	outcomes := p.each(ctx, slices.DeleteFunc(claims, func(x *item) bool { return !isNew(x) }), p.put)
	outcomes = append(outcomes, p.each(ctx, existing, func(ctx context.Context, x *item) outcome { return p.verify(ctx, x, p.entries[x.key].revision) })...)
	ok = true
	for _, o := range outcomes {
		ok = ok && o.err == nil && !o.stale && o.notOurs == "" && o.rollout == nil
		p.cannotPark = p.cannotPark || o.err != nil && !temporary(o.err)
	}
	return ok
}

// commit writes one transaction.
func (p *pass) commit(ctx context.Context, items []*item) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, homeTimeout)
	defer cancel()
	response, err := p.resources.ApplyResources(ctx, &pb.ApplyResourcesRequest{Documents: documentsOf(items), AtOnce: true, Options: p.options("")})
	for _, x := range items {
		o := outcome{err: err}
		if err == nil {
			o = p.written(x, response.GetHeader())
		}
		if p.note(x, o); p.wanted[x.key] == x && (err == nil || temporary(err)) { // separate writes attribute any other error
			p.settle(x, o)
		}
	}
	return err == nil
}
