package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/internal/profile"
	"supercluster/bench/measure"
	"supercluster/bench/unary"
	"supercluster/test/testutil/procs"
)

const (
	keys      = 10_000
	valueSize = 128
	conns     = 16 // at most, for all clients
)

var names = func() [keys]string {
	var all [keys]string
	for i := range all {
		all[i] = fmt.Sprintf("bench/key-%05d", i)
	}
	return all
}()

// side is a store under load: ours, the peer or the floor, through the same number of connections.
type side struct {
	name    string
	address string
	// servers are the processes whose CPU time is counted.
	servers []*procs.Process
	// The messages of a put of each key, and of its reads: linearizable, and what the node has.
	put, linearizable, local calls
}

func (s *side) String() string { return s.name }

// calls are a method and one framed message for each key.
type calls struct {
	path     string
	messages [keys][]byte
	least    int // bytes of a good answer
}

// newCalls encodes what is sent before anything is measured: it would count against both sides.
func newCalls(path string, least int, message func(key string) proto.Message) (c calls, err error) {
	c.path, c.least = path, least
	for i, key := range names {
		encoded, err := proto.Marshal(message(key))
		if err != nil {
			return c, err
		}
		c.messages[i] = unary.Frame(encoded)
	}
	return c, nil
}

func ourSide(address string) (side, error) {
	value := make([]byte, valueSize)
	put, err := newCalls(pb.ConfigService_PutConfig_FullMethodName, 1, func(key string) proto.Message {
		return &pb.PutConfigRequest{Config: &pb.Config{Name: key, Value: value, Format: pb.Format_FORMAT_TEXT}}
	})
	get := func(level pb.Consistency) func(string) proto.Message {
		return func(key string) proto.Message {
			return &pb.GetConfigRequest{Name: key, Read: &pb.ReadOptions{Consistency: level}}
		}
	}
	linearizable, err2 := newCalls(pb.ConfigService_GetConfig_FullMethodName, valueSize, get(pb.Consistency_CONSISTENCY_LINEARIZABLE))
	local, err3 := newCalls(pb.ConfigService_GetConfig_FullMethodName, valueSize, get(pb.Consistency_CONSISTENCY_LOCAL))
	return side{"supercluster", address, nil, put, linearizable, local}, errors.Join(err, err2, err3)
}

func etcdSide(address string) (side, error) {
	value := make([]byte, valueSize)
	put, err := newCalls(etcdserverpb.KV_Put_FullMethodName, 1, func(key string) proto.Message {
		return &etcdserverpb.PutRequest{Key: []byte(key), Value: value}
	})
	get := func(serializable bool) func(string) proto.Message {
		return func(key string) proto.Message {
			return &etcdserverpb.RangeRequest{Key: []byte(key), Serializable: serializable}
		}
	}
	linearizable, err2 := newCalls(etcdserverpb.KV_Range_FullMethodName, valueSize, get(false))
	local, err3 := newCalls(etcdserverpb.KV_Range_FullMethodName, valueSize, get(true))
	return side{"etcd", address, nil, put, linearizable, local}, errors.Join(err, err2, err3)
}

// stage is the servers of one size, ours and the peer's, running side by side.
type stage struct {
	group      *procs.Group
	ours, etcd side
	echo       side
	admin      string // of our leader
}

func newStage(ctx context.Context, opt options, nodes int) (*stage, error) {
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	s := &stage{group: group}
	if err := s.start(ctx, opt, nodes); err != nil {
		group.Close()
		return nil, err
	}
	return s, nil
}

func (s *stage) start(ctx context.Context, opt options, nodes int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	region, err := s.group.StartRegion(ctx, opt.binary, nodes)
	if err != nil {
		return err
	}
	if s.ours, err = ourSide(region.Leader); err != nil {
		return err
	}

	members, clients, err := startEtcd(s.group, filepath.Join(opt.peers, "etcd"), nodes)
	if err != nil {
		return err
	}
	leader := ""
	err = procs.WaitUntil(ctx, "etcd", func(ctx context.Context) bool { leader = etcdLeader(ctx, clients); return leader != "" }, members...)
	if err != nil {
		return err
	}
	if s.etcd, err = etcdSide(leader); err != nil {
		return err
	}

	s.ours.servers, s.etcd.servers = region.Servers, members
	s.admin = region.Listen[slices.Index(region.GRPC, region.Leader)]["admin"]

	s.echo, err = startEcho(s.group, opt)
	return err
}

// etcdLeader finds the client address of the member that leads, or "".
func etcdLeader(ctx context.Context, clients []string) string {
	for _, address := range clients {
		conns, err := procs.Dial(address, 1)
		if err != nil {
			return ""
		}
		status, err := etcdserverpb.NewMaintenanceClient(conns[0]).Status(ctx, &etcdserverpb.StatusRequest{})
		conns[0].Close()
		if err == nil && status.Leader != 0 && status.Leader == status.Header.MemberId {
			return address
		}
	}
	return ""
}

// fill writes every key once, so that reads find them and puts replace.
func (s *side) fill(ctx context.Context) error {
	var next atomic.Int64
	x := s.load(ctx, &s.put, 64, time.Minute, func() int { return int(next.Add(1)) - 1 })
	if x.Errors > 0 {
		return fmt.Errorf("%s: fill: %w", s.name, x.LastError)
	}
	if next.Load() < keys {
		return fmt.Errorf("%s: fill: %d of %d keys in a minute", s.name, next.Load(), keys)
	}
	return nil
}

// load runs closed loops of calls; key chooses the key of the next one, and ends a client when there is none.
func (s *side) load(ctx context.Context, c *calls, clients int, run time.Duration, key func() int) measure.Sample {
	return unary.Load(ctx, unary.Method{Address: s.address, Path: c.path, Least: c.least, Next: func(int) []byte {
		if i := key(); i < keys {
			return c.messages[i]
		}
		return nil
	}}, clients, conns, run)
}

// randomLoad is load on random keys. It also returns the CPU time of the servers per call, in microseconds.
func (s *side) randomLoad(ctx context.Context, op operation, clients int, run time.Duration) (measure.Sample, float64) {
	var made atomic.Int64 // unlike the sample, it includes the warm-up
	before := cpuOf(s.servers)
	x := s.load(ctx, op.of(s), clients, run, func() int {
		made.Add(1)
		return rand.IntN(keys)
	})
	return x, 1000 * ms(cpuOf(s.servers)-before) / float64(max(1, made.Load()))
}

// operation is one kind of load.
type operation struct {
	name string
	of   func(*side) *calls
}

var (
	puts              = operation{"put", func(s *side) *calls { return &s.put }}
	linearizableReads = operation{"linearizable read", func(s *side) *calls { return &s.linearizable }}
	localReads        = operation{"local read", func(s *side) *calls { return &s.local }}

	writes = []operation{puts}
	reads  = []operation{linearizableReads, localReads}
)

// row names what is measured of an operation against regions of one size, by so many clients.
func (o operation) row(nodes, clients int) string {
	return fmt.Sprintf("%s n=%d c=%d", o.name, nodes, clients)
}

// kvSizes are the nodes and the clients that are measured.
func kvSizes(opt options) (nodes, clients []int) {
	nodes, clients = []int{1, 3}, []int{1, 16, 256}
	if opt.quick {
		clients = []int{256}
	}
	if opt.servers > 0 {
		nodes = []int{opt.servers}
	}
	return nodes, clients
}

// kvLoader is a system under the load of `write` or `read`.
type kvLoader interface {
	fmt.Stringer
	randomLoad(ctx context.Context, op operation, clients int, run time.Duration) (measure.Sample, float64)
}

var kvUnits = [...]string{"op/s", "us p50", "us p99", cpuUnit}

// kvRounds loads each side once per round, the first two in the order A B B A. It returns each side's medians in kvUnits.
func kvRounds(ctx context.Context, sides []kvLoader, op operation, clients, rounds int, length time.Duration) ([][]float64, error) {
	figures := make([][len(kvUnits)][]float64, len(sides))
	for round := range rounds {
		for i := range sides {
			if i < 2 {
				i = (i + round) % 2
			}
			x, cpu := sides[i].randomLoad(ctx, op, clients, length)
			if x.Errors > 0 {
				return nil, fmt.Errorf("%s, %s, %d clients: %d errors, the last: %w", op.name, sides[i], clients, x.Errors, x.LastError)
			}
			for unit, figure := range []float64{x.PerSecond(), float64(x.P50) / 1e3, float64(x.P99) / 1e3, cpu} {
				figures[i][unit] = append(figures[i][unit], figure)
			}
		}
	}
	medians := make([][]float64, len(sides))
	for i := range figures {
		for _, all := range figures[i] {
			medians[i] = append(medians[i], measure.Median(all))
		}
	}
	return medians, nil
}

// compare runs one operation at one number of clients, with the echo floor after each pair of rounds, and returns rows of
// rates, latencies and CPU time.
func (s *stage) compare(ctx context.Context, opt options, op operation, nodes, clients int) (rows []measure.Row, err error) {
	// Twice as many rounds of half the length: the speed of the machine drifts within seconds, and pairs should be close together.
	medians, err := kvRounds(ctx, []kvLoader{&s.ours, &s.etcd, &s.echo}, op, clients, 2*opt.rounds, opt.round/2)
	if err != nil {
		return nil, err
	}
	for i, unit := range kvUnits {
		rows = append(rows, measure.NewRow(op.row(nodes, clients), unit, medians[0][i], medians[1][i], etcdName, medians[2][i], echoFloor))
	}
	if opt.profile == "" {
		return rows, nil
	}
	return rows, profile.UnderLoad(s.admin, filepath.Join(opt.profile, op.row(nodes, clients)), func(length time.Duration) error {
		x, _ := s.ours.randomLoad(ctx, op, clients, length)
		return x.LastError
	})
}

func compareWithEtcd(ctx context.Context, opt options, ops []operation, nodes int) ([]measure.Row, error) {
	s, err := newStage(ctx, opt, nodes)
	if err != nil {
		return nil, err
	}
	defer s.group.Close()
	for _, one := range []*side{&s.ours, &s.etcd} {
		if err := one.fill(ctx); err != nil {
			return nil, err
		}
	}
	sync, err := measure.Fsync(s.group.Dir, 500)
	if err != nil {
		return nil, err
	}
	rows := []measure.Row{{Name: fmt.Sprintf("fsync floor n=%d", nodes), Unit: "us p50", Floor: float64(sync) / 1e3, FloorName: "append 4 KiB + fsync"}}
	_, loads := kvSizes(opt)
	for _, op := range ops {
		for _, clients := range loads {
			more, err := s.compare(ctx, opt, op, nodes, clients)
			if err != nil {
				return nil, err
			}
			rows = append(rows, more...)
		}
	}
	return rows, nil
}

func benchKV(ctx context.Context, opt options, ops []operation) (rows []measure.Row, err error) {
	if opt.quick {
		opt.round, opt.rounds = min(opt.round, time.Second), min(opt.rounds, 2)
	}
	if opt.profile != "" && !slices.ContainsFunc(opt.against, func(b kvBaseline) bool { return b.name == etcdName }) {
		return nil, errors.New("-profile requires etcd in -against")
	}
	for _, baseline := range opt.against {
		if len(baseline.sizes(opt)) == 0 {
			fmt.Printf("SKIP %s: it is measured only with one server\n", baseline.name)
		}
		for _, nodes := range baseline.sizes(opt) {
			more, err := baseline.compare(ctx, opt, ops, nodes)
			if err != nil {
				return nil, fmt.Errorf("against %s: %w", baseline.name, err)
			}
			rows = append(rows, more...)
		}
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("no baseline in -against runs with %d servers", opt.servers)
	}
	return rows, nil
}

func benchWrite(ctx context.Context, opt options) ([]measure.Row, error) {
	return benchKV(ctx, opt, writes)
}

func benchRead(ctx context.Context, opt options) ([]measure.Row, error) {
	return benchKV(ctx, opt, reads)
}
