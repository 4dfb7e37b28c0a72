package resource

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

// takenBy matches the errors about a target or credential that another resource of the same kind has.
var takenBy = regexp.MustCompile(`already (?:has the [a-z]+ policy|used by consumer|a key of consumer) "([^"]+)"$`)

// renameHint explains how to replace the obsolete member with which a document conflicts. It returns the
// empty string for other errors. The server's hint, to delete the old policy first, leaves its target unprotected.
func (r *applyRun) renameHint(ctx context.Context, x *applied, message string) string {
	m := takenBy.FindStringSubmatch(message)
	if !r.prune || m == nil {
		return ""
	}
	old := x.item().Ref
	old.Name = m[1]
	if slices.ContainsFunc(r.all, func(y applied) bool { return y.name == old.Name && y.item().Ref == old }) {
		return ""
	}
	if state, err := r.set.get(ctx, memberOf(old)); err != nil || !state.GetMember() {
		return ""
	}
	change := fmt.Sprintf("remove the credentials of %q", old.Name)
	if tp, ok := x.message.(registry.TrafficPolicy); ok {
		change = fmt.Sprintf("change the target of %q to a %s that does not exist", old.Name, spareTargetKind(x.kind, tp.GetTarget()))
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
}

// checkMovedGuards rejects a document that takes a policy away from an obsolete route or gateway, which
// would serve requests without it until it is pruned.
func (p *pruner) checkMovedGuards(ctx context.Context, obsolete []registry.Ref) error {
	serving := slices.DeleteFunc(slices.Clone(obsolete), func(ref registry.Ref) bool {
		return ref.Kind != record.KindRoute && ref.Kind != record.KindGateway
	})
	if len(serving) == 0 {
		return nil
	}
	moved, err := p.movedGuards(ctx)
	if err != nil || len(moved) == 0 {
		return err
	}
	for _, ref := range serving {
		x, err := p.currentItem(ctx, ref)
		if err != nil {
			return err
		}
		if x.Message == nil {
			continue
		}
		for _, g := range moved {
			if ref.Kind == record.KindGateway && g.left == ref || registry.Protects(g.before, x) && !registry.Protects(g.after, x) {
				return fault.New(fault.Invalid, "%s", g.document.problem("its new target leaves "+p.title(ref)+" unprotected until that is pruned")).
					WithHint("give the policy a new name too, so that the old one is pruned last, or delete %s first", p.title(ref))
			}
		}
	}
	return nil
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
		if tp, ok := x.message.(registry.TrafficPolicy); ok && ir.IsGuard(x.kind) {
			guards, filled[place{x.kind, registry.TargetOf(tp)}] = append(guards, &p.r.all[i]), true
		}
	}
	for _, x := range guards {
		stored, err := p.currentItem(ctx, x.item().Ref)
		if err != nil {
			return nil, err
		}
		if tp, ok := stored.Message.(registry.TrafficPolicy); ok && !filled[place{x.kind, registry.TargetOf(tp)}] {
			moved = append(moved, movedGuard{x, stored, x.item(), routeOrGateway(stored.NamespaceKey, tp.GetTarget())})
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
