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
	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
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
	reads, err := s.localReads(ctx)
	if err != nil {
		return nil, err
	}
	losses, err := s.loseRegions(ctx, records)
	return slices.Concat(rows, other, reads, losses), err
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
		took, err := medianOf(15, func() error { return put.do(ctx, pair[side].clients[0], 0, nil) })
		return []float64{took}, err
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
	// Both sets of servers share the machine, so what the group costs while it is idle does not show in the ratio of the rates.
	const idle = 5 * time.Second
	with, without := s.cpu(), plain.cpu()
	lifecycle.Sleep(ctx, idle)
	cost := measure.NewRow("seven idle servers", "ms CPU a second",
		ms(s.cpu()-with)/idle.Seconds(), ms(plain.cpu()-without)/idle.Seconds(), "no group", 0, "")
	opt.rounds *= 2
	rows, err := alternateWithEtcd(opt, otherRow, []string{"op/s"}, func(side int, run time.Duration) ([]float64, error) {
		return []*stretched{s, plain}[side].putRegional(ctx, 2*run)
	})
	for i := range rows {
		rows[i].PeerName = "no group"
	}
	return append(rows, cost), err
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

// localReads measures a config read and a lookup in a region that does not lead the group.
func (s *stretched) localReads(ctx context.Context) (rows []measure.Row, err error) {
	conn := s.Regions[1].Conns[0]
	instance := &pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: "web", Id: "a", Address: "192.0.2.1", Port: 80}}
	if _, err := pb.NewRegistryServiceClient(conn).RegisterInstance(ctx, instance); err != nil {
		return nil, err
	}
	for _, read := range []struct {
		name string
		do   func() error
	}{
		{"config read in another region", func() error {
			_, err := pb.NewConfigServiceClient(conn).GetConfig(ctx, &pb.GetConfigRequest{Name: movedPrefix + "0"})
			return err
		}},
		{"lookup in another region", func() error {
			_, err := pb.NewRegistryServiceClient(conn).Lookup(ctx, &pb.LookupRequest{Service: "web"})
			return err
		}},
	} {
		took, err := medianOf(100, read.do)
		if err != nil {
			return nil, err
		}
		rows = append(rows, measure.Row{Name: read.name, Unit: "ms p50", Ours: took, Bound: ms(survivalRoundTrip) / 10})
	}
	return rows, nil
}

// medianOf returns the median time of n calls, in milliseconds.
func medianOf(n int, call func() error) (float64, error) {
	var took []float64
	for range n {
		began := time.Now()
		if err := call(); err != nil {
			return 0, err
		}
		took = append(took, ms(time.Since(began)))
	}
	return measure.Median(took), nil
}

func (s *stretched) cpu() (total time.Duration) {
	for _, r := range s.Regions {
		total += (&etcdServer{members: r.Servers}).cpu()
	}
	return total
}

func survivalRules(options) []gate.Rule {
	return []gate.Rule{
		some(onePutRow, "ms p50"),
		{Row: manyPutsRow, Unit: "op/s", Want: gate.Within, Tolerance: 1/0.9 - 1},
		{Row: otherRow, Unit: "op/s", Want: gate.Within, Tolerance: 1/0.95 - 1},
	}
}
