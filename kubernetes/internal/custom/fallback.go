package custom

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/owned"
	"supercluster/region/record"
)

// An invalid intention or mesh policy closes no route, and a new one has no previous version. So that it still fails
// closed, its record is a fallback: the restrictions of the resource, without the fields that can make it invalid.

// The status of an object that has a fallback, or waits for one, contains one of these.
const (
	denyInEffect    = "the intention denies all calls from its source"
	meshInEffect    = "the policy's strict and deny settings are in effect"
	fallbackPending = "its restrictions are not in effect yet"
)

// fallback returns the fallback of an object, or nil if it restricts nothing or its subject is invalid.
func (c *Controller) fallback(o *object) *pb.Resource {
	reduced := &object{unit: o.unit, name: o.name, record: o.record}
	switch {
	case o.Record == record.KindIntention && o.spec["action"] == "deny":
		return c.prepare(reduced, map[string]any{"source": o.spec["source"], "destination": o.spec["destination"], "action": "deny"}).resource
	case o.Record == record.KindMesh && !o.forGateways():
		return c.meshFallback(reduced, o.spec)
	}
	return nil
}

func (c *Controller) meshFallback(o *object, spec map[string]any) *pb.Resource {
	o.spec = map[string]any{"target": spec["target"]}
	for field, restrictive := range map[string]string{"mtls": "strict", "default_action": "deny", "outbound": "deny"} {
		if spec[field] == restrictive {
			o.spec[field] = restrictive
		}
	}
	c.parsePolicy(o)
	best := o.resource
	// keep adds those entries of a list with which the policy stays valid.
	keep := func(field string, wanted func(entry any) bool) {
		const maxEntries = 64
		entries, _ := spec[field].([]any)
		var kept []any
		for _, entry := range entries[:min(len(entries), maxEntries)] {
			if best == nil || !wanted(entry) {
				continue
			}
			o.spec[field] = append(slices.Clone(kept), entry)
			c.parsePolicy(o)
			if o.resource != nil {
				best, kept = o.resource, append(kept, entry)
			}
		}
		o.spec[field] = kept
		if len(kept) == 0 {
			delete(o.spec, field)
		}
	}
	keep("outbound_networks", func(any) bool { return o.spec["outbound"] != nil })
	keep("locked", func(entry any) bool {
		field, _ := entry.(string)
		return o.spec[field] != nil
	})
	return best
}

// failClosed writes the fallbacks of the invalid objects that have no record, and notes which records are fallbacks.
// It follows the valid objects, so that it takes no target from them. documents are those of written.
func (c *Controller) failClosed(ctx context.Context, g *group, documents []owned.Document, written []*outcome) error {
	fallbacks, missing := map[*outcome]*pb.Resource{}, false
	for i, out := range written {
		if out.invalid == "" && out.State != owned.Rejected {
			continue
		}
		if r := c.fallback(out.object); r != nil {
			fallbacks[out] = r
			if out.Revision == 0 {
				documents[i], missing, out.needsFallback = owned.Document{Resource: r}, true, true
			}
		}
	}
	if len(fallbacks) == 0 {
		return nil
	}
	if missing {
		if _, err := g.records.Sync(ctx, documents); err != nil {
			return err
		}
	}
	stored := g.records.Stored(written[0].Record)
	for out, r := range fallbacks {
		out.fallsBack = stored[out.record] != nil && owned.Equivalent(out.Record, stored[out.record], r)
	}
	return nil
}
