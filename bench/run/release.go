package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

const (
	// releaseTolerance is the share by which CPU time per operation may exceed that of the previous release.
	releaseTolerance = 0.15
	releasePushRow   = "endpoint change to 100 streams n=1"
)

// releaseLoad is a load of the write or read benchmark.
type releaseLoad struct {
	op      operation
	clients int
}

func releaseLoads(nodes int) []releaseLoad {
	if nodes > 1 {
		return []releaseLoad{{linearizableReads, 256}, {puts, 256}}
	}
	return []releaseLoad{{localReads, 256}, {puts, 1}, {puts, 256}}
}

func releaseRules(opt options) (rules []gate.Rule) {
	add := func(row string) {
		rules = append(rules, gate.Rule{Row: row, Unit: cpuUnit, Want: gate.Within, Tolerance: releaseTolerance})
	}
	sizes, _ := kvSizes(opt)
	for _, nodes := range sizes {
		for _, l := range releaseLoads(nodes) {
			add(l.op.row(nodes, l.clients))
		}
	}
	if slices.Contains(sizes, 1) {
		for _, path := range slices.Concat(catalogReads, catalogWrites) {
			add(path.row(1))
		}
		add(releasePushRow)
	}
	return rules
}

// releasePair compares two builds of the server.
type releasePair struct {
	// builds differ only in their binary. The current build is first.
	builds [2]options
	rows   []measure.Row
}

// benchRelease compares the server's CPU time per operation with that of an earlier build.
func benchRelease(ctx context.Context, opt options) ([]measure.Row, error) {
	if opt.baseline == "" {
		return nil, errors.New("-baseline must name an earlier build of the server; `make bench BENCH=release` builds one")
	}
	p := &releasePair{builds: [2]options{opt, opt}}
	p.builds[1].binary = opt.baseline
	sizes, _ := kvSizes(opt)
	var steps []func(context.Context, *procs.Group) error
	for _, nodes := range sizes {
		steps = append(steps, func(ctx context.Context, group *procs.Group) error { return p.store(ctx, group, nodes) })
	}
	if slices.Contains(sizes, 1) {
		steps = append(steps, p.catalog, p.push)
	}
	for _, step := range steps {
		group, err := procs.NewGroup()
		if err != nil {
			return nil, err
		}
		err = step(ctx, group)
		group.Close()
		if err != nil {
			return nil, err
		}
	}
	return p.rows, nil
}

// compare adds a row. load runs one round on a build, and returns the CPU time per operation in microseconds.
// The speed of a shared machine drifts, so the row's ratio is the median ratio of adjacent rounds.
func (p *releasePair) compare(ctx context.Context, name string, load func(build int, length time.Duration) (float64, error)) error {
	opt := p.builds[0]
	var ours, theirs, ratios []float64
	for round := range 1 + 3*opt.rounds {
		var cpu [2]float64
		for _, build := range []int{round % 2, 1 - round%2} {
			var err error
			cpu[build], err = load(build, opt.round/4)
			if err = errors.Join(err, ctx.Err()); err != nil {
				return fmt.Errorf("%s on %s: %w", name, p.builds[build].binary, err)
			}
		}
		// The first round warms the caches. A very short round can end before the kernel has counted any CPU time.
		if round > 0 && cpu[0] > 0 && cpu[1] > 0 {
			ours, theirs, ratios = append(ours, cpu[0]), append(theirs, cpu[1]), append(ratios, cpu[1]/cpu[0])
		}
	}
	p.rows = append(p.rows, measure.Row{
		Name: name, Unit: cpuUnit, Ours: measure.Median(ours), Peer: measure.Median(theirs), PeerName: "the earlier build", Ratio: measure.Median(ratios),
	})
	return nil
}

func (p *releasePair) store(ctx context.Context, group *procs.Group, nodes int) (err error) {
	var sides [2]*side
	for i, opt := range p.builds {
		if sides[i], err = startFilledRegion(ctx, group, opt.binary, nodes); err != nil {
			return err
		}
	}
	for _, l := range releaseLoads(nodes) {
		if err := p.compare(ctx, l.op.row(nodes, l.clients), func(build int, length time.Duration) (float64, error) {
			x, cpu := sides[build].randomLoad(ctx, l.op, l.clients, length)
			return cpu, x.LastError
		}); err != nil {
			return err
		}
	}
	return nil
}

func (p *releasePair) catalog(ctx context.Context, group *procs.Group) (err error) {
	starting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_, services, _ := registrySizes(p.builds[0])
	pair := catalogPair{services: services}
	for i, opt := range p.builds {
		if pair.sides[i], err = startOurCatalog(starting, group, opt, 1); err != nil {
			return err
		}
	}
	if err := pair.fill(); err != nil {
		return err
	}
	for _, path := range slices.Concat(catalogReads, catalogWrites) {
		if err := p.compare(ctx, path.row(1), func(build int, length time.Duration) (float64, error) {
			s := pair.sides[build]
			before := s.cpu()
			x, err := pair.load(s, path.jobs[0], length)
			return 1000 * ms(s.cpu()-before) / float64(max(1, x.Operations)), err
		}); err != nil {
			return err
		}
	}
	return nil
}

func (p *releasePair) push(ctx context.Context, group *procs.Group) error {
	size := shape{streams: 100, clusters: 100, delta: true}
	starting, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	var servers [2]*xdsServer
	var streams [2]*xdsStreams
	var clusters []string
	for i, opt := range p.builds {
		want, err := fetchAssignments(starting, opt, size.clusters) // the builds may encode them differently
		if err != nil {
			return err
		}
		if servers[i], err = startOurXDS(starting, group, opt, want); err != nil {
			return err
		}
		streams[i], clusters = newStreams(ctx, servers[i], size, want), want.names
		defer streams[i].close()
		if _, err := streams[i].load(starting, size.streams); err != nil {
			return err
		}
	}
	var changes [2]int
	return p.compare(ctx, releasePushRow, func(build int, length time.Duration) (float64, error) {
		server, first := servers[build], changes[build]
		before := server.process.CPU()
		for begin := time.Now(); time.Since(begin) < length; changes[build]++ {
			n := changes[build]
			cluster, port := clusters[n%len(clusters)], uint32(10_000+n/len(clusters))
			if _, _, err := oneChange(ctx, server, cluster, port, size.streams, streams[build].arrivals, streams[build].failed); err != nil {
				return 0, err
			}
		}
		return 1000 * ms(server.process.CPU()-before) / float64(max(1, changes[build]-first)), nil
	})
}
