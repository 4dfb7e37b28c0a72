package resource

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// applyRun is one run of `apply`.
type applyRun struct {
	a         *cli.App
	c         *cli.Client
	dry, diff bool
	message   string
	allowed   survivalFlags
	// all are the documents in write order, and results those that were written.
	all     []applied
	results []applyResult
	// set is nil without --set.
	set   *applySet
	prune bool
	// forwarded has the writes that pruning must wait for, by region, tenant and namespace.
	forwarded map[[3]string]forwardedWrite
	// backends has the stored services of the routes that have or had `to`.
	backends map[registry.Ref]*storedBackends
	// adopted are members of the set for which a `to` stands now.
	adopted []registry.Ref
	// lists has the results of listOnce, by kind and namespace.
	lists map[registry.Ref]listed
}

// applyResult is what -o json and yaml print for a document.
type applyResult struct {
	Kind      string `json:"kind"`
	Tenant    string `json:"tenant,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// Result is written, exists, rolling-out or dry-run, or one of the results of pruning.
	Result   string   `json:"result"`
	Reason   string   `json:"reason,omitempty"`
	Region   string   `json:"region,omitempty"`
	Revision uint64   `json:"revision,omitempty,string"`
	Warnings []string `json:"warnings,omitempty"`
	Diff     string   `json:"diff,omitempty"`

	WarningReasons []*pb.WarningReason `json:"warning_reasons,omitempty"`
}

// reasonsOf returns the reason codes of the warnings that a command shows. sent are those that the server has given.
func reasonsOf(texts []string, sent []*pb.WarningReason) []*pb.WarningReason {
	var all []fault.Warning
	for _, text := range texts {
		all = append(all, status.Warning(text, sent))
	}
	return status.WarningReasons(all)
}

const (
	resultWritten = "written"
	resultRolling = "rolling-out"
	resultDry     = "dry-run"
)

// applyStep is one write.
type applyStep struct {
	documents []*applied
	// transaction: all documents go in one call. await: see ApplyStep of the API.
	transaction, await bool
}

func (r *applyRun) apply(ctx context.Context, entries []docfile.Entry) error {
	all, err := r.expand(entries)
	if err != nil {
		return err
	}
	if err := checkPlaces(ctx, r.a, r.c, all); err != nil {
		return err
	}
	if err := r.checkOmissions(ctx, all); err != nil {
		return err
	}
	if err := r.takeSurvival(ctx, all); err != nil {
		return err
	}
	if all, err = r.claimBackends(ctx, all); err != nil {
		return err
	}
	slices.SortStableFunc(all, func(x, y applied) int { return registry.CompareDocuments(x.Kind, y.Kind) })
	r.all = all
	steps, err := r.plan(ctx, all)
	if err != nil {
		return err
	}
	r.warnOfEarlierImports(ctx)
	if r.diff {
		if err := showChanges(ctx, r.a, r.c, all); err != nil {
			return err
		}
		if r.dry {
			showAffected(ctx, r.a, r.c, all)
		}
	}
	if r.set != nil {
		err = r.runSet(ctx, steps)
	} else {
		err = r.runWithoutSet(ctx, steps)
	}
	if err == nil {
		err = r.changeSurvival(ctx)
	}
	if r.a.Flags.Output != cli.OutputTable && len(r.results) > 0 {
		err = cmp.Or(err, r.a.PrintPlain(r.results, nil))
	}
	return err
}

// expand returns the documents to write: one for each record, with routes in their long form.
func (r *applyRun) expand(entries []docfile.Entry) ([]applied, error) {
	kept, err := docfile.Distinct(entries, r.a.Remark)
	if err == nil && len(kept) < len(entries) {
		err = checkCopiedGuards(entries, kept)
	}
	if err != nil {
		return nil, err
	}
	long, err := docfile.Expand(kept)
	if err != nil {
		return nil, err
	}
	all := make([]applied, len(long))
	for i, x := range long {
		all[i] = applied{Entry: x, ownWarnings: x.Warnings}
	}
	return all, nil
}

func (r *applyRun) runWithoutSet(ctx context.Context, steps []applyStep) error {
	removal, err := r.prepareRemoval(ctx, nil)
	if err == nil {
		err = newPruner(r).checkDetachedGuards(ctx, nil)
	}
	if err != nil {
		return addHint(err, "nothing was written")
	}
	if err := r.run(ctx, steps); err != nil {
		return err
	}
	return removal.run(ctx)
}

// run makes the writes. A placement changes homes, so the documents after it are planned again.
func (r *applyRun) run(ctx context.Context, steps []applyStep) error {
	placed, write := false, r.write
	if r.set != nil {
		write = r.writeMembers
	}
	for _, step := range steps {
		first := step.documents[0]
		switch {
		case r.dry:
			for _, x := range step.documents {
				r.report(x, resultDry, nil)
			}
		case placed && first.Item().Transactional():
			rest, err := r.plan(ctx, r.all[len(r.results):])
			if err != nil {
				return err
			}
			return r.run(ctx, rest)
		default:
			if err := write(ctx, step); err != nil {
				return err
			}
		}
		placed = placed || first.Kind == record.KindPlacement
	}
	return nil
}

func (r *applyRun) write(ctx context.Context, step applyStep) error {
	if step.transaction {
		header, err := r.writeTogether(ctx, step.documents)
		return cmp.Or(err, r.await(ctx, step, header))
	}
	var header *pb.WriteHeader
	for _, x := range step.documents {
		var err error
		if header, err = r.writeOne(ctx, x); err != nil {
			return r.stopped(err, x)
		}
	}
	return r.await(ctx, step, header)
}

func (r *applyRun) writeTogether(ctx context.Context, all []*applied) (*pb.WriteHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout(len(all)))
	defer cancel()
	req := &pb.ApplyResourcesRequest{Documents: requestDocuments(all)}
	options, err := r.c.PartOptions(ctx, r.message, req)
	if err != nil {
		return nil, r.stopped(err, all[0])
	}
	req.Options, req.AtOnce = options, r.c.AtOnce
	resp, err := r.c.Resources.ApplyResources(ctx, req)
	switch {
	case fault.Is(err, fault.OutcomeUnknown) && len(all) > 1:
		e, _ := fault.As(r.c.WithRetryHint(err))
		err = e.WithHint("%s; the %d documents form one transaction, so either all or none are written", e.Hint, len(all))
		return nil, r.stopped(err, all[0])
	case err != nil:
		x, err := documentOf(all, r.c.WithRetryHint(err))
		return nil, r.stopped(err, x)
	}
	for i, x := range all {
		result := resultWritten
		if slices.Contains(resp.GetRollingOut(), uint32(i)) {
			result = resultRolling
		}
		r.report(x, result, resp.GetHeader())
	}
	return resp.GetHeader(), nil
}

// writeOne writes a document with the call of its kind.
func (r *applyRun) writeOne(ctx context.Context, x *applied) (*pb.WriteHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	options, err := r.c.PartOptions(ctx, r.message, x.Message)
	if err != nil {
		return nil, err
	}
	result := resultWritten
	resp, err := putDocument(ctx, r.c, registry.KindOf(x.Kind).Document, x.Message, options)
	if fault.Is(err, fault.Exists) && x.Kind.Numbered() {
		options.RequestId += "-about" // the creation has had its own
		result, err = applyAbout(ctx, r.c, *x, options)
	}
	if err != nil {
		return nil, r.c.WithRetryHint(err)
	}
	if warned, ok := resp.(interface{ GetWarnings() []string }); ok && !x.Item().Transactional() {
		x.Warnings = append(x.Warnings, slices.DeleteFunc(warned.GetWarnings(), func(w string) bool {
			return slices.Contains(x.Warnings, w)
		})...)
	}
	if staged, ok := resp.(interface{ GetRollingOut() bool }); ok && staged.GetRollingOut() {
		result = resultRolling
	}
	var header *pb.WriteHeader
	if h, ok := resp.(interface{ GetHeader() *pb.WriteHeader }); ok {
		header = h.GetHeader()
	}
	r.report(x, result, header)
	return header, nil
}

// await waits until this region has the policies that a step wrote in another one.
func (r *applyRun) await(ctx context.Context, step applyStep, written *pb.WriteHeader) error {
	if !step.await || written.GetSessionToken() == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	x := step.documents[0]
	err := r.readAtSession(ctx, x.Item().Ref, written.GetSessionToken())
	if e, ok := fault.As(err); ok {
		err = r.stopped(e.WithHint("the policies written in region %q have not been replicated here yet, so the documents that they protect were not written: "+
			"run the command again", written.GetRegion()), x)
	}
	return err
}

// readAtSession makes a read in the namespace of a resource, which waits for the write of a session.
func (r *applyRun) readAtSession(ctx context.Context, ref registry.Ref, session string) error {
	read := &pb.ReadOptions{Session: session}
	if r.c.May(ctx, access.VerbList, "route", ref.Tenant, ref.Namespace, "") {
		_, err := r.c.Registry.ListRoutes(ctx, &pb.ListRoutesRequest{Tenant: ref.Tenant, Namespace: ref.Namespace, PageSize: 1, Read: read})
		if !fault.Is(err, fault.Conflict) { // a selector may hide the routes but not the policy
			return err
		}
	}
	_, err := r.c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: ref.Kind.Name(), Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name, Read: read,
	})
	if fault.Is(err, fault.NotFound) { // a new policy that is still rolling out
		return nil
	}
	return err
}

// report prints what became of a document.
func (r *applyRun) report(x *applied, result string, h *pb.WriteHeader) {
	kind, ref := x.Kind.Name(), x.Item().Ref
	r.noteForwarded(ref, h)
	r.results = append(r.results, applyResult{
		Kind: kind, Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name, Result: result,
		Region: h.GetRegion(), Revision: h.GetRevision(), Warnings: x.Warnings, WarningReasons: reasonsOf(x.Warnings, x.reasons),
		Diff: x.diff,
	})
	r.a.Warn(kind, x.Name, x.Warnings)
	switch result {
	case resultRolling:
		result = rollingOut(kind, x.Name)
	case resultDry:
		result = "would be written"
	}
	r.a.Say("%s %s %s", kind, x.Name, result)
}

func (r *applyRun) stopped(err error, x *applied) error {
	return stopped(err, len(r.results), len(r.all), *x)
}

// stopped is an error that says how far apply came before it.
func stopped(err error, done, all int, x applied) error {
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	hint := fmt.Sprintf("%s:%d, %s %s; %d of %d documents were written", x.File, x.Line, x.Kind.Name(), x.Name, done, all)
	if e.Hint != "" {
		hint = e.Hint + "; " + hint
	}
	return e.WithHint("%s", hint)
}

// rollingOut is what a command says of a policy that it did not write at once.
func rollingOut(kind, name string) string {
	return fmt.Sprintf("is rolling out: supercluster rollout status %s %s", kind, name)
}
