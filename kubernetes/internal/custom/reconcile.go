package custom

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/migrate/kubernetes/gatewayapi"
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
	// displacedBy names the policy that has the same target.
	displacedBy string
	// fallsBack is set if the record is the fallback of the object.
	fallsBack bool
	// needsFallback is set if the object has a fallback, and is not known to have had a record.
	needsFallback bool
	// atDestination is set if the document has that field.
	atDestination bool
	// enforcement is the condition Enforced of a record, or nil. mayChange is set if new pods or servers can make it true.
	enforcement *gatewayapi.Condition
	mayChange   bool
}

// reconcile brings the records and the statuses of a unit up to date. It returns the time until the next pass, or 0.
func (c *Controller) reconcile(ctx context.Context, u unit) (time.Duration, error) {
	g, objects, deletionErr := c.current(ctx, u)
	if g == nil || c.ReadOnly {
		return 0, nil
	}
	if g.records == nil {
		g.passwords = map[string]password{}
		g.secrets, g.records = map[string]secret{}, owned.New(owned.Config{
			Conn: c.Region, Owner: c.Owner, Tenant: c.Tenant, Namespace: u.namespace, Kinds: []record.Kind{u.Record}, Warnings: true, Now: c.Now,
		})
	}
	maps.DeleteFunc(g.secrets, func(_ string, s secret) bool { return c.Now().Sub(s.readAt) >= secretAge })
	outcomes, report, err := c.apply(ctx, u, g, objects)
	errs := []error{deletionErr, err, report.Leftover}
	for _, out := range outcomes {
		errs = append(errs, c.checkEnforcement(ctx, out), c.publish(ctx, out))
		if out.invalid != "" && u.UsesSecrets() || out.mayChange {
			report.Next = min(report.Next, retryInterval) // its Secret or its pods may be about to appear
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
	if len(deleted) > 0 && !c.ReadOnly {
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

// apply writes the records of objects. An object that is invalid keeps its record, unless that grants access.
func (c *Controller) apply(ctx context.Context, u unit, g *group, objects []*object) (outcomes []*outcome, _ owned.Report, err error) {
	var documents []owned.Document
	var written []*outcome
	readErr := prepareUnit(ctx, u, g, objects)
	taken, holding := map[string]*object{}, holders(g, objects)
	for _, o := range objects {
		out := &outcome{object: o}
		outcomes = append(outcomes, out)
		if other := taken[o.record]; other != nil {
			out.State, out.Message = owned.NotOurs, fmt.Sprintf("the %s %s has the same name in the registry", o.Name, other.name)
			continue
		}
		taken[o.record] = o
		out.displace(holding)
		d, secretErr := c.documentOf(ctx, g, out)
		if err = cmp.Or(err, secretErr); d.Resource != nil {
			documents, written = append(documents, d), append(written, out)
		}
	}
	report, syncErr := owned.Report{}, readErr
	if readErr == nil {
		report, syncErr = c.sync(ctx, u, g, documents)
	}
	for i, out := range written {
		if syncErr == nil {
			out.Result = report.Results[i]
			out.noteDisplaced()
		} else {
			out.unread, out.undecided = true, out.undecided || c.describesGeneration(out.object)
			out.State, out.Message = owned.Unreachable, fault.TextOf(syncErr)
			out.needsFallback = out.invalid != "" && c.fallback(out.object) != nil
		}
	}
	if syncErr == nil {
		syncErr = c.failClosed(ctx, g, documents, written)
	}
	return outcomes, report, cmp.Or(syncErr, err)
}

func (c *Controller) sync(ctx context.Context, u unit, g *group, documents []owned.Document) (owned.Report, error) {
	if u.Record == record.KindBinding {
		return c.syncBindings(ctx, u.namespace, documents)
	}
	if u.Record == record.KindConsumer {
		return g.syncConsumers(ctx, documents)
	}
	return g.records.Sync(ctx, documents)
}

// documentOf returns the document of an object, which is empty if the object should have no record.
func (c *Controller) documentOf(ctx context.Context, g *group, out *outcome) (d owned.Document, err error) {
	p := out.parsed
	if out.Record == record.KindConsumer {
		p, err = c.readConsumer(ctx, g, out.object)
	} else if out.Record == record.KindCertificate {
		var spec map[string]any
		spec, d.Secrets, err = withSecrets(out.object, func(field, name string, want corev1.SecretType) (*corev1.Secret, error) {
			return c.readSecret(ctx, g, out.namespace, field, name, want)
		})
		if err == nil {
			p = c.prepare(out.object, spec)
		}
		if spec["acme"] != nil {
			d.Secrets += offLoopback
		}
	}
	if fault.Is(err, fault.Invalid) {
		p.invalid = fault.TextOf(err)
	} else if err != nil {
		out.undecided = true
		return c.placeholder(out.object), err
	}
	out.warnings, out.invalid = p.warnings, p.invalid
	switch {
	case p.invalid != "" && (out.Record == record.KindBinding || out.Record == record.KindConsumer):
		return d, nil // the previous version could grant what has been withdrawn
	case p.invalid != "", out.displacedBy != "":
		return c.placeholder(out.object), nil
	case !out.forGateways():
		d.Resource = c.atDestination(out, p.resource)
	}
	return d, nil
}
