package resource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// The results for members that the files no longer contain.
const (
	resultDeleted     = "deleted"
	resultWouldDelete = "would-delete"
	resultKept        = "kept"     // it stays in the set, so the next run considers it again
	resultReleased    = "released" // it belongs to someone else, and leaves the set
	resultAbsent      = "absent"   // it was already deleted
)

// progressStep is the number of members between two reports of progress.
const progressStep = 50

// pruner deletes the members of a set that the files no longer contain. It uses the ordinary calls, so
// permissions, forwarding and the audit log apply as they do to `delete`.
type pruner struct {
	r         *applyRun
	documents map[registry.Ref]bool
	// rolling is true if a document is not in effect yet.
	rolling bool
	// exposed are the obsolete routes, gateways and instances that were not deleted.
	exposed []*candidate
	// obsolete is sorted by comparePruning.
	obsolete []registry.Ref
	progress *cli.Progress
	// gateways is read before the first certificate is pruned.
	gateways *gatewayUses
	// removal runs between the routes and the policies, and is nil afterwards.
	removal *removal
	// bridges are the copies of policies that exist only during the run.
	bridges []registry.Ref
	// services and guardsIn save reads in checkDetachedGuards, which compares each route with each pruned one.
	services map[registry.Ref]*serviceView
	guardsIn map[registry.NamespaceKey][]guard
}

func newPruner(r *applyRun) *pruner {
	p := &pruner{r: r, documents: map[registry.Ref]bool{}}
	p.services, p.guardsIn = map[registry.Ref]*serviceView{}, map[registry.NamespaceKey][]guard{}
	for i := range r.all {
		p.documents[r.all[i].Item().Ref] = true
	}
	return p
}

// comparePruning orders deletions: routes, then gateways, then the rest in reverse write order. A proxy
// that lost its gateway first would serve the routes without the gateway's policies.
func comparePruning(a, b registry.Ref) int {
	first := []record.Kind{record.KindGateway, record.KindRoute}
	return cmp.Or(cmp.Compare(slices.Index(first, b.Kind), slices.Index(first, a.Kind)), registry.CompareDocuments(b.Kind, a.Kind),
		cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// prune stops at the first error, because later members may protect the one that failed.
func (p *pruner) prune(ctx context.Context, obsolete []registry.Ref) error {
	slices.SortFunc(obsolete, comparePruning)
	p.rolling = slices.ContainsFunc(p.r.results, func(x applyResult) bool { return x.Result == resultRolling })
	p.obsolete, p.progress = obsolete, p.r.a.NewProgress()
	defer p.progress.Clear()
	var leaving []registry.Ref
	for i, ref := range obsolete {
		if i > 0 && i%progressStep == 0 && p.r.a.Flags.Output != cli.OutputTable { // a table has a line for each member
			p.progress.Show("pruning: %d of %d", i, len(obsolete))
		}
		var err error
		if !isEntry(ref) {
			err = p.removeBackends(ctx)
		}
		if err == nil && (i == 0 || ref.Kind != obsolete[i-1].Kind) {
			err = p.r.awaitForwarded(ctx)
		}
		if err == nil && ref.Kind == record.KindCertificate && p.gateways == nil {
			err = p.readGateways(ctx)
		}
		x := &candidate{Item: registry.Item{Ref: ref}}
		if err == nil {
			err = p.pruneOne(ctx, x)
		}
		if err != nil {
			return addHint(err, fmt.Sprintf("pruning stopped at %s, with %d of %d obsolete resources left", p.title(ref), len(obsolete)-i, len(obsolete)))
		}
		if x.result != resultKept {
			leaving = append(leaving, ref)
		}
	}
	if err := p.removeBackends(ctx); err != nil || p.r.dry {
		return err
	}
	slices.Reverse(leaving) // a released policy must leave no later than its route
	return p.r.set.update(ctx, releaseMembers, leaving)
}

// removeBackends spares the backends of the obsolete routes that were not deleted.
func (p *pruner) removeBackends(ctx context.Context) error {
	m := p.removal
	if m == nil {
		return nil
	}
	p.removal = nil
	for _, x := range p.exposed {
		m.noteUser(x.Item)
	}
	for _, service := range m.pending() { // backends that stay keep their policies
		if stored := p.r.backends[service]; m.isNeeded(service) && len(stored.local) > 0 {
			in := stored.local[0]
			p.exposed = append(p.exposed, &candidate{Item: registry.Item{Ref: stored.instanceRef(in), Message: in}, result: resultKept})
		}
	}
	return m.run(ctx)
}

func (p *pruner) pruneOne(ctx context.Context, x *candidate) (err error) {
	if p.r.dry && slices.Contains(p.bridges, x.Ref) {
		x.result = resultWouldDelete
		p.report(x, nil)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.r.a.Flags.Timeout)
	defer cancel()
	if err := p.identify(ctx, x); err != nil {
		return err
	}
	if err := p.followTarget(ctx, x); err != nil {
		return err
	}
	if x.result == "" {
		x.reason = p.reasonToKeep(x)
	}
	var header *pb.WriteHeader
	switch {
	case x.result != "":
	case x.reason != "":
		x.result = resultKept
	case p.r.dry:
		x.result = resultWouldDelete
	default:
		x.result = resultDeleted
		if header, err = p.delete(ctx, x); err != nil {
			return err
		}
	}
	if (x.result == resultKept || x.result == resultReleased) && (x.Kind.Row().Effect == record.Exposes || x.Kind == record.KindInstance) {
		p.exposed = append(p.exposed, x)
	}
	p.report(x, header)
	return nil
}

func (p *pruner) isObsolete(ref registry.Ref) bool {
	_, found := slices.BinarySearchFunc(p.obsolete, ref, comparePruning)
	return found
}

func (p *pruner) delete(ctx context.Context, x *candidate) (_ *pb.WriteHeader, err error) {
	c := p.r.c
	req := &pb.DeleteResourceRequest{Kind: x.Kind.Name(), Tenant: x.Tenant, Namespace: x.Namespace, Name: x.Name}
	if registry.TraitsOf(x.Kind).ConditionalDelete {
		req.ExpectRevision = x.revision
	}
	if req.Options, err = c.PartOptions(ctx, p.r.message, req); err != nil {
		return nil, err
	}
	if in, ok := x.Message.(*pb.Instance); ok {
		resp, err := c.Registry.DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{
			Tenant: x.Tenant, Namespace: x.Namespace, Service: in.GetService(), Id: in.GetId(), Options: req.GetOptions(),
		})
		return resp.GetHeader(), err
	}
	resp, err := c.Resources.DeleteResource(ctx, req)
	x.reasons = resp.GetWarningReasons()
	x.warnings = slices.DeleteFunc(resp.GetWarnings(), func(text string) bool {
		w := status.Warning(text, x.reasons)
		policy := registry.Ref{NamespaceKey: x.NamespaceKey, Kind: record.KindNamed(w.Details["kind"]), Name: w.Details["name"]}
		return w.Reason == fault.PolicyWithoutTarget && p.isObsolete(policy)
	})
	return resp.GetHeader(), err
}

// forwardedWrite is the last write of a run to a namespace in another region.
type forwardedWrite struct {
	ref     registry.Ref
	session string
}

func (r *applyRun) noteForwarded(ref registry.Ref, h *pb.WriteHeader) {
	if !r.prune && len(r.backends) == 0 || !h.GetForwarded() || h.GetSessionToken() == "" {
		return
	}
	if r.forwarded == nil {
		r.forwarded = map[[3]string]forwardedWrite{}
	}
	r.forwarded[[3]string{h.GetRegion(), ref.Tenant, ref.Namespace}] = forwardedWrite{ref, h.GetSessionToken()}
}

// awaitForwarded waits until this region has imported the changes so far, so that its proxies see them in order.
func (r *applyRun) awaitForwarded(ctx context.Context) error {
	for _, w := range r.forwarded {
		ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
		err := r.readAtSession(ctx, w.ref, w.session)
		cancel()
		if err != nil {
			return err
		}
	}
	clear(r.forwarded)
	return nil
}

func (p *pruner) report(x *candidate, h *pb.WriteHeader) {
	if len(x.warnings) > 0 {
		p.progress.Clear()
	}
	p.r.reportObsolete(x, p.title(x.Ref), h)
}

// reportObsolete prints what became of a record that the files no longer contain.
func (r *applyRun) reportObsolete(x *candidate, title string, h *pb.WriteHeader) {
	r.noteForwarded(x.Ref, h)
	r.results = append(r.results, applyResult{
		Kind: x.Kind.Name(), Tenant: x.Tenant, Namespace: x.Namespace, Name: x.Name, Result: x.result, Reason: x.reason,
		Region: h.GetRegion(), Revision: h.GetRevision(), Warnings: x.warnings, WarningReasons: reasonsOf(x.warnings, x.reasons),
	})
	r.a.Warn(x.Kind.Name(), x.Name, x.warnings)
	text := x.result
	switch {
	case x.result == resultAbsent:
		text = "is already deleted"
	case x.result == resultWouldDelete:
		text = "would be deleted"
	case r.dry:
		text = "would be " + text
	}
	r.a.Say("%s %s", title, strings.TrimSuffix(text+": "+x.reason, ": "))
}

// title names a resource, and its tenant and namespace unless they are those of the set.
func (p *pruner) title(ref registry.Ref) string {
	title, set := ref.Kind.Name()+" "+ref.Name, p.r.set.name
	if ref != registry.RefTo(ref.Kind, set.GetTenant(), set.GetNamespace(), ref.Name) {
		title += " in " + strings.TrimSuffix(ref.Tenant+"/"+ref.Namespace, "/")
	}
	return title
}
