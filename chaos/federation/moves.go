package federation

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/fleet"
	"supercluster/chaos/insist"
	"supercluster/chaos/tally"
	"supercluster/chaos/wan"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/wait"
)

const (
	movedPrefix    = "moving/"
	counterWriters = 16
	counters       = 8
	// movePatience bounds one move, and the retries of one call.
	movePatience = 2 * time.Minute
)

// moving moves a prefix between the regions, while writers in all of them increment its counters.
type moving struct {
	*runner
	fleet *fleet.Fleet

	mu sync.Mutex
	// won has the acknowledged values of each counter, with the number of writers that wrote each.
	won                map[string]map[int]int
	conflicts, retries int
	failure            error
}

func (r *runner) moving(ctx context.Context) error {
	w, err := network(sites()...)
	if err != nil {
		return err
	}
	defer w.Close()
	for i := range sites() {
		w.Both(sites()[i], sites()[(i+1)%3], wan.Line{Delay: 40 * time.Millisecond, Loss: 0.01})
	}
	starting, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	m, nodes := &moving{runner: r, won: map[string]map[int]int{}}, 1
	if r.moveKills > 0 {
		nodes = 3
	}
	if m.fleet, err = fleet.StartSites(starting, w, r.binary, fleet.Trusting(sites(), nodes)); err != nil {
		return err
	}
	defer m.fleet.Close()
	if err := m.fleet.Join(starting); err != nil {
		return err
	}
	writing, stop := context.WithCancel(ctx)
	var writers sync.WaitGroup
	for id := range counterWriters {
		writers.Go(func() { m.write(ctx, writing, id) })
	}
	err = m.rounds(ctx)
	stop()
	writers.Wait()
	if err != nil {
		return err
	}
	return m.judge(ctx)
}

func (m *moving) rounds(ctx context.Context) error {
	for n, home := 1, 0; n <= m.moves; n++ {
		from := home
		home = (home + 1 + rand.IntN(2)) % 3
		killed := make(chan error, 1)
		go func() {
			if m.moveKills > 0 && n%m.moveKills == 0 && lifecycle.Sleep(ctx, rand.N(800*time.Millisecond)) {
				killed <- killLeader(ctx, m.fleet.Regions[[]int{from, home}[rand.IntN(2)]])
			}
			close(killed)
		}()
		one, cancel := context.WithTimeout(ctx, movePatience)
		err := m.fleet.Regions[rand.IntN(3)].Move(one, movedPrefix, sites()[home])
		cancel()
		if err = cmp.Or(err, <-killed); err != nil {
			return fmt.Errorf("move %d, from %s to %s: %w", n, sites()[from], sites()[home], err)
		}
		if n%20 == 0 {
			fmt.Printf("     %d moves\n", n)
		}
	}
	return nil
}

func killLeader(ctx context.Context, r *fleet.Region) error {
	ctx, cancel := context.WithTimeout(ctx, movePatience)
	defer cancel()
	servers := &insist.Servers{Conns: r.Conns, GiveUp: movePatience}
	leader, err := servers.Leader(ctx)
	if err != nil {
		return err
	}
	return cmp.Or(r.Servers[leader].Kill(), r.Restart(leader), servers.CaughtUp(ctx, r.Servers...))
}

// call repeats a call on the nodes of a region, as a client library does.
func (m *moving) call(ctx context.Context, r *fleet.Region, do func(context.Context, pb.ConfigServiceClient) error) (err error) {
	_ = wait.Poll(ctx, movePatience, 100*time.Millisecond, func() error { // err has the result
		if err = r.Call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
			return do(ctx, pb.NewConfigServiceClient(conn))
		}); !fleet.Temporary(err) {
			return nil
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.retries++
		return err
	})
	return err
}

func (m *moving) read(ctx context.Context, r *fleet.Region, name string, read *pb.ReadOptions) (value int, entry *pb.Config, err error) {
	err = m.call(ctx, r, func(ctx context.Context, configs pb.ConfigServiceClient) error {
		got, err := configs.GetConfig(ctx, &pb.GetConfigRequest{Name: name, Read: read})
		entry = got.GetConfig()
		return err
	})
	if err == nil {
		value, err = strconv.Atoi(string(entry.GetValue()))
	} else if fault.Is(err, fault.NotFound) {
		err = nil
	}
	return value, entry, err
}

// write increments a counter until writing ends. Half of the writers read from the home, and the others
// with the token of their last write.
func (m *moving) write(ctx, writing context.Context, id int) {
	r, name := m.fleet.Regions[id%3], fmt.Sprint(movedPrefix, id%counters)
	read, last := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}, 0
	for n := 0; lifecycle.Sleep(writing, rand.N(200*time.Millisecond)); n++ {
		value, entry, err := m.read(ctx, r, name, read)
		if err == nil && value < last {
			err = fmt.Errorf("read %d after writing %d", value, last)
		}
		if err == nil {
			err = m.call(ctx, r, func(ctx context.Context, configs pb.ConfigServiceClient) error {
				put, err := configs.PutConfig(ctx, &pb.PutConfigRequest{
					Config: &pb.Config{Name: name, Value: fmt.Append(nil, value+1)}, ExpectRevision: entry.GetSource().GetRevision(), CreateOnly: entry == nil,
					Options: &pb.WriteOptions{RequestId: fmt.Sprint(id, "-", n)},
				})
				if err == nil && id >= counters {
					read = &pb.ReadOptions{Session: put.GetHeader().GetSessionToken()}
				}
				return err
			})
		}
		if m.record(name, value+1, err); err == nil {
			last = value + 1
		}
	}
}

func (m *moving) record(name string, value int, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err == nil && m.won[name] == nil:
		m.won[name] = map[int]int{value: 1}
	case err == nil:
		m.won[name][value]++
	case fault.Is(err, fault.Conflict), fault.Is(err, fault.Exists):
		m.conflicts++
	case m.failure == nil:
		m.failure = fmt.Errorf("%s: %w", name, err)
	}
}

// judge checks that each value of each counter was acknowledged exactly once, and written exactly once.
func (m *moving) judge(ctx context.Context) error {
	m.Check(m.failure == nil && len(m.won) == counters, "%d moves: writers of %d counters got %d conflicts and no other error%s", m.moves, len(m.won), m.conflicts, tally.Because(m.failure))
	if fmt.Printf("     %d calls were repeated\n", m.retries); m.moveKills == 0 {
		m.Check(m.retries == 0, "no call fails while all servers run")
	}
	for _, r := range m.fleet.Regions {
		if err := r.Equal(ctx, time.Minute); err != nil {
			return err
		}
		total, wrong := 0, 0
		for name, won := range m.won {
			value, entry, err := m.read(ctx, r, name, nil)
			if err != nil {
				return err
			}
			for v := 1; v <= max(value, len(won)); v++ {
				if total++; won[v] != 1 || v > value || entry.GetMeta().GetVersion() != uint64(value) {
					wrong++
				}
			}
		}
		aside, err := pb.NewAdoptionServiceClient(r.Conns[0]).ListSuperseded(ctx, &pb.ListSupersededRequest{Deletions: true})
		if err != nil {
			return err
		}
		m.Check(wrong == 0 && aside.GetTotal() == 0, "%s: %d of %d increments were lost or applied twice, and %d were set aside", r.Name, wrong, total, aside.GetTotal())
	}
	return nil
}
