package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// routeFollower is a kind of Envoy that receives the routes of the namespace.
type routeFollower struct {
	name  string
	flags []string
}

func routeFollowers() []routeFollower {
	return []routeFollower{
		{"edge", nil},
		{"edge with --stats services", []string{"--stats", "services"}},
		{"sidecar", []string{"--role", "sidecar", "--services", "all"}},
	}
}

// routeSizes are the numbers of routes that are compared, and how often one of them changes.
func routeSizes(opt options) (few, many, changes int) {
	if opt.quick {
		return 100, 1_000, 3
	}
	return 1_000, 10_000, 7
}

func routeChangeRow(opt options, f routeFollower) string {
	_, many, _ := routeSizes(opt)
	return fmt.Sprintf("one of %d routes changes, %s", many, f.name)
}

// routeChanges measures the CPU time that each kind of Envoy uses when one route changes, among few and among
// many. Each route has a host of its own.
func routeChanges(ctx context.Context, opt options) ([]measure.Row, error) {
	s, stop, err := newProxySetup(opt)
	if err != nil {
		return nil, err
	}
	defer stop()
	server, err := s.startRegion(ctx)
	if err != nil {
		return nil, err
	}
	conns, err := procs.Dial(server, 1)
	if err != nil {
		return nil, err
	}
	defer conns[0].Close()
	table := &routeTable{proxySetup: s, server: server, registry: pb.NewRegistryServiceClient(conns[0]), size: 1}
	few, many, changes := routeSizes(opt)
	small, err := table.measure(ctx, few, changes)
	if err != nil {
		return nil, err
	}
	large, err := table.measure(ctx, many, changes)
	if err != nil {
		return nil, err
	}
	var rows []measure.Row
	for n, f := range routeFollowers() {
		row := measure.NewRow(routeChangeRow(opt, f), "ms CPU", large[n], small[n], fmt.Sprintf("one of %d", few), 0, "")
		row.Bound = 2 * small[n]
		rows = append(rows, row)
	}
	return rows, nil
}

// routeTable is the routes of a region. The one of trafficHost changes.
type routeTable struct {
	proxySetup
	server        string
	registry      pb.RegistryServiceClient
	size, version int
}

func (t *routeTable) put(ctx context.Context, name, host, prefix string) error {
	_, err := t.registry.PutRoute(ctx, &pb.PutRouteRequest{Route: &pb.Route{Name: name, Hosts: []string{host}, Prefix: prefix, Service: "web"}})
	return err
}

// routeHosts returns the hosts of a table with this size.
func routeHosts(size int) []string {
	hosts := []string{trafficHost}
	for n := 1; n < size; n++ {
		hosts = append(hosts, fmt.Sprintf("route-%d.example", n))
	}
	return hosts
}

// grow adds routes up to a size.
func (t *routeTable) grow(ctx context.Context, size int) error {
	puts, putting := errgroup.WithContext(ctx)
	puts.SetLimit(64)
	for hosts := routeHosts(size); t.size < size; t.size++ {
		name, host := fmt.Sprint("route-", t.size), hosts[t.size]
		puts.Go(func() error { return t.put(putting, name, host, "/") })
	}
	return puts.Wait()
}

// measure adds routes up to a size, and returns the median milliseconds of a change for each of routeFollowers.
func (t *routeTable) measure(ctx context.Context, size, changes int) (medians []float64, err error) {
	if err := t.grow(ctx, size); err != nil {
		return nil, err
	}
	ports, err := procs.FreePorts(len(routeFollowers()))
	if err != nil {
		return nil, err
	}
	var envoys []cpuTarget
	for n, f := range routeFollowers() {
		flags := slices.Concat(f.flags, []string{"--listen", fmt.Sprint("127.0.0.1:", ports[n])})
		envoy, err := t.startFromBootstrap(ctx, t.server, fmt.Sprintf("proxy-%d-%d", size, n), flags...)
		if err != nil {
			return nil, err
		}
		defer envoy.Stop()
		envoys = append(envoys, plainTarget(envoy, ports[n]))
	}
	return t.medianChange(ctx, envoys, changes)
}

// medianChange returns the median milliseconds of a change for each proxy.
func (t *routeTable) medianChange(ctx context.Context, proxies []cpuTarget, changes int) (medians []float64, err error) {
	used := make([][]float64, len(proxies))
	for range 1 + changes {
		one, err := t.change(ctx, proxies)
		if err != nil {
			return nil, err
		}
		for n := range used {
			used[n] = append(used[n], one[n])
		}
	}
	for _, all := range used {
		medians = append(medians, measure.Median(all[1:])) // the first includes the start
	}
	return medians, nil
}

// change gives a route another prefix, and returns the milliseconds that each Envoy used until it served that
// prefix and had freed the former routes.
func (t *routeTable) change(ctx context.Context, envoys []cpuTarget) (used []float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for _, e := range envoys {
		used = append(used, -ms(preciseCPU(e.process)))
	}
	t.version++
	probe := proxyLoad{path: fmt.Sprintf("/v%d/", t.version)}
	if err := t.put(ctx, "web", trafficHost, probe.path); err != nil {
		return nil, err
	}
	for n, e := range envoys {
		// Only an idle Envoy gets a request, so that few of them are part of the result.
		for served := false; !served; {
			if err := awaitIdle(ctx, e.process); err != nil {
				return nil, err
			}
			served = probe.once(ctx, e.address) == nil
		}
		if err := awaitIdle(ctx, e.process); err != nil {
			return nil, err
		}
		used[n] += ms(preciseCPU(e.process))
	}
	return used, nil
}

// awaitIdle waits until a process has used less than 1% of a core for a moment.
func awaitIdle(ctx context.Context, p *procs.Process) error {
	const moment = 100 * time.Millisecond
	for {
		before := preciseCPU(p)
		select {
		case <-time.After(moment):
		case <-p.Ended():
			return fmt.Errorf("%s ended:\n%s", p.Name, p.Tail())
		case <-ctx.Done():
			return fmt.Errorf("%s did not apply the change: %w", p.Name, ctx.Err())
		}
		if preciseCPU(p)-before < moment/100 {
			return nil
		}
	}
}
