package core

import (
	"cmp"
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/federation/overrides"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// eventFilter says which events a watch shows.
type eventFilter struct {
	shard     uint32
	ns        registry.NamespaceKey
	tenant    uint32
	namespace uint32
	kind      record.Kind // 0: every kind that watches show
	prefix    string
	apart     *record.Range // of a kind of resources in shard 0
	// all is set if the watch covers every namespace of the tenant.
	all *namespaceNames
	// former are the tenant and namespace ids that ns had before it was deleted and created again.
	former [2]uint32
	// resolved is the revision of the system shard at which the ids were last looked up.
	resolved uint64
	previous bool
	progress time.Duration
	// overlay is nil if the watch shows no overrides.
	overlay *overrides.Overlay

	// reading has the ages of what the watch shows; taken says when.
	reading *Reading
	taken   time.Time
	// standing is how far the watch has come with what it shows of other regions, as far as that was asked for; next is what
	// counts when the watch has been given what this node had at nextAt.
	standing, next []federation.Progress
	nextAt         record.Positions
}

// watchRequests returns the permissions that a watch requires: one for each kind that it shows.
func watchRequests(req *pb.WatchRequest) []access.Request {
	all := watchRequestsInNamespace(req)
	for i := 0; i < len(all) && req.GetAllNamespaces(); i++ {
		all[i].Namespace = ""
	}
	return all
}

func watchRequestsInNamespace(req *pb.WatchRequest) (all []access.Request) {
	kind, things := registry.WatchedAs(req.GetKind()), registry.WatchedTogether()
	if registry.IsResource(kind) { // some of these are in no namespace, or in no tenant
		return []access.Request{About(access.VerbWatch, registry.RefTo(kind, req.GetTenant(), req.GetNamespace(), req.GetPrefix()))}
	}
	if kind != 0 {
		things = []access.Thing{registry.KindOf(kind).Watch.Access}
	}
	for _, thing := range things {
		all = append(all, On(access.VerbWatch, thing, req.GetTenant(), req.GetNamespace(), req.GetPrefix()))
	}
	return all
}

// apiKind gives the API's kind of a record; unspecified for kinds that watches do not show.
func apiKind(k record.Kind) pb.Kind { return registry.KindOf(k).Watch.Kind }

func (w *Watches) filter(ctx context.Context, ns registry.NamespaceKey, req *pb.WatchRequest) (*eventFilter, error) {
	progress, err := progressOf(req)
	if err = cmp.Or(err, CheckAllNamespaces(req.GetAllNamespaces(), req.GetNamespace())); err != nil {
		return nil, err
	}
	f := &eventFilter{
		shard: record.ShardData, ns: ns, kind: registry.WatchedAs(req.GetKind()), prefix: req.GetPrefix(),
		previous: req.GetPrevious(), progress: progress,
	}
	if !req.GetIgnoreOverrides() && (f.kind == 0 || overrides.Supported(f.kind)) {
		f.overlay = overrides.NewOverlay(w.cfg.Region, w.cfg.Views)
	}
	if shard, one := f.kind.Shard(); one && shard == record.ShardSystem { // what is in no namespace
		f.shard, f.ns = shard, registry.NamespaceKey{}
		if !registry.IsResource(f.kind) {
			return f, nil
		}
		ref := registry.RefTo(f.kind, ns.Tenant, ns.Namespace, f.prefix)
		if req.GetAllNamespaces() && ref.Namespace != "" {
			return nil, fault.Field("all_namespaces", "is not supported for the kind %s", f.kind.Name()).WithHint("watch each namespace separately")
		}
		rng, err := Find(ctx, w.reads, func(v *registry.View) (record.Range, error) { return registry.ResourceRange(v, ref) })
		f.ns, f.apart = ref.NamespaceKey, &rng
		return f, err
	}
	_, err = Find(ctx, w.reads, func(v *registry.View) (registry.NamespaceKey, error) {
		return v.Resolve("", ns.Tenant, ns.Namespace)
	})
	if err != nil {
		return nil, err
	}
	f.tenant, f.namespace, _ = w.cfg.Views.View().NamespaceIDs(ns.Tenant, ns.Namespace)
	if req.GetAllNamespaces() {
		f.all = &namespaceNames{byID: map[[2]uint32]string{}}
		f.all.learn(w.cfg.Views.View(), ns.Tenant)
	}
	return f, nil
}

// followNames looks up the ids of the watched tenant and namespace again after a change in the
// system shard: one that is deleted and created again has new ids.
func (w *Watches) followNames(ctx context.Context, f *eventFilter, at record.Positions) error {
	system := at.Of(record.ShardSystem)
	if system == f.resolved || f.ns.Tenant == "" {
		return nil
	}
	if err := w.cfg.Views.Wait(ctx, record.Positions{}.With(record.ShardSystem, system)); err != nil {
		return err
	}
	f.resolved = system
	v := w.cfg.Views.View()
	if f.all != nil {
		f.all.learn(v, f.ns.Tenant)
	}
	if f.apart != nil {
		if rng, err := registry.ResourceRange(v, registry.RefTo(f.kind, f.ns.Tenant, f.ns.Namespace, f.prefix)); err == nil {
			f.apart = &rng
		}
	} else if tenant, namespace, ok := v.NamespaceIDs(f.ns.Tenant, f.ns.Namespace); ok && (tenant != f.tenant || namespace != f.namespace) {
		f.former, f.tenant, f.namespace = [2]uint32{f.tenant, f.namespace}, tenant, namespace
	}
	return nil
}

func (f *eventFilter) selects(k *record.Key) bool {
	if r := f.apart; r != nil {
		return k.Kind == r.Kind && k.Tenant == r.Tenant && k.Scope == r.Scope && k.Name >= r.From && (r.To == "" || k.Name < r.To)
	}
	if f.kind != 0 && k.Kind != f.kind || !strings.HasPrefix(k.Name, f.prefix) {
		return false
	}
	if f.shard == record.ShardSystem {
		return true
	}
	if f.all != nil {
		return (k.Tenant == f.tenant || k.Tenant == f.former[0] && k.Tenant != 0) && apiKind(k.Kind) != pb.Kind_KIND_UNSPECIFIED
	}
	ids := [2]uint32{k.Tenant, k.Namespace}
	return (ids == [2]uint32{f.tenant, f.namespace} || ids == f.former && f.former != [2]uint32{}) && apiKind(k.Kind) != pb.Kind_KIND_UNSPECIFIED
}

// message makes the message of a commit, nil when the watch selects none of its events.
func (w *Watches) message(ctx context.Context, f *eventFilter, commit *record.Commit) (*pb.WatchResponse, error) {
	if f.overlay != nil {
		var err error
		if commit, err = f.overlay.Commit(ctx, commit, func(k record.Key) bool { return f.selects(&k) }); err != nil {
			return nil, err
		}
	}
	var msg *pb.WatchResponse
	for i := range commit.Events {
		ev := &commit.Events[i]
		if !f.selects(&ev.Record.Key) {
			continue
		}
		event, err := w.event(ctx, f, ev)
		if err != nil {
			return nil, err
		}
		if msg == nil {
			msg = &pb.WatchResponse{Revision: commit.Position.Revision, Incarnation: w.reads.Incarnation()}
			if commit.Writer.Time != 0 {
				msg.Time = timestamppb.New(time.Unix(0, commit.Writer.Time))
			}
		}
		msg.Events = append(msg.Events, event)
	}
	return msg, nil
}

func (w *Watches) event(ctx context.Context, f *eventFilter, ev *record.Event) (*pb.Event, error) {
	rec := &ev.Record
	in, err := f.namespaceOf(rec)
	if err != nil {
		return nil, err
	}
	out := &pb.Event{
		Type: pb.Event_TYPE_PUT, Kind: apiKind(rec.Key.Kind), Name: registry.NameOf(&rec.Key), Tenant: in.Tenant, Namespace: in.Namespace,
		Meta: &pb.Meta{
			CreateRevision: rec.CreateRevision, ModifyRevision: rec.ModifyRevision, Version: rec.Version, Region: w.cfg.Views.View().RegionOf(rec),
		},
	}
	if rec.Origin.Home != ([16]byte{}) || overrides.Is(rec) || overrides.StoredRevision(rec) != rec.ModifyRevision {
		out.Source = f.reading.SourceOf(rec)
	}
	if f.previous && rec.Key.Kind == record.KindConfig && ev.Previous != 0 {
		out.PreviousConfig = w.previous(ctx, f, in, rec)
	}
	if ev.Type == record.EventDelete {
		out.Type = pb.Event_TYPE_DELETE
		return out, nil
	}
	return out, registry.FillEvent(out, in, rec)
}

// agesEvery is how often a busy watch looks how old the copies of other regions are.
const agesEvery = 100 * time.Millisecond

// look has a watch that is given everything up to positions show how old the copies of other regions are, if the store has no
// more than that: what was heard of a region while a watch is behind says nothing of what the watch shows.
func (w *Watches) look(f *eventFilter, at record.Positions) {
	if f.reading != nil && time.Since(f.taken) < agesEvery {
		return
	}
	now := w.reads.Begin()
	if f.reading == nil || at.Covers(w.cfg.Region.Freshness().Positions) {
		f.reading, f.taken = now, time.Now()
	}
}

// previous reads the version before a change, nil when it is no longer kept. It is asked for by the revision before the
// change: its own may be of a time that is not answered any more, though it is what was there until now.
func (w *Watches) previous(ctx context.Context, f *eventFilter, in registry.NamespaceKey, changed *record.Record) *pb.Config {
	var store overrides.Store = w.cfg.Region
	if f.overlay != nil {
		store = f.overlay
	}
	rec, found, _, err := store.Get(ctx, changed.Key, changed.ModifyRevision-1, record.LevelLocal)
	if err != nil || !found {
		return nil
	}
	return f.reading.Config(in.Config(changed.Key.Name), &rec)
}
