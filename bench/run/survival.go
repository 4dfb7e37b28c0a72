package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/chaos/fleet"
	"supercluster/chaos/wan"
	"supercluster/internal/testutil/procs"
	"supercluster/internal/testutil/wait"
)

const (
	survivalRoundTrip = 80 * time.Millisecond
	survivalVoters    = 5

	onePutRow   = "put at the leader, 1 client"
	manyPutsRow = "put at the leader, 256 clients"
	otherRow    = "put in another namespace, 256 clients"
)

// stretched is three regions of 3, 3 and 1 servers in network namespaces.
type stretched struct {
	*fleet.Fleet
}

func startStretched(ctx context.Context, opt options) (*stretched, error) {
	lines, err := wan.New(sitesOf()...)
	if err != nil {
		return nil, err
	}
	f, err := fleet.StartSites(ctx, lines, opt.binary, fleet.GroupSites(sitesOf(), 3, 3, 1))
	if err != nil {
		lines.Close()
		return nil, err
	}
	s := &stretched{f}
	s.shape(survivalRoundTrip, 0)
	if err = f.JoinMembers(ctx); err == nil {
		other := &pb.CreateNamespaceRequest{Namespace: &pb.Namespace{Name: "other"}}
		_, err = pb.NewTenantServiceClient(f.Regions[0].Conns[0]).CreateNamespace(ctx, other)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *stretched) close() {
	s.Close()
	s.WAN.Close()
}

func (s *stretched) shape(roundTrip time.Duration, loss float64) {
	for i, a := range sitesOf() {
		for _, b := range sitesOf()[i+1:] {
			s.WAN.Both(a, b, wan.Line{Delay: roundTrip / 2, Loss: loss})
		}
	}
}

// etcdClientsAt connects to a server from inside a site.
func (s *stretched) etcdClientsAt(site, address string, members []*procs.Process) (*etcdServer, error) {
	server := &etcdServer{members: members}
	for range conns {
		c, err := clientv3.New(clientv3.Config{
			Endpoints: []string{address}, Logger: zap.NewNop(),
			DialOptions: []grpc.DialOption{grpc.WithContextDialer(fleet.PlaceOf(s.WAN, site).Dial)},
		})
		if err != nil {
			return server, err
		}
		server.clients = append(server.clients, c)
	}
	return server, nil
}

// groupLeader enables the setting, and connects to the server that leads the group.
func (s *stretched) groupLeader(ctx context.Context) (*etcdServer, error) {
	home := s.Regions[0]
	if err := s.Survive(ctx, home); err != nil {
		return &etcdServer{}, err
	}
	region, node, err := home.AwaitGroup(ctx, survivalVoters)
	if err != nil || region != home.Name {
		return &etcdServer{}, cmp.Or(err, fmt.Errorf("region %s leads the group", region))
	}
	servers := slices.Concat(home.Servers, s.Regions[1].Servers, s.Regions[2].Servers)
	return s.etcdClientsAt(home.Name, home.Etcd[slices.Index(home.Nodes, node)], servers)
}

// stretchedEtcd starts two members of etcd in each of two sites and one in the third, and makes the first one the leader.
func (s *stretched) stretchedEtcd(ctx context.Context, opt options) (*etcdServer, error) {
	var cluster []string
	var members []*procs.Process
	siteOf := func(i int) string { return sitesOf()[i/2] }
	peer := func(i int) string { return fmt.Sprintf("http://%s:%d", s.WAN.IP(siteOf(i)), etcdPort+1+10*i) }
	for i := range survivalVoters {
		cluster = append(cluster, fmt.Sprintf("m%d=%s", i, peer(i)))
	}
	var endpoints []string
	for i := range survivalVoters {
		name := fmt.Sprint("m", i)
		endpoints = append(endpoints, etcdClient(s.WAN, siteOf(i), i))
		if err := s.WAN.Inside(siteOf(i), func() error {
			p, err := s.Group.Start("etcd-"+name, filepath.Join(opt.peers, "etcd"), "-name", name,
				"-data-dir", filepath.Join(s.Group.Dir, "etcd-"+name),
				"-client", "http://"+endpoints[i], "-peer", peer(i), "-cluster", strings.Join(cluster, ","))
			members = append(members, p)
			return err
		}); err != nil {
			return &etcdServer{}, err
		}
	}
	server, err := s.etcdClientsAt(siteOf(0), endpoints[0], members)
	if err != nil {
		return server, err
	}
	return server, wait.Poll(ctx, time.Minute, time.Second, func() error { return s.leadAt(ctx, server.clients[0], endpoints) })
}

// leadAt asks etcd's leader to hand over to the first endpoint. It succeeds once that one leads.
func (s *stretched) leadAt(ctx context.Context, c *clientv3.Client, endpoints []string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	first, err := c.Status(ctx, endpoints[0])
	if err != nil || first.Leader == first.Header.MemberId {
		return err
	}
	for _, endpoint := range endpoints[1:] {
		other, err := s.etcdClientsAt(sitesOf()[0], endpoint, nil)
		if err == nil {
			_, _ = other.clients[0].MoveLeader(ctx, first.Header.MemberId) // only the leader can
		}
		other.close()
	}
	return fmt.Errorf("member %x leads", first.Leader)
}

// benchSurvival compares a surviving namespace with etcd over the same links, and measures the loss of a region.
func benchSurvival(ctx context.Context, opt options) (rows []measure.Row, err error) {
	s, err := startStretched(ctx, opt)
	if err != nil {
		return nil, err
	}
	defer s.close()
	records := 100_000
	if opt.quick {
		records, opt.rounds = records/10, 1
	}
	if err := fillPrefix(ctx, s.Regions[0], 0, records); err != nil {
		return nil, err
	}
	ours, err := s.groupLeader(ctx)
	defer ours.close()
	if err != nil {
		return nil, err
	}
	if rows, err = s.compareWithEtcd(ctx, opt, ours); err != nil {
		return nil, err
	}
	other, err := s.otherNamespace(ctx, opt)
	if err != nil {
		return nil, err
	}
	losses, err := s.loseRegions(ctx, records)
	return slices.Concat(rows, other, losses), err
}

func (s *stretched) compareWithEtcd(ctx context.Context, opt options, ours *etcdServer) ([]measure.Row, error) {
	theirs, err := s.stretchedEtcd(ctx, opt)
	defer func() {
		theirs.close()
		for _, p := range theirs.members {
			_ = p.Kill()
		}
	}()
	if err != nil {
		return nil, err
	}
	pair, put := etcdPair{ours, theirs}, etcdCalls[0]
	opt.round *= 3 // a round must be many round trips long
	one, err := alternateWithEtcd(opt, onePutRow, []string{"ms p50"}, func(side int, _ time.Duration) ([]float64, error) {
		var took []float64
		for range 15 {
			began := time.Now()
			if err := put.do(ctx, pair[side].clients[0], 0, nil); err != nil {
				return nil, err
			}
			took = append(took, ms(time.Since(began)))
		}
		return []float64{measure.Median(took)}, nil
	})
	if err != nil {
		return nil, err
	}
	one[0].Floor, one[0].FloorName, one[0].Bound = ms(survivalRoundTrip), "round trip", 1.25*ms(survivalRoundTrip)
	many, err := alternateWithEtcd(opt, manyPutsRow, etcdUnits[:], func(side int, run time.Duration) ([]float64, error) {
		figures, err := pair[side].load(ctx, put, run)
		return figures[:], err
	})
	return append(one, many...), err
}

// otherNamespace compares the puts of a regional namespace with those in equal regions that host no group.
func (s *stretched) otherNamespace(ctx context.Context, opt options) ([]measure.Row, error) {
	plain, err := startStretched(ctx, opt)
	if err != nil {
		return nil, err
	}
	defer plain.close()
	opt.rounds *= 2
	rows, err := alternateWithEtcd(opt, otherRow, []string{"op/s"}, func(side int, run time.Duration) ([]float64, error) {
		return []*stretched{s, plain}[side].putRegional(ctx, 2*run)
	})
	for i := range rows {
		rows[i].PeerName = "no group"
	}
	return rows, err
}

func (s *stretched) putRegional(ctx context.Context, run time.Duration) ([]float64, error) {
	home := s.Regions[0]
	leader, err := home.AwaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	keys, counts := pb.NewKVServiceClient(home.Conns[slices.Index(home.Servers, leader)]), make([]int, etcdClients)
	began := time.Now()
	err = (&etcdServer{clients: make([]*clientv3.Client, conns)}).each(etcdClients, func(_ *clientv3.Client, caller int) (err error) {
		req := &pb.PutKeyRequest{Namespace: "other", Put: &pb.KeyPut{Key: []byte(names[caller]), Value: []byte(etcdValue)}}
		for ; err == nil && time.Since(began) < run; counts[caller]++ {
			_, err = keys.PutKey(ctx, req)
		}
		return err
	})
	total := 0
	for _, n := range counts {
		total += n
	}
	return []float64{float64(total) / time.Since(began).Seconds()}, err
}

// loseRegions kills the region that leads, over a short and then a long and lossy link.
func (s *stretched) loseRegions(ctx context.Context, records int) (rows []measure.Row, err error) {
	for i, c := range []struct {
		roundTrip, bound time.Duration
		loss             float64
	}{{survivalRoundTrip, 5 * time.Second, 0}, {200 * time.Millisecond, 15 * time.Second, 0.01}} {
		lost, next := s.Regions[i], s.Regions[1-i]
		if err := s.Survive(ctx, lost); err != nil {
			return nil, err
		}
		s.shape(c.roundTrip, c.loss)
		pause, err := pauseOfLoss(ctx, lost, next)
		if err != nil {
			return nil, err
		}
		name := fmt.Sprintf("pause after a loss, %v, %.0f%% lost, %d records", c.roundTrip, 100*c.loss, records)
		rows = append(rows, measure.Row{Name: name, Unit: "ms", Ours: ms(pause), Bound: ms(c.bound)})
		if err := lost.StartAll(ctx); err != nil {
			return nil, err
		}
		if _, _, err := lost.AwaitGroup(ctx, survivalVoters); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// pauseOfLoss kills a region, and returns the time until another has written a key and a config entry.
func pauseOfLoss(ctx context.Context, lost, next *fleet.Region) (time.Duration, error) {
	began := time.Now()
	if err := lost.KillAll(); err != nil {
		return 0, err
	}
	err := wait.Poll(ctx, time.Minute, 10*time.Millisecond, func() error {
		_, err := pb.NewKVServiceClient(next.Conns[0]).PutKey(ctx, &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte("after")}})
		if err == nil {
			_, err = pb.NewConfigServiceClient(next.Conns[0]).PutConfig(ctx, &pb.PutConfigRequest{Config: &pb.Config{Name: "after"}})
		}
		return err
	})
	return time.Since(began), err
}

func survivalRules(options) []gate.Rule {
	return []gate.Rule{
		some(onePutRow, "ms p50"),
		{Row: manyPutsRow, Unit: "op/s", Want: gate.Within, Tolerance: 1/0.9 - 1},
		{Row: otherRow, Unit: "op/s", Want: gate.Within, Tolerance: 1/0.95 - 1},
	}
}
