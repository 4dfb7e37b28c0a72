package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"supercluster/bench/gate"
	"supercluster/bench/internal/profile"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

const catalogConnections = 64

// catalogPath is one row of the benchmark: a job on SuperCluster, and its counterpart on Consul.
type catalogPath struct {
	name string
	jobs [2]catalogJob
}

func (p catalogPath) row(nodes int) string { return fmt.Sprintf("%s n=%d", p.name, nodes) }

var (
	nativeLookup = readInstances("/api/v1/lookup/", "", `"instance":`)
	healthLookup = readInstances("/v1/health/service/", "?passing", `"Checks":`)
	staleLookup  = readInstances("/v1/health/service/", "?passing&stale", `"Checks":`)

	// A native lookup is a local read, so it is compared with a stale one.
	catalogReads = []catalogPath{
		{"native HTTP lookup", [2]catalogJob{nativeLookup, staleLookup}},
		{"/v1/health/service", [2]catalogJob{healthLookup, healthLookup}},
		{"DNS sc.internal", [2]catalogJob{resolve("sc.internal."), resolve("consul.")}},
		{"DNS consul", [2]catalogJob{resolve("consul."), resolve("consul.")}},
	}
	// Native registrations come last, because they leave the instances without a check status.
	catalogWrites = []catalogPath{
		{"/v1/catalog/register", [2]catalogJob{catalogRegistration, catalogRegistration}},
		{"native HTTP registration", [2]catalogJob{nativeRegistration, catalogRegistration}},
	}
)

func registrySizes(opt options) (nodes []int, services, waiters int) {
	nodes, services, waiters = []int{1, 3}, 1000, 1000
	if opt.quick {
		nodes, services, waiters = []int{1}, 100, 100
	}
	if opt.servers > 0 {
		nodes = []int{opt.servers}
	}
	return nodes, services, waiters
}

func registryRules(opt options) (rules []gate.Rule) {
	sizes, _, _ := registrySizes(opt)
	for _, nodes := range sizes {
		for _, path := range slices.Concat(catalogReads, catalogWrites) {
			rules = append(rules, ahead(path.row(nodes), "op/s"))
		}
	}
	return rules
}

func benchRegistry(ctx context.Context, opt options) (rows []measure.Row, err error) {
	if opt.quick {
		opt.round, opt.rounds = time.Second, 1
	}
	sizes, services, waiters := registrySizes(opt)
	for _, nodes := range sizes {
		more, err := (&catalogPair{opt: opt, nodes: nodes, services: services}).run(ctx, waiters)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

// catalogPair is both systems at one size.
type catalogPair struct {
	opt             options
	nodes, services int
	// sides has SuperCluster first.
	sides [2]*catalogServer
	rows  []measure.Row
}

func (p *catalogPair) run(ctx context.Context, waiters int) ([]measure.Row, error) {
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	defer group.Close()
	starting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if p.sides[0], err = startOurCatalog(starting, group, p.opt, p.nodes); err != nil {
		return nil, err
	}
	if p.sides[1], err = startConsul(starting, group, p.nodes); err != nil {
		return nil, err
	}
	for _, step := range []func() error{
		p.fill,
		func() error { return p.compare(catalogReads) },
		func() error { return p.compareWaking(waiters) },
		func() error { return p.compare(catalogWrites) },
	} {
		if err := errors.Join(step(), ctx.Err()); err != nil {
			return nil, err
		}
	}
	ours, theirs := p.sides[0], p.sides[1]
	p.add(fmt.Sprintf("peak memory of the leader n=%d", p.nodes), "MiB", [2][]float64{{float64(ours.peak >> 20)}, {float64(theirs.peak >> 20)}})
	p.add(fmt.Sprintf("without mapped files n=%d", p.nodes), "MiB", [2][]float64{{float64(ours.anonymous >> 20)}, {float64(theirs.anonymous >> 20)}})
	return p.rows, nil
}

func (p *catalogPair) add(name, unit string, figures [2][]float64) {
	p.rows = append(p.rows, measure.NewRow(name, unit, measure.Median(figures[0]), measure.Median(figures[1]), "Consul", 0, ""))
}

// concurrently calls fn with the numbers below n, and returns one of the errors.
func concurrently(n int, fn func(i int) error) error {
	var group sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		group.Go(func() { errs[i] = fn(i) })
	}
	group.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

func (p *catalogPair) fill() error {
	for _, s := range p.sides {
		if err := s.fill(p.services); err != nil {
			return fmt.Errorf("registering on %s: %w", s.process.Name, err)
		}
	}
	return nil
}

// alternate calls fn for the sides in the order A B B A, and notes their memory after each call.
func (p *catalogPair) alternate(turns int, fn func(side int) error) error {
	for turn := range turns {
		side := (turn + 1) / 2 % 2
		s := p.sides[side]
		if err := fn(side); err != nil {
			return fmt.Errorf("on %s: %w", s.process.Name, err)
		}
		resident, files := s.process.Memory()
		s.peak, s.anonymous = max(s.peak, resident), max(s.anonymous, resident-files)
	}
	return nil
}

func (p *catalogPair) compare(paths []catalogPath) error {
	for _, path := range paths {
		if err := p.alternate(2, func(side int) error { return p.warm(p.sides[side], path.jobs[side]) }); err != nil {
			return fmt.Errorf("%s: %w", path.name, err)
		}
		var rate, p99, cpu [2][]float64
		err := p.alternate(2*p.opt.rounds, func(side int) error {
			s := p.sides[side]
			before := s.cpu()
			x, err := p.load(s, path.jobs[side], p.opt.round/2)
			rate[side], p99[side] = append(rate[side], x.PerSecond()), append(p99[side], ms(x.P99))
			cpu[side] = append(cpu[side], 1000*ms(s.cpu()-before)/float64(x.Operations))
			return err
		})
		if err == nil && p.opt.profile != "" {
			err = p.profile(path)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path.name, err)
		}
		p.add(path.row(p.nodes), "op/s", rate)
		p.add(path.row(p.nodes), "ms p99", p99)
		p.add(path.row(p.nodes), "us CPU", cpu)
	}
	return nil
}

// warm makes one request about each service, which is not measured.
func (p *catalogPair) warm(s *catalogServer, job catalogJob) error {
	return concurrently(catalogConnections, func(first int) error {
		request, done, err := job(s)
		if err != nil {
			return err
		}
		defer done()
		for service := first; service < p.services && err == nil; service += catalogConnections {
			err = request(service)
		}
		return err
	})
}

// load runs a job for a time. Each connection waits for a response before it sends its next request.
func (p *catalogPair) load(s *catalogServer, job catalogJob, length time.Duration) (measure.Sample, error) {
	took, began := make([][]time.Duration, catalogConnections), time.Now()
	err := concurrently(catalogConnections, func(i int) error {
		request, done, err := job(s)
		if err != nil {
			return err
		}
		defer done()
		for start := time.Now(); err == nil && start.Sub(began) < length; start = time.Now() {
			err = request(rand.IntN(p.services))
			took[i] = append(took[i], time.Since(start))
		}
		return err
	})
	elapsed := time.Since(began)
	return measure.Summary(slices.Concat(took...), elapsed), err
}

// profile writes a CPU profile and a heap profile of our server under a job, in a round that is not measured.
func (p *catalogPair) profile(path catalogPath) error {
	return profile.UnderLoad(p.sides[0].admin, filepath.Join(p.opt.profile, filepath.Base(path.row(p.nodes))), func(length time.Duration) error {
		_, err := p.load(p.sides[0], path.jobs[0], length)
		return err
	})
}
