package consul

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/registry/discovery"
)

const (
	servicesPath = "catalog/services"
	nodesPath    = "catalog/nodes"
	checksPath   = "health/state/"
	// serverService stands for Consul's servers.
	serverService = "consul"
	maxServices   = 50_000
	// probeSpacing limits the rate at which the indexes of services are compared, on average.
	probeSpacing = 250 * time.Microsecond
	probeBatch   = 64
	// maxRest bounds the pause after reading the nodes, which otherwise lasts as long as the reads did.
	maxRest = 100 * time.Millisecond
	// reloadEvery bounds the delay of a change that raises no index, such as that of an ACL policy.
	reloadEvery = 5 * time.Minute
)

type (
	serviceList = list[map[string][]string]
	nodeList    = list[[]listedNode]
	checkList   = list[[]check]
)

// follower is the state of one call of Follow. Only the goroutine of run changes it.
type follower struct {
	*provider
	client *client
	sink   discovery.Sink

	listed serviceList
	nodes  nodeList
	// failing has the last list of checks for each status other than passing.
	failing map[string]checkList
	// services has the selected services.
	services map[string]*service
	// endpoints counts the endpoints of services.
	endpoints int
	// unchecked has the services whose indexes are to be compared, and sweep fires when the next ones are due.
	unchecked  []string
	sweep      <-chan time.Time
	nextReload time.Time
	// restUntil is the earliest start of the next sweep.
	restUntil time.Time
}

func newFollower(p *provider, c *client, sink discovery.Sink) *follower {
	return &follower{provider: p, client: c, sink: sink, failing: map[string]checkList{}}
}

func (f *follower) run(ctx context.Context) error {
	for _, status := range []string{wire.Critical, wire.Warning} {
		var checks checkList
		var err error
		if checks.index, err = f.client.read(ctx, checksPath+status, &checks.items); err != nil {
			return err
		}
		f.failing[status] = checks
	}
	if err := f.reload(ctx); err != nil {
		return err
	}
	services, nodes, critical, warning := make(chan serviceList), make(chan nodeList), make(chan checkList), make(chan checkList)
	from := [...]uint64{f.listed.index, f.nodes.index, f.failing[wire.Critical].index, f.failing[wire.Warning].index}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return watchList(ctx, f.client, servicesPath, from[0], services) })
	group.Go(func() error { return watchList(ctx, f.client, nodesPath, from[1], nodes) })
	group.Go(func() error { return watchList(ctx, f.client, checksPath+wire.Critical, from[2], critical) })
	group.Go(func() error { return watchList(ctx, f.client, checksPath+wire.Warning, from[3], warning) })
	group.Go(func() (err error) {
		for err == nil {
			select {
			case l := <-services:
				err = f.onServices(ctx, l)
			case l := <-nodes:
				err = f.onNodes(l)
			case l := <-critical:
				err = f.onChecks(ctx, wire.Critical, l)
			case l := <-warning:
				err = f.onChecks(ctx, wire.Warning, l)
			case <-f.sweep:
				err = f.compareIndexes(ctx)
			case <-ctx.Done():
				err = ctx.Err()
			}
			if err == nil {
				f.sink.Contact()
			}
		}
		return err
	})
	return group.Wait()
}

// errHidden is the error for an empty list of services or nodes. Consul always lists its own servers, but
// responds with empty lists instead of an error to a token without permissions.
func errHidden(kind string) error {
	return fault.New(fault.Denied, "Consul lists no %s, not even that of its servers, so nothing is imported or removed", kind).
		WithHint("check that the token in token_secret has %s:read", kind)
}

// readLists fails if the token sees no service or no node.
func (f *follower) readLists(ctx context.Context) (services serviceList, nodes nodeList, err error) {
	if services.index, err = f.client.read(ctx, servicesPath, &services.items); err != nil {
		return services, nodes, err
	}
	if len(services.items) == 0 {
		return services, nodes, errHidden("service")
	}
	if nodes.index, err = f.client.read(ctx, nodesPath, &nodes.items); err == nil && len(nodes.items) == 0 {
		err = errHidden("node")
	}
	return services, nodes, err
}

// selected returns the services of a list that can have instances to import.
func (f *follower) selected(listed serviceList) (names []string, err error) {
	for name, tags := range listed.items {
		if name != serverService && f.env.Selects(name) && hasAll(tags, f.spec.GetTags()) {
			names = append(names, name)
		}
	}
	if len(names) > maxServices {
		return nil, fault.New(fault.TooLarge, "Consul has more than %d services", maxServices).WithHint("select fewer with services or tags")
	}
	return names, nil
}

// reload reads and reports everything.
func (f *follower) reload(ctx context.Context) error {
	listed, nodes, err := f.readLists(ctx)
	if err != nil {
		return err
	}
	names, err := f.selected(listed)
	if err != nil {
		return err
	}
	f.listed, f.nodes, f.nextReload = listed, nodes, time.Now().Add(reloadEvery)
	f.services, f.endpoints = map[string]*service{}, 0
	groups := map[string][]discovery.Endpoint{}
	err = f.refresh(ctx, names, false, func(name string, endpoints []discovery.Endpoint) {
		if len(endpoints) > 0 {
			groups[name] = endpoints
		}
	})
	if err != nil {
		return err
	}
	f.sink.Replace(groups)
	for _, name := range slices.Concat(names, slices.Collect(maps.Keys(f.problems))) {
		f.reportProblem(name)
	}
	return nil
}

func (f *follower) update(name string, endpoints []discovery.Endpoint) {
	f.sink.Update(name, endpoints)
	f.reportProblem(name)
}

func (f *follower) reportProblem(name string) {
	if s := f.services[name]; s != nil && s.problem != "" {
		f.problems[name] = true
		f.sink.Problem(name, s.problem)
	} else if f.problems[name] {
		delete(f.problems, name)
		f.sink.Problem(name, "")
	}
}

func (f *follower) onServices(ctx context.Context, listed serviceList) error {
	switch {
	case len(listed.items) == 0:
		return errHidden("service")
	case listed.index < f.listed.index, time.Now().After(f.nextReload): // after a restore, equal indexes prove nothing
		return f.reload(ctx)
	}
	names, err := f.selected(listed)
	if err != nil {
		return err
	}
	if listed.index != f.listed.index {
		f.scheduleSweep()
	}
	f.listed = listed
	gone := maps.Clone(f.services)
	added := slices.DeleteFunc(names, func(name string) bool {
		delete(gone, name)
		return f.services[name] != nil
	})
	for name, s := range gone {
		f.endpoints -= s.endpoints
		delete(f.services, name)
		f.update(name, nil)
	}
	return f.refresh(ctx, added, false, f.update)
}

func (f *follower) onNodes(nodes nodeList) error {
	if len(nodes.items) == 0 {
		return errHidden("node")
	}
	if nodes.index != f.nodes.index {
		f.scheduleSweep()
	}
	f.nodes = nodes
	return nil
}

// onChecks reads the services whose checks have entered or left a status.
func (f *follower) onChecks(ctx context.Context, status string, checks checkList) error {
	before, now := map[check]bool{}, map[checkKey]bool{}
	for _, c := range f.failing[status].items {
		before[c] = true
	}
	services, nodes := map[string]bool{}, map[string]bool{}
	for _, c := range checks.items {
		if now[c.checkKey] = true; before[c] {
			continue
		}
		if c.ServiceName != "" {
			services[c.ServiceName] = true
		} else {
			nodes[c.Node] = true
		}
	}
	f.failing[status] = checks
	var affected []string
	for name, s := range f.services {
		// Comparing with what was read also finds a check that failed so briefly that no list has shown it.
		recovered := slices.ContainsFunc(s.failing, func(c check) bool { return c.Status == status && !now[c.checkKey] })
		if recovered || services[name] || len(nodes) > 0 && slices.ContainsFunc(s.nodes, func(node string) bool { return nodes[node] }) {
			affected = append(affected, name)
		}
	}
	return f.refresh(ctx, affected, false, f.update)
}

// scheduleSweep queues all services. Those that are waiting keep their place, so that a change is found within one
// round. Among the others, those that changed last are the most likely to change again, and come first.
func (f *follower) scheduleSweep() {
	others := maps.Clone(f.services)
	for _, name := range f.unchecked {
		delete(others, name)
	}
	byIndex := func(a, b string) int { return cmp.Compare(others[b].index, others[a].index) }
	if f.unchecked = append(f.unchecked, slices.SortedFunc(maps.Keys(others), byIndex)...); f.sweep == nil {
		f.sweep = time.After(time.Until(f.restUntil))
	}
}

// compareIndexes reads those of the next services that have changed. It takes few, so that checks need not wait.
func (f *follower) compareIndexes(ctx context.Context) error {
	if f.hasFewNodes() {
		return f.compareNodes(ctx)
	}
	n := min(len(f.unchecked), probeBatch)
	names := slices.DeleteFunc(slices.Clone(f.unchecked[:n]), func(name string) bool { return f.services[name] == nil })
	if f.unchecked, f.sweep = f.unchecked[n:], nil; len(f.unchecked) > 0 {
		f.sweep = time.After(probeBatch * probeSpacing)
	}
	return f.refresh(ctx, names, true, f.update)
}
