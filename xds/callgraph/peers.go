package callgraph

import (
	"strings"
	"sync"

	"supercluster/registry/valid"
	"supercluster/registry/workload"
	"supercluster/xds/envoystats"
	"supercluster/xds/resources"
)

// peer is a caller of the proxy, or a port of a service that the proxy calls. It is immutable.
type peer struct{ caller, namespace, service, port string }

type direction int

const (
	inbound  direction = iota // the name of the peer is a SPIFFE ID, or empty
	outbound                  // it is the name of a cluster, without a tenant
)

// maxPeers bounds the size of a cache of peers; see envoystats.Entries.
const maxPeers = 1 << 16

// peers is a cache of parsed names, since thousands of proxies report the same ones. It starts again when it is full.
type peers struct {
	mu      sync.Mutex
	byName  [2]map[string]*peer
	entries int
}

// get returns nil for a malformed name.
func (c *peers) get(d direction, name string) *peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.byName[d][name]; p != nil {
		return p
	}
	name = strings.Clone(name) // it is a part of a longer one
	p := parsePeer(d, name)
	if p == nil {
		return nil
	}
	if c.entries == 0 || c.entries >= maxPeers {
		c.byName, c.entries = [...]map[string]*peer{{}, {}}, 0
	}
	c.byName[d][name] = p
	c.entries += envoystats.Entries(name)
	return p
}

func parsePeer(d direction, name string) *peer {
	if d == outbound {
		if service, namespace, port, ok := resources.ParseService(name); ok && service != "" {
			return &peer{namespace: namespace, service: service, port: port}
		}
	} else if name == "" || wellFormed(name) {
		return &peer{caller: name}
	}
	return nil
}

// wellFormed reports whether a text is the ID of a workload. Its parts end up in suggested intentions.
func wellFormed(id string) bool {
	domain, n, ok := workload.ParseID(id)
	for label := range strings.SplitSeq(domain, ".") {
		ok = ok && valid.Label("caller", label) == nil
	}
	for _, label := range [...]string{n.Tenant, n.Namespace, n.Name} {
		ok = ok && valid.Label("caller", label) == nil
	}
	return ok
}
