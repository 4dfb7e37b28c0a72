package consul

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// servicesPerNode is the ratio from which reading each node costs Consul less than asking for the index of each service.
const servicesPerNode = 4

// listedNode is a node in the list of nodes, or in the response for one node.
type listedNode struct {
	Node        string
	ModifyIndex uint64
}

var fingerprintSeed = maphash.MakeSeed()

// fingerprint identifies one version of an instance and of its node. That of a service is the sum over its instances.
func fingerprint(node listedNode, id string, modifyIndex uint64) uint64 {
	return maphash.Comparable(fingerprintSeed, [2]listedNode{node, {id, modifyIndex}})
}

// hasFewNodes reports whether compareNodes is the cheaper way to find a change. A node's response also has the services
// that are not selected, so they must not be the majority.
func (f *follower) hasFewNodes() bool {
	n := len(f.services)
	return n > probeBatch && n >= servicesPerNode*len(f.nodes.items) && 2*n >= len(f.listed.items) &&
		!slices.ContainsFunc(f.nodes.items, func(node listedNode) bool { return !isPlainName(node.Node) })
}

// compareNodes reads each node, and then the services that differ from their last read. A change during the reads
// raises the index of a list, which starts another comparison.
func (f *follower) compareNodes(ctx context.Context) error {
	f.unchecked, f.sweep = nil, nil
	start := time.Now()
	var mu sync.Mutex
	sums := make(map[string]uint64, len(f.services))
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for _, listed := range f.nodes.items {
		group.Go(func() error {
			var node struct {
				Node     listedNode
				Services map[string]struct {
					ID, Service string
					ModifyIndex uint64
				}
			}
			_, err := f.client.read(reading, "catalog/node/"+listed.Node, &node)
			mu.Lock()
			defer mu.Unlock()
			for _, s := range node.Services {
				if f.services[s.Service] != nil {
					sums[s.Service] += fingerprint(node.Node, s.ID, s.ModifyIndex)
				}
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	f.restUntil = time.Now().Add(min(time.Since(start), maxRest))
	var changed []string
	for name, s := range f.services {
		if s.fingerprint != sums[name] && s.problem == "" {
			changed = append(changed, name)
		}
	}
	return f.refresh(ctx, changed, false, f.update)
}
