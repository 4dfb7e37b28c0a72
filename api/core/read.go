package core

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Reads makes this node show what reads ask for, and tells how new that is.
type Reads struct {
	cfg     Config
	tracker tracker // nil if cfg.Homes is not one
}

// View gives the view for a read of the catalogue and the header of its answer. A linearizable read waits until
// the view covers what the region had acknowledged when it began. classes are those of the channels that bring what is
// read from other regions; all when none is named.
func (r *Reads) View(ctx context.Context, o *pb.ReadOptions, classes ...record.Class) (*Reading, *pb.ReadHeader, error) {
	if len(classes) == 0 {
		classes = catalogueClasses[:]
	}
	level, err := r.Level(ctx, o, record.LevelLocal, classes...)
	if err != nil {
		return nil, nil, err
	}
	if level == record.LevelLinearizable {
		if err := r.CatchUp(ctx); err != nil {
			return nil, nil, err
		}
		v := r.Begin()
		return v, v.Header(record.Freshness{Positions: v.At()}), nil
	}
	began, age := time.Now(), r.cfg.Region.Freshness().AgeNanos // before the view is taken, which may be newer than that, never older
	v := r.Begin()
	return v, v.Header(record.Freshness{Positions: v.At(), AgeNanos: age + int64(time.Since(began))}), nil
}

// OrLocal gives the options of a read that is local unless they say something else.
func OrLocal(o *pb.ReadOptions) *pb.ReadOptions {
	if consistencyOf(o) != pb.Consistency_CONSISTENCY_UNSPECIFIED {
		return o
	}
	return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL}
}

// Find looks for something in this node's view, and when it is not there once more in one that is up to date: it may have been made on another
// node a moment ago.
func Find[T any](ctx context.Context, r *Reads, find func(v *registry.View) (T, error)) (T, error) {
	found, err := find(r.cfg.Views.View())
	if !fault.Is(err, fault.NotFound) {
		return found, err
	}
	if err := r.CatchUp(ctx); err != nil {
		return found, err
	}
	return find(r.cfg.Views.View())
}

// Reading is what a read shows of the catalogue, and how old what it shows of other regions is.
type Reading struct {
	*registry.View
	reads *Reads
	ages  func(region [16]byte) (time.Duration, bool) // nil: nobody knows
	// own is how old what the read shows of this region is, as the header of the answer has it; nil before that is known. All
	// records of an answer share it.
	own *durationpb.Duration
}

// Begin begins a read. The ages are those before the view is taken: what is heard of a region afterwards says nothing of
// what the view shows. So a read of the store begins with it too.
func (r *Reads) Begin() *Reading {
	v := &Reading{reads: r}
	if r.cfg.Sources != nil {
		v.ages = r.cfg.Sources.Ages()
	}
	v.View = r.cfg.Views.View()
	return v
}

// Written begins the reading from which a write is answered: of what this region just wrote nobody has anything newer.
func (r *Reads) Written() *Reading {
	v := r.Begin()
	v.own = new(durationpb.Duration)
	return v
}

// Header makes the header of the answer, which tells how new the read is: so old is what is shown of this region from now on.
func (r *Reading) Header(f record.Freshness) *pb.ReadHeader {
	r.own = durationpb.New(time.Duration(f.AgeNanos))
	return &pb.ReadHeader{
		Region: r.reads.cfg.RegionName, Node: r.reads.cfg.Node, Revision: f.Positions.Data, Age: r.own, Incarnation: r.reads.Incarnation(),
	}
}

// age says how old the copy of a region is that the read shows; false: nobody knows.
func (r *Reading) age(region [16]byte) (time.Duration, bool) {
	if r.ages == nil {
		return 0, false
	}
	return r.ages(region)
}

// Placed says where a record with one home was written.
func (r *Reading) Placed(origin *record.Origin, revision uint64) *pb.Source {
	out := &pb.Source{Region: r.HomeOf(origin), Revision: revision}
	if origin == nil || origin.Home == ([16]byte{}) {
		out.Incarnation, out.Age = r.reads.Incarnation(), r.own
		return out
	}
	out.Revision, out.Incarnation = origin.HomeRevision, origin.Incarnation
	if age, ok := r.age(origin.Home); ok {
		out.Age = durationpb.New(age)
	}
	return out
}

// Source says where an instance was written: a revision, and the incarnation that it is of.
func (r *Reading) Source(alias uint32, region string, revision, incarnation uint64) *pb.Source {
	out := &pb.Source{Region: region, Revision: revision, Incarnation: incarnation}
	if alias == record.ScopeRegion {
		out.Incarnation, out.Age = r.reads.Incarnation(), r.own
		return out
	}
	if from, ok := r.RegionAt(alias); ok {
		if age, ok := r.age(from.ID); ok {
			out.Age = durationpb.New(age)
		}
	}
	return out
}

// catalogueClasses are the channels that bring services and their instances.
var catalogueClasses = [...]record.Class{record.ClassServices, record.ClassEndpoints}

// CatchUp waits until the view covers every write acknowledged before the call.
func (r *Reads) CatchUp(ctx context.Context) error {
	ctx, cancel := WithDefaultDeadline(ctx, r.cfg.Limits.ReadTimeout)
	if cancel != nil {
		defer cancel()
	}
	at, err := r.cfg.Region.Linearize(ctx)
	if err != nil {
		return err
	}
	return r.cfg.Views.Wait(ctx, at)
}

// Freshness says how far the store of this node is, and how long ago the region confirmed that.
func (r *Reads) Freshness() record.Freshness { return r.cfg.Region.Freshness() }

// Incarnation is that of this region; 0 while it exchanges nothing.
func (r *Reads) Incarnation() uint64 {
	if r.cfg.Homes == nil {
		return 0
	}
	_, n := r.cfg.Homes.Self()
	return n
}

// Later reports whether one position in the history of a region is after another.
func Later(incarnation, revision, thanIncarnation, thanRevision uint64) bool {
	return incarnation > thanIncarnation || incarnation == thanIncarnation && revision > thanRevision
}
