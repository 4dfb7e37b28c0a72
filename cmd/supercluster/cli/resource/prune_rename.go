package resource

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

// renameHint explains how to replace the obsolete member with which a document conflicts. It returns the
// empty string for other errors. The server's hint, to delete the old policy first, leaves its target unprotected.
func (r *applyRun) renameHint(ctx context.Context, x *applied, e *fault.Error) string {
	if !r.prune || e.Reason != fault.Taken {
		return ""
	}
	old := x.Item().Ref
	old.Name = e.Details["name"]
	if slices.ContainsFunc(r.all, func(y applied) bool { return y.Name == old.Name && y.Item().Ref == old }) {
		return ""
	}
	if state, err := r.set.get(ctx, memberOf(old)); err != nil || !state.GetMember() {
		return ""
	}
	change := fmt.Sprintf("remove the credentials of %q", old.Name)
	if tp, ok := x.Message.(registry.TrafficPolicy); ok {
		change = fmt.Sprintf("change the target of %q to a %s that does not exist", old.Name, spareTargetKind(x.Kind, tp.GetTarget()))
	}
	return fmt.Sprintf("--prune deletes %q only after writing. To rename it without a gap, copy the old and the new document into a separate file, "+
		"%s, apply that file with --at-once and without --prune, and run this command again", old.Name, change)
}

// spareTargetKind returns a kind of target that has a name, and accepts the fields of a policy for t.
func spareTargetKind(kind record.Kind, t *pb.Target) string {
	switch {
	case t.GetName() != "":
		return policy.TargetKindName(t.GetKind())
	case kind == record.KindTelemetry:
		return "gateway"
	default:
		return "service"
	}
}

// movedGuard is a protective policy whose document changes its target.
type movedGuard struct {
	document      *applied
	before, after registry.Item
	// left is the route or gateway that the stored version names, if any.
	left registry.Ref
	// exposes is the title of an obsolete route or gateway that needs the stored version.
	exposes string
}

// bridgeMovedGuards handles the documents that take a policy away from an obsolete route or gateway, which would serve
// requests without it until it is pruned. The transaction that moves the policy also writes a copy of its stored version.
// The copy is an obsolete member of the set, so this run or the next prunes it after its target.
func (p *pruner) bridgeMovedGuards(ctx context.Context, obsolete []registry.Ref, steps []applyStep) ([]applyStep, error) {
	exposing, err := p.exposingGuards(ctx, obsolete)
	if err != nil || len(exposing) == 0 {
		return steps, err
	}
	r := p.r
	var all []applied
	for i, x := range r.all {
		all = append(all, x)
		if at := slices.IndexFunc(exposing, func(g movedGuard) bool { return g.document == &r.all[i] }); at >= 0 {
			all = append(all, exposing[at].bridge())
			p.bridges = append(p.bridges, all[len(all)-1].Item().Ref)
		}
	}
	r.all = all
	if steps, err = r.plan(ctx, all); err != nil {
		return nil, err
	}
	for _, g := range exposing {
		bridge := g.bridge()
		together := func(s applyStep) bool {
			refs := membersOf(s.documents)
			return s.transaction && slices.Contains(refs, g.after.Ref) && slices.Contains(refs, bridge.Item().Ref)
		}
		if !slices.ContainsFunc(steps, together) {
			return nil, fault.New(fault.Invalid, "%s", g.document.Problem("its new target leaves "+g.exposes+" unprotected until that is pruned")).
				WithHint("give the policy a new name too, so that the old one is pruned last, or delete %s first", g.exposes)
		}
	}
	return steps, nil
}

// bridge returns the stored version of the policy under another name.
func (g movedGuard) bridge() applied {
	m := proto.Clone(g.before.Message).ProtoReflect()
	fields := m.Descriptor().Fields()
	for _, name := range []protoreflect.Name{"meta", "source", "rollout"} {
		m.Clear(fields.ByName(name))
	}
	sum := sha256.Sum256([]byte(g.before.Name + " " + g.exposes))
	name := fmt.Sprintf("%.40s-until-pruned-%x", g.before.Name, sum[:4])
	m.Set(fields.ByName("name"), protoreflect.ValueOfString(name))
	x := g.document
	return applied{Kind: x.Kind, Name: name, Message: m.Interface(), File: x.File, Line: x.Line}
}

// exposingGuards returns the moved policies that an obsolete route or gateway needs.
func (p *pruner) exposingGuards(ctx context.Context, obsolete []registry.Ref) ([]movedGuard, error) {
	serving := slices.DeleteFunc(slices.Clone(obsolete), func(ref registry.Ref) bool { return !isEntry(ref) })
	if len(serving) == 0 {
		return nil, nil
	}
	moved, err := p.movedGuards(ctx)
	if err != nil || len(moved) == 0 {
		return nil, err
	}
	for _, ref := range serving {
		x, err := p.currentItem(ctx, ref)
		if err != nil {
			return nil, err
		}
		if x.Message == nil {
			continue
		}
		for i, g := range moved {
			if ref.Kind == record.KindGateway && g.left == ref || registry.Protects(g.before, x) && !registry.Protects(g.after, x) {
				moved[i].exposes = p.title(ref)
			}
		}
	}
	return slices.DeleteFunc(moved, func(g movedGuard) bool { return g.exposes == "" }), nil
}

// movedGuards omits a policy if another document takes its place.
func (p *pruner) movedGuards(ctx context.Context) (moved []movedGuard, err error) {
	type place struct {
		kind   record.Kind
		target registry.TargetKey
	}
	var guards []*applied
	filled := map[place]bool{}
	for i, x := range p.r.all {
		if tp, ok := x.Message.(registry.TrafficPolicy); ok && ir.IsGuard(x.Kind) {
			guards, filled[place{x.Kind, registry.TargetOf(tp)}] = append(guards, &p.r.all[i]), true
		}
	}
	for _, x := range guards {
		stored, err := p.currentItem(ctx, x.Item().Ref)
		if err != nil {
			return nil, err
		}
		if tp, ok := stored.Message.(registry.TrafficPolicy); ok && !filled[place{x.Kind, registry.TargetOf(tp)}] {
			moved = append(moved, movedGuard{x, stored, x.Item(), routeOrGateway(stored.NamespaceKey, tp.GetTarget()), ""})
		}
	}
	return moved, nil
}

// currentItem reads a resource. The item has no message if there is none.
func (p *pruner) currentItem(ctx context.Context, ref registry.Ref) (registry.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, p.r.a.Flags.Timeout)
	defer cancel()
	x := registry.Item{Ref: ref}
	stored, err := p.current(ctx, ref)
	if stored != nil {
		_, x.Message, _, _ = Unwrap(stored)
	}
	return x, err
}
