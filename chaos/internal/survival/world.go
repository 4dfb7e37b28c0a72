package survival

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"supercluster/chaos/drive"
	"supercluster/chaos/fleet"
	"supercluster/chaos/internal/remote"
	"supercluster/chaos/schedule"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/procs"
)

// healthy is a line between two regions without a fault.
var healthy = wan.Line{Delay: 20 * time.Millisecond}

// world is everything of one run. Its nemeses take turns.
type world struct {
	binary string
	run    *drive.Run

	wan     *wan.WAN
	fleet   *fleet.Fleet
	members []*member
	servers []*server
	stores  []*store
	// origin is a revision of the group before its first key.
	origin uint64
	// settled is set from the time when the group has its usual voters until the next fault.
	settled bool
	struck  int
}

// member is a region of the group.
type member struct {
	*fleet.Region
	servers []*server
	// rebuilt is set once the region has lost its own store, and with it the history of its copies.
	rebuilt atomic.Bool
}

// server is one process, and the connections to it.
type server struct {
	remote.Server
	member *member
	index  int
}

// Name returns REGION/NODE.
func (s *server) Name() string { return s.member.Name + "/" + s.member.Nodes[s.index] }

func (s *server) process() *procs.Process { return s.member.Servers[s.index] }

func (s *server) folder() string { return s.member.Folders[s.index] }

// Start starts the regions, and makes the namespaces survive them.
func (w *world) Start(ctx context.Context) (err error) {
	if err := w.startRegions(ctx); err != nil {
		return err
	}
	if err := w.fleet.JoinMembers(ctx); err != nil {
		return err
	}
	if err := w.fleet.Survive(ctx, w.members[int(w.run.Plan.Seed%2)].Region); err != nil {
		return err
	}
	w.stores = []*store{{w, keyStore}, {w, configStore}}
	if w.origin, err = w.stores[1].mark(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(w.run.Plan.Nemeses, func(n schedule.Nemesis) bool { return n.Kind == switchSetting }) {
		if err := w.addMoving(ctx); err != nil {
			return err
		}
	}
	return w.settle(ctx)
}

func (w *world) startRegions(ctx context.Context) (err error) {
	var names []string
	var sizes []int
	for _, r := range w.run.Plan.Regions {
		names, sizes = append(names, r.Name), append(sizes, len(r.Nodes))
	}
	network := wan.New
	if wan.Unavailable() != nil {
		network = wan.NewProxy
	}
	if w.wan, err = network(names...); err != nil {
		return err
	}
	w.heal()
	sites := fleet.GroupSites(names, sizes...)
	for i := range sites {
		adjust := sites[i].Adjust
		sites[i].Adjust = func(p *procs.Place) {
			adjust(p)
			p.Settings["log"] = map[string]string{"level": "info"}
			p.Settings["raft"] = map[string]string{"election-timeout": "600ms"} // of the regions, whose servers share processors
		}
	}
	if w.fleet, err = fleet.StartSites(ctx, w.wan, w.binary, sites); err != nil {
		return err
	}
	for _, r := range w.fleet.Regions {
		m, place := &member{Region: r}, fleet.PlaceOf(w.wan, r.Name)
		w.members = append(w.members, m)
		for i, address := range r.Etcd {
			etcd, err := place.Connect(address, 1)
			if err != nil {
				return err
			}
			s := &server{remote.Server{Native: r.Conns[i], Etcd: etcd[0]}, m, i}
			m.servers, w.servers = append(m.servers, s), append(w.servers, s)
		}
	}
	return nil
}

// Regions returns the stores.
func (w *world) Regions() (all []drive.Region) {
	for _, s := range w.stores {
		all = append(all, s)
	}
	return all
}

func (w *world) member(name string) *member {
	return w.members[slices.IndexFunc(w.members, func(m *member) bool { return m.Name == name })]
}

// outside returns the servers of all other regions.
func (w *world) outside(m *member) []*server {
	return slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool { return s.member == m })
}

// command runs the CLI in a region.
func (w *world) command(ctx context.Context, m *member, args ...string) error {
	return w.wan.Inside(m.Name, func() error {
		cmd := exec.CommandContext(ctx, w.binary, args...)
		cmd.Env = append(os.Environ(), "SUPERCLUSTER_SERVER="+strings.Join(m.GRPC, ","))
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
		}
		return nil
	})
}

// Keep saves the data and logs of the servers.
func (w *world) Keep(dir string) {
	if w.fleet != nil {
		_ = procs.CopyData(filepath.Join(dir, "servers"), w.fleet.Group.Dir)
	}
}

// Close ends all processes.
func (w *world) Close() {
	for _, s := range w.servers {
		_ = s.Etcd.Close()
		_ = s.process().Kill()
	}
	if w.fleet != nil {
		w.fleet.Close()
	}
	if w.wan != nil {
		w.wan.Close()
	}
}
