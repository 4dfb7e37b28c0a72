package actions

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"supercluster/chaos/disk"
	"supercluster/chaos/fleet"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/operator"
)

const (
	diskSize = 2 << 30 // of a sparse file
	// alarmSpace is little enough free space to raise the disk alarm.
	alarmSpace = 128 << 20
)

// mountDisks gives each server a disk of its own, in the regions whose disks will fail.
func (d *driver) mountDisks(plan operator.Plan) error {
	for _, a := range plan.Actions {
		if a.Verb != operator.StallDisk && a.Verb != operator.FillDisk {
			continue
		}
		if err := disk.Unavailable(); err != nil {
			return err
		}
		for n := len(d.disks[a.Region]); n < nodes; n++ {
			mounted, err := disk.New(filepath.Join(d.dir, fmt.Sprint("disk-", a.Region, n)), diskSize)
			if err != nil {
				return err
			}
			d.disks[a.Region] = append(d.disks[a.Region], mounted)
		}
	}
	return nil
}

func (d *driver) setCuts(cuts []operator.Action) {
	d.cuts = cuts
	for _, from := range d.Regions {
		for _, to := range d.Regions {
			cut := from != to && slices.ContainsFunc(cuts, func(a operator.Action) bool { return a.Drops(from.Name, to.Name) })
			d.WAN.Shape(from.Name, to.Name, wan.Line{Cut: cut})
		}
	}
}

// damage starts a fault of a region's servers.
func (d *driver) damage(r *fleet.Region, a operator.Action) error {
	leader, err := r.AwaitLeader(d.ctx)
	for n := 0; n < nodes && err == nil; n++ {
		server := r.Servers[n]
		var repair func() error
		switch {
		case a.OnlyLeader && server != leader:
		case a.Verb == operator.Stop:
			err, repair = server.Pause(), server.Resume
		case a.Verb == operator.StallDisk:
			err, repair = d.disks[r.Name][n].Freeze(), d.disks[r.Name][n].Thaw
		case a.Verb == operator.FillDisk:
			space := uint64(alarmSpace)
			if a.Force {
				space = 0
			}
			_, err = d.disks[r.Name][n].Fill(space)
			repair = d.disks[r.Name][n].Empty
		case n != a.ID%nodes: // the survivor of a lost majority may be any server
			err = server.Kill()
		}
		if repair != nil {
			d.repairs[r.Name] = append(d.repairs[r.Name], repair)
		}
	}
	return err
}

func (d *driver) repair(region string) (err error) {
	for _, repair := range d.repairs[region] {
		err = errors.Join(err, repair())
	}
	delete(d.repairs, region)
	return err
}

// recover ends the fault of a region, and starts the servers that have exited.
func (d *driver) recover(r *fleet.Region) error {
	if err := d.repair(r.Name); err != nil {
		return err
	}
	for n, server := range r.Servers {
		if server.Exited() {
			if err := r.Restart(n); err != nil {
				return err
			}
		}
	}
	if _, err := r.AwaitLeader(d.ctx); err != nil {
		return err
	}
	return d.awaitLevel(r)
}

// close stops everything. It ends the faults first, because a process cannot exit while it writes to a frozen disk.
func (d *driver) close() (err error) {
	d.traffic.close()
	for region := range d.repairs {
		err = errors.Join(err, d.repair(region))
	}
	if d.Fleet != nil {
		d.Close()
	}
	for _, disks := range d.disks {
		for _, mounted := range disks {
			err = errors.Join(err, mounted.Close())
		}
	}
	return err
}
