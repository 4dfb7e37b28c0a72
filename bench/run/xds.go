package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"sort"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// shape is one size of the xDS benchmark.
type shape struct {
	streams, clusters int
	delta             bool
	changes           int
}

const endpointsPerCluster = 10

// changePatience is how long the last client may take to apply a change.
const changePatience = 30 * time.Second

func shapes(opt options) []shape {
	if opt.quick {
		return []shape{{100, 100, true, 40}, {100, 100, false, 10}, {1000, 1000, true, 5}}
	}
	var all []shape
	for _, delta := range []bool{true, false} {
		all = append(all, shape{1, 100, delta, 60}, shape{100, 100, delta, 40}, shape{1000, 100, delta, 20}, shape{1000, 1000, delta, 10})
	}
	return all
}

// xdsServer is a control plane under test: where its clients connect and how one endpoint is changed.
type xdsServer struct {
	name    string
	address string
	admin   string // address of net/http/pprof
	process *procs.Process
	// change sets the port of the first endpoint of a cluster; it returns when the change is accepted.
	change func(ctx context.Context, cluster string, port uint32) error
}

// benchXDS measures, from the moment a write is sent until each client has decoded what it changed. Ours writes
// durably first; the peer has no store behind it.
func benchXDS(ctx context.Context, opt options) ([]measure.Row, error) {
	least, err := measureFloors(ctx, opt)
	if err != nil {
		return nil, err
	}
	var rows []measure.Row
	expected := map[int]*assignments{}
	for _, s := range shapes(opt) {
		if expected[s.clusters] == nil {
			if expected[s.clusters], err = fetchAssignments(ctx, opt, s.clusters); err != nil {
				return nil, err
			}
		}
		more, err := s.compare(ctx, opt, expected[s.clusters], least)
		if err != nil {
			return nil, fmt.Errorf("%s %d streams x %d clusters: %w", s.protocol(), s.streams, s.clusters, err)
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

// compare measures both servers. The largest shape is loaded in several rounds, in alternating order and each time by a
// new process. Changes are measured in the first round.
func (s shape) compare(ctx context.Context, opt options, want *assignments, least floors) ([]measure.Row, error) {
	largest, rounds := s.streams >= 1000 && s.clusters >= 1000, 1
	if largest && !opt.quick {
		rounds = max(1, opt.rounds)
	}
	starts := [2]xdsStarter{startOurXDS, startLinearCache}
	var loads [2][]firstLoad
	var changes [2]spread
	for n := range 2 * rounds {
		round := n / 2
		side := (n + round) % 2
		err := withXDSServer(ctx, opt, starts[side], want, func(ctx context.Context, server *xdsServer) error {
			streams := newStreams(ctx, server, s, want)
			defer streams.close()
			load, err := measureLoad(ctx, server, streams, s.streams)
			loads[side] = append(loads[side], load)
			if err == nil && round == 0 {
				changes[side], err = push(ctx, server, s, want.names, streams)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	rows := append(s.rows(changes[0], changes[1], least), s.loadRows(loads[0], loads[1])...)
	if !largest || opt.profile == "" {
		return rows, nil
	}
	return rows, withXDSServer(ctx, opt, startOurXDS, want, func(ctx context.Context, server *xdsServer) error {
		return profileLoad(ctx, server, s, want, opt.profile)
	})
}

// xdsStarter starts a server that has the given resources.
type xdsStarter func(context.Context, *procs.Group, options, *assignments) (*xdsServer, error)

// withXDSServer runs a server while it is used.
func withXDSServer(ctx context.Context, opt options, start xdsStarter, want *assignments, use func(context.Context, *xdsServer) error) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	group, err := procs.NewGroup()
	if err != nil {
		return err
	}
	defer group.Close()
	server, err := start(ctx, group, opt, want)
	if err != nil {
		return err
	}
	if err := use(ctx, server); err != nil {
		return fmt.Errorf("%s: %w", server.name, err)
	}
	return nil
}

const (
	sentP50       = "sent to applied p50"
	sentLast      = "sent to applied by the last"
	appliedRow    = "applied every change"
	firstLoadRow  = "first load of all"
	liveMemoryRow = "live heap and stacks per stream"

	linearCacheName = "go-control-plane LinearCache"
)

func (s shape) protocol() string {
	if s.delta {
		return "delta"
	}
	return "SotW"
}

// row names what is measured of a shape.
func (s shape) row(what string) string {
	return fmt.Sprintf("%s %d streams x %d clusters, %s", s.protocol(), s.streams, s.clusters, what)
}

func (s shape) rows(ours, peer spread, least floors) []measure.Row {
	row := func(what, unit string, a, b float64) measure.Row {
		return measure.NewRow(s.row(what), unit, a, b, linearCacheName, 0, "")
	}
	sent := func(what string, a, b float64) measure.Row {
		return measure.NewRow(s.row(what), "ms", a, b, linearCacheName, least.path, pathFloor)
	}
	accepted := func(what string, a, b float64) measure.Row {
		return measure.NewRow(s.row("accepted to applied "+what), "ms", a, b, linearCacheName, least.echo, echoFloor)
	}
	return []measure.Row{
		sent(sentP50, ours.sent.p50, peer.sent.p50),
		sent("sent to applied p99", ours.sent.p99, peer.sent.p99),
		sent(sentLast, ours.sent.last, peer.sent.last),
		accepted("p50", ours.accepted.p50, peer.accepted.p50),
		accepted("p99", ours.accepted.p99, peer.accepted.p99),
		accepted("by the last", ours.accepted.last, peer.accepted.last),
		row("server CPU per change", "ms", ours.cpu, peer.cpu),
		{Name: s.row(appliedRow), Unit: "clients", Count: true, Ours: float64(ours.applied), Peer: float64(peer.applied), PeerName: linearCacheName},
	}
}

// spread is what one server gave, in milliseconds.
type spread struct {
	sent, accepted times
	cpu            float64
	applied        int // clients that applied every change
}

// times are from one moment of each change until clients have it: of all clients, and the median of the last one's.
type times struct{ p50, p99, last float64 }

// timesOf takes the times of all changes, sorted for each. A client that had a change before its writer heard that it is accepted
// counts as one that had it at once.
func timesOf(changes [][]float64) times {
	var all, lasts []float64
	for _, one := range changes {
		for _, took := range one {
			all = append(all, max(0, took))
		}
		lasts = append(lasts, max(0, one[len(one)-1]))
	}
	sort.Float64s(all)
	return times{p50: all[len(all)/2], p99: all[min(len(all)-1, len(all)*99/100)], last: measure.Median(lasts)}
}

// push changes one endpoint at a time.
func push(ctx context.Context, server *xdsServer, s shape, names []string, streams *xdsStreams) (spread, error) {
	out := spread{applied: s.streams}
	var sent, accepted [][]float64
	cpu := server.process.CPU()
	for n := range s.changes {
		took, until, err := oneChange(ctx, server, names[n%len(names)], uint32(10000+n), s.streams, streams.arrivals, streams.failed)
		if err != nil {
			return spread{}, fmt.Errorf("change %d: %w", n, err)
		}
		out.applied = min(out.applied, len(took))
		sort.Float64s(took)
		sent = append(sent, took)
		after := make([]float64, len(took))
		for i := range took {
			after[i] = took[i] - until
		}
		accepted = append(accepted, after)
	}
	out.sent, out.accepted = timesOf(sent), timesOf(accepted)
	out.cpu = ms(server.process.CPU()-cpu) / float64(s.changes)
	return out, nil
}

func ms(d time.Duration) float64 { return float64(d) / 1e6 }

// oneChange gives the time from sending until each client applied it, each once, and until the write was accepted.
func oneChange(ctx context.Context, server *xdsServer, name string, port uint32, streams int, arrivals <-chan applied, failed <-chan error) ([]float64, float64, error) {
	ctx, cancel := context.WithTimeout(ctx, changePatience)
	defer cancel()
	took := make([]float64, 0, streams)
	had := make([]bool, streams)
	sent := time.Now()
	accepted := make(chan error, 1)
	var acceptedAfter time.Duration
	go func() {
		err := server.change(ctx, name, port)
		acceptedAfter = time.Since(sent)
		accepted <- err
	}()
	for len(took) < streams {
		select {
		case a := <-arrivals:
			if a.name == name && a.port == port && !had[a.client] {
				had[a.client] = true
				took = append(took, ms(a.at.Sub(sent)))
			}
		case err := <-failed:
			return nil, 0, fmt.Errorf("a stream ended: %w", err)
		case <-ctx.Done():
			return nil, 0, fmt.Errorf("%d of %d clients had it in time", len(took), streams)
		}
	}
	err := <-accepted
	return took, ms(acceptedAfter), err
}

// startOurXDS starts one server of ours and registers the services.
func startOurXDS(ctx context.Context, group *procs.Group, opt options, want *assignments) (*xdsServer, error) {
	ready, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	region, err := group.StartRegion(ready, opt.binary, 1)
	if err != nil {
		return nil, err
	}
	conns, err := procs.Dial(region.Leader, 1)
	if err != nil {
		return nil, err
	}
	registry := pb.NewRegistryServiceClient(conns[0])
	if err := registerAll(ready, registry, len(want.names)); err != nil {
		return nil, err
	}
	return &xdsServer{
		name: "supercluster", address: region.Leader, admin: region.Listen[0]["admin"], process: region.Servers[0],
		change: func(ctx context.Context, cluster string, port uint32) error {
			_, err := registry.RegisterInstance(ctx, instance(cluster, 0, port), grpc.WaitForReady(true))
			return err
		},
	}, nil
}

func instance(service string, i int, port uint32) *pb.RegisterInstanceRequest {
	return &pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: service, Id: fmt.Sprintf("i%d", i), Address: fmt.Sprintf("10.0.0.%d", i+1), Port: port}}
}

func registerAll(ctx context.Context, registry pb.RegistryServiceClient, services int) error {
	const workers = 64
	errs := make(chan error, workers)
	for w := range workers {
		go func() {
			for n := w; n < services*endpointsPerCluster; n += workers {
				if _, err := registry.RegisterInstance(ctx, instance(fmt.Sprintf("svc-%04d", n/endpointsPerCluster), n%endpointsPerCluster, unchangedPort)); err != nil {
					errs <- fmt.Errorf("register: %w", err)
					return
				}
			}
			errs <- nil
		}()
	}
	var first error
	for range workers {
		if err := <-errs; err != nil && first == nil {
			first = err
		}
	}
	return first
}

// startLinearCache starts the peer.
func startLinearCache(ctx context.Context, group *procs.Group, opt options, want *assignments) (*xdsServer, error) {
	ports, err := procs.FreePorts(2)
	if err != nil {
		return nil, err
	}
	address, control := fmt.Sprintf("127.0.0.1:%d", ports[0]), fmt.Sprintf("127.0.0.1:%d", ports[1])
	file := filepath.Join(group.Dir, "resources.pb")
	if err := want.save(file); err != nil {
		return nil, err
	}
	process, err := group.Start("linearcache", filepath.Join(opt.peers, "linearcache"), "-listen", address, "-control", control, "-resources", file)
	if err != nil {
		return nil, err
	}
	change := func(ctx context.Context, cluster string, port uint32) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://%s/set?name=%s&port=%d", control, cluster, port), nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("linearcache answered %s", response.Status)
		}
		return nil
	}
	ready, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err = procs.WaitUntil(ready, "linearcache", func(ctx context.Context) bool { return change(ctx, want.names[0], unchangedPort) == nil }, process)
	return &xdsServer{name: "LinearCache", address: address, admin: control, process: process, change: change}, err
}
