package resource

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/valid"
)

const (
	announceMembers = pb.ApplySetAction_APPLY_SET_ACTION_ANNOUNCE
	confirmMembers  = pb.ApplySetAction_APPLY_SET_ACTION_CONFIRM
	releaseMembers  = pb.ApplySetAction_APPLY_SET_ACTION_RELEASE

	// maxMembersPerCall is the limit of UpdateApplySet.
	maxMembersPerCall = 250
)

// applySet is the set that `apply --set` writes.
type applySet struct {
	api     pb.ApplySetServiceClient
	name    *pb.ApplySet
	timeout time.Duration
	warn    func(format string, args ...any)
	// run is empty in a dry run.
	run string
}

func checkSetFlags(cmd *cobra.Command, name string, prune bool) error {
	if cmd.Flags().Changed("set") {
		return valid.Label("--set", name)
	}
	if prune {
		return fault.Field("--prune", "requires --set").WithHint("use the same --set NAME each time that you apply these files")
	}
	return nil
}

func newApplySet(a *cli.App, c *cli.Client, name string) *applySet {
	in := registry.NamespaceOf(c.Tenant, c.Namespace)
	if in.Tenant == "*" { // --region-wide
		in.Tenant = registry.DefaultTenant
	}
	return &applySet{
		api: pb.NewApplySetServiceClient(c.Conn), timeout: a.Flags.Timeout, warn: a.Remark,
		name: &pb.ApplySet{Tenant: in.Tenant, Namespace: in.Namespace, Name: name},
	}
}

func (s *applySet) path() string {
	return s.name.GetTenant() + "/" + s.name.GetNamespace() + "/" + s.name.GetName()
}

// tag adds the set to a change message. Unlike the membership, the message is written atomically with
// the record, and in its home. The server completes the mark; see registry.SetMark.
func (s *applySet) tag(message string) string {
	return registry.SetMark{Path: s.path()}.AppendTo(message)
}

// writtenBy returns the path of the set that wrote a version, or the empty string.
func writtenBy(r *pb.Resource) string {
	_, mark := registry.CutSetMark(r.GetMessage())
	return mark.Path
}

// start stops any other run of the set.
func (s *applySet) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	resp, err := s.api.StartApplySet(ctx, &pb.StartApplySetRequest{Set: s.name})
	s.run = resp.GetRun()
	return err
}

func (s *applySet) update(ctx context.Context, action pb.ApplySetAction, refs []registry.Ref) error {
	for part := range slices.Chunk(refs, maxMembersPerCall) {
		req := &pb.UpdateApplySetRequest{Set: s.name, Run: s.run, Action: action}
		for _, ref := range part {
			req.Members = append(req.Members, memberOf(ref))
		}
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		resp, err := s.api.UpdateApplySet(ctx, req)
		cancel()
		if err != nil {
			return err
		}
		for _, w := range resp.GetWarnings() {
			s.warn("warning: %s", w)
		}
	}
	return nil
}

// get fails if another run has started. member may be nil.
func (s *applySet) get(ctx context.Context, member *pb.ApplySetMember) (*pb.GetApplySetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.api.GetApplySet(ctx, &pb.GetApplySetRequest{Set: s.name, Run: s.run, Member: member})
}

// obsolete returns the members that are not among the documents.
func (s *applySet) obsolete(ctx context.Context, documents map[registry.Ref]bool) (refs []registry.Ref, err error) {
	members, err := cli.Pages(func(token string) ([]*pb.ApplySetMember, string, error) {
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		resp, err := s.api.ListApplySet(ctx, &pb.ListApplySetRequest{Set: s.name, PageToken: token})
		return resp.GetMembers(), resp.GetNextPageToken(), err
	})
	if err == nil && len(members) == 0 {
		s.warn("set %s is new, so there is nothing to prune", s.path())
	}
	for _, m := range members {
		kind := record.KindNamed(m.GetKind())
		if registry.KindOf(kind).Document == nil {
			return nil, fault.New(fault.Unsupported, "set %s has a member of the unknown kind %q", s.path(), m.GetKind()).WithHint("upgrade the CLI")
		}
		if ref := registry.RefTo(kind, m.GetTenant(), m.GetNamespace(), m.GetName()); !documents[ref] {
			refs = append(refs, ref)
		}
	}
	return refs, err
}

func memberOf(ref registry.Ref) *pb.ApplySetMember {
	return &pb.ApplySetMember{Kind: ref.Kind.Name(), Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name}
}

// runSet is run for the documents of a set.
func (r *applyRun) runSet(ctx context.Context, steps []applyStep) (err error) {
	if r.dry {
		_, err = r.set.get(ctx, nil)
	} else {
		err = r.set.start(ctx)
	}
	if err != nil {
		return addHint(err, "--tenant and --namespace select the set "+r.set.path()+"; nothing was written")
	}
	p := newPruner(r)
	obsolete, steps, err := p.prepare(ctx, steps)
	if err != nil {
		return addHint(err, "nothing was written")
	}
	if err := r.run(ctx, steps); err != nil {
		return err
	}
	adopted := slices.DeleteFunc(r.adopted, func(ref registry.Ref) bool { return !p.documents[ref] })
	if !r.dry {
		if err := r.set.update(ctx, releaseMembers, adopted); err != nil {
			return err
		}
	}
	return p.prune(ctx, obsolete)
}

// prepare makes the checks that precede the writes. It returns the members to prune, and the final steps.
func (p *pruner) prepare(ctx context.Context, steps []applyStep) (obsolete []registry.Ref, _ []applyStep, err error) {
	r := p.r
	if r.prune {
		if obsolete, err = r.set.obsolete(ctx, p.documents); err != nil {
			return nil, nil, err
		}
		if err := p.warnOfStrays(ctx, obsolete); err != nil {
			return nil, nil, err
		}
	}
	if p.removal, err = r.prepareRemoval(ctx, obsolete); err != nil {
		return nil, nil, err
	}
	if err := p.checkStrandedGuards(ctx, obsolete); err != nil {
		return nil, nil, err
	}
	if err := p.checkDetachedGuards(ctx, obsolete); err != nil {
		return nil, nil, err
	}
	if steps, err = p.bridgeMovedGuards(ctx, obsolete, steps); err != nil {
		return nil, nil, err
	}
	var all []*applied
	for _, step := range steps {
		all = append(all, step.documents...)
	}
	for _, x := range all {
		x.Warnings = slices.DeleteFunc(x.Warnings, func(text string) bool { // a renamed route is shadowed while its old name exists
			w := status.Warning(text, x.reasons)
			by := registry.Ref{NamespaceKey: x.Item().NamespaceKey, Kind: record.KindRoute, Name: w.Details["route"]}
			return w.Reason == fault.RouteShadowed && slices.Contains(obsolete, by)
		})
	}
	if !r.dry { // this checks the permissions for all documents
		err = r.set.update(ctx, announceMembers, membersOf(all))
	}
	return append(obsolete, p.bridges...), steps, err
}

// membersOf omits the records for which a `to` stands. They belong to their route, whichever set has that.
func membersOf(all []*applied) (refs []registry.Ref) {
	for _, x := range all {
		if x.Origin == "" {
			refs = append(refs, x.Item().Ref)
		}
	}
	return refs
}

// writeMembers is write for the documents of a set. It announces them first, so that a later run finds
// them even if this one is interrupted.
func (r *applyRun) writeMembers(ctx context.Context, step applyStep) error {
	refs := membersOf(step.documents)
	if err := r.set.update(ctx, announceMembers, refs); err != nil {
		return r.stopped(err, step.documents[0])
	}
	if err := r.write(ctx, step); err != nil {
		return err
	}
	return r.stopped(r.set.update(ctx, confirmMembers, refs), step.documents[0])
}

func addHint(err error, hint string) error {
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	return e.WithHint("%s", strings.TrimPrefix(e.Hint+"; "+hint, "; "))
}
