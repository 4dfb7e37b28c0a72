// Package router decides what the built-in proxy does with a request. It normalizes the request, finds its
// route, and responds, redirects or forwards as that says.
//
// The servers have put the routes in order and resolved their policies. Each virtual host is compiled once and is
// then immutable, so a change costs as much as its host, and requests do not wait for it. A route with anything that
// the router does not know returns 503. A Table and its handlers are safe for concurrent use.
package router

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"supercluster/proxy/internal/stats"
	"supercluster/proxy/internal/upstream"
	"supercluster/xds/routing"
)

// Table has the virtual hosts of a proxy.
type Table struct {
	// Sidecar leaves the Server header alone, and gives requests no idle timeout by default. It must be set before the first host.
	Sidecar bool
	// Demand has the hosts that requests have asked for.
	Demand *Demand

	clusters *upstream.Set
	stats    *stats.Registry
	policies Policies
	// untrusted are the headers that clients must not send.
	untrusted atomic.Pointer[map[string]bool]
	// unsupported is set while the shared settings have something that the router does not know.
	unsupported atomic.Pointer[error]

	// With many hosts, a lookup in a sync.Map costs more than this lock, because it follows more pointers.
	mu    sync.RWMutex
	hosts map[string]*host
	// exact has the hosts by domain, and wildcards by what follows the `*`.
	exact, wildcards map[string]*host
	// staged has the changes since Stage, with nil for a removal. It is nil otherwise.
	staged map[string]*host
}

// New returns an empty table.
func New(clusters *upstream.Set, registry *stats.Registry) *Table {
	t := &Table{clusters: clusters, stats: registry, hosts: map[string]*host{}, exact: map[string]*host{}, wildcards: map[string]*host{}}
	t.untrusted.Store(new(map[string]bool))
	t.Demand = newDemand()
	return t
}

// PutRoutes applies the settings that all hosts share. After an error, all hosts return 503.
func (t *Table) PutRoutes(m *routev3.RouteConfiguration) error {
	untrusted := map[string]bool{}
	for _, name := range m.GetInternalOnlyHeaders() {
		untrusted[strings.ToLower(name)] = true
	}
	t.untrusted.Store(&untrusted)
	err := implemented.Check(m)
	if err != nil {
		t.unsupported.Store(&err)
	} else {
		t.unsupported.Store(nil)
	}
	return err
}

// PutHost adds or replaces a virtual host. After an error, the affected routes or the whole host return 503.
func (t *Table) PutHost(m *routev3.VirtualHost) error {
	h, err := t.compile(m)
	if t.replace(m.GetName(), h); err != nil {
		return fmt.Errorf("host %s: %w", m.GetName(), err)
	}
	return nil
}

// RemoveHost removes a virtual host.
func (t *Table) RemoveHost(name string) { t.replace(name, nil) }

// Stage holds back the changes of hosts until commit is called, so that a request sees all of them or none.
// Otherwise a wildcard could serve a protected host that arrives with it.
func (t *Table) Stage() (commit func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.staged = map[string]*host{}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		for name, h := range t.staged {
			t.apply(name, h)
		}
		t.staged = nil
	}
}

func (t *Table) replace(name string, h *host) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.staged != nil {
		if earlier := t.staged[name]; earlier != nil {
			earlier.release()
		}
		t.staged[name] = h
	} else {
		t.apply(name, h)
	}
}

func (t *Table) apply(name string, h *host) {
	old := t.hosts[name]
	if delete(t.hosts, name); h != nil {
		t.hosts[name] = h
		for _, domain := range h.domains {
			index, key := t.indexOf(domain)
			index[key] = h
		}
	}
	if old == nil {
		return
	}
	for _, domain := range old.domains {
		if index, key := t.indexOf(domain); index[key] == old {
			delete(index, key)
		}
	}
	old.release()
}

func (t *Table) indexOf(domain string) (map[string]*host, string) {
	key, wild := strings.CutPrefix(strings.ToLower(domain), "*")
	if wild {
		return t.wildcards, key
	}
	return t.exact, key
}

// maxInherited exceeds the number of labels in a host name. It ends a cycle, which no server sends.
const maxInherited = 128

// hostsFor appends the most specific host for a Host header, and then those that it inherits from. The last is nil if it is
// missing or has another owner, which is possible while a rejected update is sent in parts.
func (t *Table) hostsFor(all []*host, authority string) []*host {
	name := routing.HostName(authority)
	t.mu.RLock()
	defer t.mu.RUnlock()
	h := t.exact[name]
	for h == nil && name != "" {
		name = routing.NextWildcard(name)
		h = t.wildcards[name]
	}
	if h == nil {
		return all
	}
	for all = append(all, h); h != nil && h.inherits != ""; all = append(all, h) {
		if h = t.hosts[h.inherits]; h != nil && (h.owner != all[0].owner || len(all) > maxInherited) {
			h = nil
		}
	}
	return all
}
