package custom

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/region/record"
)

// outcome is what became of an object in one reconciliation.
type outcome struct {
	*object
	// Result has no State if the object has no document.
	owned.Result
	warnings []string
	invalid  string
	// unread is set if the records could not be read.
	unread bool
	// undecided is set if a failed read has added nothing to what the status says.
	undecided bool
}

// reconcile brings the records and the statuses of a unit up to date. It returns the time until the next pass, or 0.
func (c *Controller) reconcile(ctx context.Context, u unit) (time.Duration, error) {
	g, objects, deletionErr := c.current(ctx, u)
	if g == nil {
		return 0, nil
	}
	if g.records == nil {
		g.secrets, g.records = map[string]secret{}, owned.New(owned.Config{
			Conn: c.Region, Owner: c.Owner, Tenant: c.Tenant, Namespace: u.namespace, Kinds: []record.Kind{u.Record}, Warnings: true, Now: c.Now,
		})
	}
	outcomes, report, err := c.apply(ctx, g, objects)
	errs := []error{deletionErr, err, report.Leftover}
	for _, out := range outcomes {
		if errs = append(errs, c.publish(ctx, out)); out.invalid != "" && u.Record == record.KindCertificate {
			report.Next = min(report.Next, retryInterval) // its Secret may be about to appear
		}
	}
	if err := errors.Join(errs...); err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(g.objects) == 0 && report.Empty {
		delete(c.groups, u)
		return 0, nil
	}
	return report.Next, nil
}

// current returns the objects of a unit, oldest first, or no group if they are not all known. If it cannot confirm
// deletions, it includes the deleted objects and returns the reason.
func (c *Controller) current(ctx context.Context, u unit) (g *group, objects []*object, err error) {
	c.mu.Lock()
	if !c.listed[u.Kind] {
		c.mu.Unlock()
		return nil, nil, nil
	}
	g = c.group(u)
	deleted := slices.DeleteFunc(slices.Collect(maps.Values(g.objects)), func(o *object) bool { return !o.deleted })
	c.mu.Unlock()
	if len(deleted) > 0 {
		err = c.checkDefinition(ctx, u.Kind)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range deleted {
		if err == nil && g.objects[o.name] == o {
			if delete(g.objects, o.name); o.policy != nil {
				c.policiesChanged()
			}
		}
	}
	return g, slices.SortedFunc(maps.Values(g.objects), func(a, b *object) int {
		return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.name, b.name))
	}), err
}

// apply writes the records of objects. An object that is invalid keeps its record.
func (c *Controller) apply(ctx context.Context, g *group, objects []*object) (outcomes []*outcome, report owned.Report, err error) {
	var documents []owned.Document
	var written []*outcome
	taken := map[string]*object{}
	for _, o := range objects {
		out := &outcome{object: o}
		outcomes = append(outcomes, out)
		if other := taken[o.record]; other != nil {
			out.State, out.Message = owned.NotOurs, fmt.Sprintf("the %s %s has the same name in the registry", o.Name, other.name)
			continue
		}
		taken[o.record] = o
		d, secretErr := c.documentOf(ctx, g, out)
		if err = cmp.Or(err, secretErr); d.Resource != nil {
			documents, written = append(documents, d), append(written, out)
		}
	}
	report, syncErr := g.records.Sync(ctx, documents)
	for i, out := range written {
		if syncErr == nil {
			out.Result = report.Results[i]
		} else {
			out.unread, out.undecided = true, out.undecided || c.describesGeneration(out.object)
			out.State, out.Message = owned.Unreachable, owned.Text(syncErr)
		}
	}
	return outcomes, report, cmp.Or(syncErr, err)
}

// documentOf returns the document of an object, which is empty if the object should have no record.
func (c *Controller) documentOf(ctx context.Context, g *group, out *outcome) (d owned.Document, err error) {
	p := out.parsed
	if out.Record == record.KindCertificate {
		var spec map[string]any
		switch spec, d.Secrets, err = c.readSecrets(ctx, g, out.object); {
		case fault.Is(err, fault.Invalid):
			p.invalid = owned.Text(err)
		case err != nil:
			out.undecided = true
			return c.placeholder(out.object), err
		default:
			p = c.prepare(out.object, spec)
		}
	}
	if out.warnings, out.invalid = p.warnings, p.invalid; p.invalid != "" {
		return c.placeholder(out.object), nil
	}
	if !out.forGateways() {
		d.Resource = p.resource
	}
	return d, nil
}
