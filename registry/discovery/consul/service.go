package consul

import (
	"context"
	"net/url"
	"sync"

	"golang.org/x/sync/errgroup"

	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/registry/discovery"
)

const (
	maxEndpoints = 500_000
	// noNodes is a filter that leaves only the index of a response.
	noNodes = "supercluster-no-such-key:none"
)

// service is what the follower remembers of the last read of a service.
type service struct {
	index     uint64
	endpoints int
	nodes     []string
	// fingerprint also covers the instances that are not imported.
	fingerprint uint64
	// failing has the checks that are not passing.
	failing []check
	problem string
	// empty is set if the response had no instance, as it also is if the token has lost its permissions.
	empty bool
}

// refresh reads services, and calls report for one at a time. With probe, it skips those whose index is unchanged.
func (f *follower) refresh(ctx context.Context, names []string, probe bool, report func(string, []discovery.Endpoint)) error {
	var mu sync.Mutex
	store := func(name string, s *service, endpoints []discovery.Endpoint) error {
		if before := f.services[name]; before != nil {
			f.endpoints -= before.endpoints
		}
		if f.services[name], f.endpoints = s, f.endpoints+s.endpoints; f.endpoints > maxEndpoints {
			return fault.New(fault.TooLarge, "Consul has more than %d instances", maxEndpoints).WithHint("select fewer with services or tags")
		}
		report(name, endpoints)
		return nil
	}
	empty := map[string]*service{}
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for _, name := range names {
		mu.Lock()
		before := f.services[name]
		mu.Unlock()
		group.Go(func() error {
			if probe {
				if changed, err := f.hasChanged(reading, name, before); err != nil || !changed {
					return err
				}
			}
			s, endpoints, err := f.readService(reading, name)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			if s.empty {
				empty[name] = s
				return nil
			}
			return store(name, s, endpoints)
		})
	}
	if err := group.Wait(); err != nil || len(empty) == 0 {
		return err
	}
	if _, _, err := f.readLists(ctx); err != nil {
		return err
	}
	for name, s := range empty {
		if err := store(name, s, nil); err != nil {
			return err
		}
	}
	return nil
}

func servicePath(name string) string { return "health/service/" + url.PathEscape(name) }

func (f *follower) hasChanged(ctx context.Context, name string, before *service) (bool, error) {
	if before.index == 0 { // its name cannot be read
		return false, nil
	}
	index, err := f.client.get(ctx, requestTimeout, servicePath(name), url.Values{"node-meta": {noNodes}}, nil)
	return index != before.index, err
}

func (f *follower) readService(ctx context.Context, name string) (*service, []discovery.Endpoint, error) {
	var entries []entry
	index, err := f.client.read(ctx, servicePath(name), &entries)
	if (fault.Is(err, fault.NotFound) || fault.Is(err, fault.Invalid)) && !isPlainName(name) {
		return &service{problem: "Consul does not serve a service with this name over HTTP; rename it"}, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	s := &service{index: index, empty: len(entries) == 0}
	var imported []*entry
	for i := range entries {
		e := &entries[i]
		if e.Service.Service != name { // Consul ignores the case of a name in a query, but lists each spelling
			continue
		}
		if s.fingerprint += fingerprint(e.Node.listedNode, e.Service.ID, e.Service.ModifyIndex); e.isImported(f.spec.GetTags()) {
			imported, s.nodes = append(imported, e), append(s.nodes, e.Node.Node)
			for _, c := range e.Checks {
				if c.Status != wire.Passing {
					s.failing = append(s.failing, c)
				}
			}
		}
	}
	s.endpoints = len(imported)
	return s, endpointsOf(imported), nil
}

// isPlainName reports whether a name is safe in the path of a URL, which Consul cleans of dots and slashes.
func isPlainName(name string) bool {
	return name != "" && name != "." && name != ".." && url.PathEscape(name) == name
}
