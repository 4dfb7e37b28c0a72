// Package overrides shows a region's overrides in place of the config entries and flags that they
// replace, and removes them when they expire.
//
// What readers see depends only on the revision, never on a clock: an override applies until a commit
// deletes it. So all nodes agree, and watches can resume. All types are safe for concurrent use.
package overrides

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"supercluster/region/record"
	"supercluster/registry"
)

// Store reads records. Package region implements it.
type Store interface {
	Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error)
	Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
}

// Views provides the registry's view.
type Views interface{ View() *registry.View }

// tracker is the optional part of Store that saves reads.
type tracker interface{ OverridesChanged() uint64 }

// Overlay is a Store in which overrides take the place of their targets.
type Overlay struct {
	store   Store
	views   Views
	tracker tracker
}

// NewOverlay returns the overlay of a store.
func NewOverlay(store Store, views Views) *Overlay {
	t, _ := store.(tracker)
	return &Overlay{store, views, t}
}

// mark is the lock holder of a record that an Overlay has substituted. It is never stored, and config
// entries and flags have no locks.
const mark = "\x00override"

// endMark is like mark for the stored record in the event that ends an override. The flags of that
// record hold its own revision.
const endMark = "\x00end"

// StoredRevision returns the revision at which a record from an Overlay was written. It differs from
// ModifyRevision only in the event that ends an override.
func StoredRevision(r *record.Record) uint64 {
	if r.Attributes.Session == endMark {
		return r.Attributes.Flags
	}
	return r.ModifyRevision
}

// Is reports whether a record from an Overlay is an override.
func Is(r *record.Record) bool { return r.Attributes.Session == mark }

func substitute(override record.Record) record.Record {
	override.Key, override.Attributes.Session = registry.OverrideTarget(override.Key), mark
	return override
}

// viewAt returns a view with exactly the overrides of a published revision, or nil. It lets records
// without an override be served without a second read of the store.
func (o *Overlay) viewAt(revision uint64) *registry.View {
	v := o.views.View() // before the tracker is asked, so that its result covers the view
	if o.tracker == nil || min(v.At().Data, revision) < o.tracker.OverridesChanged() {
		return nil
	}
	return v
}

// find returns the override that a record had at a revision.
func (o *Overlay) find(ctx context.Context, k record.Key, revision uint64) (record.Record, bool, error) {
	if v := o.viewAt(revision); revision == 0 || v != nil && registry.OverrideOf(v, k) == nil {
		return record.Record{}, false, nil
	}
	rec, found, _, err := o.store.Get(ctx, registry.OverrideKey(k), revision, record.LevelLocal)
	if !found {
		return rec, false, err
	}
	return substitute(rec), true, err
}

// Get implements Store.
func (o *Overlay) Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error) {
	rec, found, fresh, err := o.store.Get(ctx, k, revision, level)
	if err != nil || !Supported(k.Kind) {
		return rec, found, fresh, err
	}
	if override, ok, err := o.find(ctx, k, cmp.Or(revision, fresh.Positions.Data)); ok || err != nil {
		return override, ok, fresh, err
	}
	return rec, found, fresh, nil
}

// Range implements Store.
func (o *Overlay) Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error) {
	res, fresh, err := o.store.Range(ctx, rng, revision, level)
	if revision = cmp.Or(revision, fresh.Positions.Data); err != nil || revision == 0 || !Supported(rng.Kind) {
		return res, fresh, err
	}
	if v := o.viewAt(revision); v != nil && len(registry.OverridesIn(v, rng.Tenant, rng.Namespace)) == 0 {
		return res, fresh, nil
	}
	heads, _, err := o.store.Range(ctx, headsOf(rng), revision, record.LevelLocal)
	if err != nil || len(heads.Records) == 0 {
		return res, fresh, err
	}
	for _, head := range heads.Records {
		if err := o.merge(ctx, &res, rng, substitute(head), revision); err != nil {
			return res, fresh, err
		}
	}
	err = o.fill(ctx, &res, rng, revision)
	return res, fresh, err
}

// headsOf selects the overrides of a range, without their values.
func headsOf(rng record.Range) record.Range {
	k := registry.OverrideKey(record.Key{Kind: rng.Kind})
	to := k.Name + rng.To
	if rng.To == "" {
		to = record.PrefixEnd(k.Name)
	}
	return record.Range{Shard: rng.Shard, Tenant: rng.Tenant, Namespace: rng.Namespace, Kind: k.Kind, Scope: k.Scope, From: k.Name + rng.From, To: to, KeysOnly: true}
}

// merge adds an override to a page, or only to its count if it belongs to a later page.
func (o *Overlay) merge(ctx context.Context, res *record.RangeResult, rng record.Range, head record.Record, revision uint64) error {
	at, stored := slices.BinarySearchFunc(res.Records, head.Key.Name, func(r record.Record, name string) int { return strings.Compare(r.Key.Name, name) })
	var err error
	switch {
	case stored:
		res.Records[at] = head
	case rng.CountOnly || res.More && at == len(res.Records):
		_, stored, _, err = o.store.Get(ctx, head.Key, revision, record.LevelLocal)
	default:
		res.Records = slices.Insert(res.Records, at, head)
	}
	if !stored {
		res.Count++
	}
	return err
}

// fill reads the values of the overrides in a page, and cuts the page to the limits of the range.
func (o *Overlay) fill(ctx context.Context, res *record.RangeResult, rng record.Range, revision uint64) (err error) {
	size := 0
	for i := range res.Records {
		r := &res.Records[i]
		if Is(r) && !rng.KeysOnly {
			if *r, _, err = o.find(ctx, r.Key, revision); err != nil {
				return err
			}
		}
		if size += len(r.Value); i > 0 && (i == rng.Limit || rng.MaxBytes > 0 && size > rng.MaxBytes) {
			res.Records, res.More = res.Records[:i], true
			break
		}
	}
	return nil
}

// Commit returns a commit as readers see it. The start and the end of an override become changes of
// its target, and the changes that an override hides are left out. Only the records that wanted selects
// are converted; nil selects all. The argument is not modified.
func (o *Overlay) Commit(ctx context.Context, c *record.Commit, wanted func(record.Key) bool) (*record.Commit, error) {
	out := c
	for i := range c.Events {
		e, err := o.event(ctx, &c.Events[i], c.Position.Revision, wanted)
		if err != nil {
			return nil, err
		}
		if out == c && e != &c.Events[i] {
			changed := *c
			changed.Events, out = slices.Clone(c.Events[:i]), &changed
		}
		if out != c && e != nil {
			out.Events = append(out.Events, *e)
		}
	}
	return out, nil
}

// event returns e, its replacement, or nil if it is hidden.
func (o *Overlay) event(ctx context.Context, e *record.Event, revision uint64, wanted func(record.Key) bool) (*record.Event, error) {
	target := e.Record.Key
	isOverride := target.Kind == record.KindOverride
	if isOverride {
		target = registry.OverrideTarget(target)
	}
	switch {
	case !Supported(target.Kind) || wanted != nil && !wanted(target):
		return e, nil
	case !isOverride:
		if _, hidden, err := o.find(ctx, target, revision); hidden || err != nil {
			return nil, err
		}
		return e, nil
	case e.Type == record.EventPut:
		return &record.Event{Type: record.EventPut, Record: substitute(e.Record), Previous: revision - 1}, nil
	}
	rec, found, _, err := o.store.Get(ctx, target, revision, record.LevelLocal)
	rec.Attributes.Session, rec.Attributes.Flags = endMark, rec.ModifyRevision
	end := &record.Event{Type: record.EventPut, Record: rec, Previous: e.Previous}
	if !found {
		end.Type, end.Record = record.EventDelete, record.Record{Key: target, Deleted: true}
	}
	end.Record.ModifyRevision = revision // clients rely on revisions that never decrease
	return end, err
}
