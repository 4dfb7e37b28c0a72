package region

import (
	"cmp"
	"context"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/state"
	"supercluster/region/store"
)

// lastResort is the part of the reserve below which a node stops: Dragonboat can not survive a full disk, and a
// clean stop is better than a crash in the middle of a write.
const lastResort = 16

// watchDisk raises the region's alarm while this node's disk is low, and clears it. It ends with an error when the
// disk is nearly full.
func (r *Region) watchDisk(ctx context.Context, p *parts) error {
	if !lifecycle.Await(ctx, r.caughtUp) {
		return nil
	}
	if disk, err := p.disk(); err == nil && nearlyFull(disk) {
		// A service manager restarts this node every few seconds, so it never counts as gone.
		if r.raised(p) {
			r.alarm(ctx, p, false)
		}
		return r.nearlyFullFault(disk)
	}
	tick := time.NewTicker(cmp.Or(r.cfg.State.DiskEvery, diskEvery))
	defer tick.Stop()
	for ctx.Err() == nil {
		if err := r.checkDisk(ctx, p); err != nil {
			return err
		}
		lifecycle.Await(ctx, tick.C)
	}
	return nil
}

func (r *Region) checkDisk(ctx context.Context, p *parts) error {
	disk, err := p.disk()
	if err != nil {
		r.log.Warn("cannot determine the free space of the data directory", "error", err)
		return nil
	}
	raised := r.raised(p)
	switch {
	case disk.Low && !raised && r.cfg.Group != nil && r.Dispensable() && r.cfg.Group.StepsOut(disk.Reserve+disk.Reserve/4):
		return fault.New(fault.Exhausted, "the disk of %s is low: %d bytes are free", r.cfg.DataDir, disk.Free).WithHint("free up disk space")
	case disk.Low && !raised && p.self().Role == roster.Voter: // the region does not depend on the others
		r.log.Error("disk space is low: the region rejects writes that add data; deletes still work",
			"free", disk.Free, "reserve", disk.Reserve)
		r.alarm(ctx, p, true)
	case disk.Enough && raised:
		r.log.Info("disk space is no longer low", "free", disk.Free)
		r.alarm(ctx, p, false)
	}
	if nearlyFull(disk) {
		return r.nearlyFullFault(disk)
	}
	return nil
}

func nearlyFull(disk store.DiskState) bool { return disk.Free < disk.Reserve/lastResort }

func (r *Region) nearlyFullFault(disk store.DiskState) error {
	return fault.New(fault.Exhausted, "the disk of data directory %s is nearly full: %d bytes are free", r.cfg.DataDir, disk.Free).
		WithHint("free up disk space, then restart the node")
}

// raised reports whether the alarm of this node is raised.
func (r *Region) raised(p *parts) bool {
	sum, err := p.store.Summary()
	if err != nil {
		return false
	}
	for _, a := range sum.Alarms {
		if a.Kind == record.AlarmNoSpace && a.Replica == p.folder.Replica() {
			return true
		}
	}
	return false
}

func (r *Region) alarm(ctx context.Context, p *parts, raise bool) {
	r.duty(ctx, "reporting free disk space", record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{
		Kind: record.AlarmNoSpace, Replica: p.folder.Replica(), Raised: raise,
	}})
}

const (
	// goneAfter is how long a node is not heard until its alarm no longer counts.
	goneAfter = 8 * time.Second
	// disarmEvery is how often the leader looks for such alarms.
	disarmEvery = time.Second
)

// disarm clears the alarms of nodes that are gone: a node that died with a full disk can not do it, and would keep the
// region from growing for ever. A node that comes back raises its alarm again within seconds. A leader does it once it
// has led for long enough to know.
func (r *Region) disarm(ctx context.Context, p *parts, led time.Duration) {
	sum, err := p.store.Summary()
	after := r.timeout().Extend(goneAfter, 1)
	if err != nil || led < after || len(sum.Alarms) == 0 {
		return
	}
	for _, replica := range goneNodes(sum.Alarms, p.folder.Members(), after, r.LastHeard) {
		r.log.Warn("clearing the disk alarm of an unavailable node", "replica", replica)
		r.duty(ctx, "clearing the disk alarm of an unavailable node", record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{
			Kind: record.AlarmNoSpace, Replica: replica, Raised: false,
		}})
	}
}

// goneNodes lists the replicas with a raised alarm that were not heard for some time, or never.
func goneNodes(alarms []state.Alarm, members map[string]uint64, after time.Duration, heard func(string) (time.Duration, bool)) []uint64 {
	var gone []uint64
	for _, a := range alarms {
		alive := false
		for name, replica := range members {
			if ago, ok := heard(name); replica == a.Replica && ok && ago < after {
				alive = true
			}
		}
		if !alive && a.Kind == record.AlarmNoSpace {
			gone = append(gone, a.Replica)
		}
	}
	return gone
}
