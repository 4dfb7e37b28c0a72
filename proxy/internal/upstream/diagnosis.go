package upstream

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"supercluster/proxy/internal/failures"
)

// ErrNoEndpoint is what Cluster.NoEndpoint wraps.
var ErrNoEndpoint = errors.New("no healthy backend")

// The states of a Backend.
const (
	Healthy     = "healthy"
	Failing     = "failing"
	Ejected     = "ejected"
	Unreachable = "unreachable"
	Stalled     = "stalled"
	Draining    = "draining"
	Unresolved  = "unresolved"
	Checking    = "checking"
)

// Backend describes an endpoint, or a host name that has none.
type Backend struct {
	// Host is the name that resolved to Address, if there is one.
	Cluster, Address, Host string
	State, Reason          string
	// Backup is set if others have a higher priority.
	Backup      bool
	LastError   error
	LastErrorAt time.Time
}

type lastError struct {
	err error
	at  time.Time
}

// diagnosis is the result of NoEndpoint for one state of a cluster.
type diagnosis struct {
	lastError
	balancer *balancer
}

// Name returns the name of the cluster in the configuration.
func (c *Cluster) Name() string { return c.name }

// Failures returns the log of failures, which may be nil.
func (c *Cluster) Failures() *failures.Log { return c.set.Failures }

// Report logs a failure of the endpoint.
func (e *Endpoint) Report(f failures.Failure) {
	f.Service, f.Backend = e.cluster.name, e.address
	e.cluster.set.Failures.Report(f)
}

func (e *Endpoint) note(err error) { e.lastError.Store(&lastError{err, time.Now()}) }

// StatusError is a response that counts as a failure of its backend.
type StatusError int

func (s StatusError) Error() string {
	return fmt.Sprintf("the backend responded with status %d", int(s))
}

// Backends calls visit with the backends of each cluster.
func (s *Set) Backends(visit func(*Cluster, []Backend)) {
	for _, c := range s.clusters.Range {
		visit(c.(*Cluster), c.(*Cluster).backends())
	}
}

func (c *Cluster) backends() []Backend {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]Backend, 0, len(c.endpoints))
	for _, e := range c.endpoints {
		all = append(all, e.describe())
	}
	for _, host := range slices.Sorted(maps.Keys(c.names)) {
		if name := c.names[host]; len(name.addresses) == 0 {
			reason := cmp.Or(name.failure, errors.New("DNS has not answered yet"))
			all = append(all, Backend{Cluster: c.name, Address: host, Host: host, State: Unresolved, Reason: reason.Error()})
		}
	}
	return append(all, c.failingAddresses()...)
}

// failingAddresses returns the addresses of host names that are no endpoints only because they fail a check. It requires c.mu.
func (c *Cluster) failingAddresses() (all []Backend) {
	if c.wanted == nil {
		return nil
	}
	for _, m := range c.wanted.members {
		name := c.names[m.host]
		if name == nil || len(m.failing) == 0 {
			continue
		}
		chosen, _ := m.choose(name.addresses)
		for _, ip := range name.addresses {
			// A name such as localhost needs only one of its families.
			if slices.Contains(m.failing, ip.String()) && !slices.Contains(chosen, ip) && ip.Is4() == chosen[0].Is4() {
				all = append(all, Backend{
					Cluster: c.name, Address: netip.AddrPortFrom(ip, m.port).String(), Host: m.host,
					State: Failing, Reason: "it fails a health check", Backup: m.locality.priority > 0,
				})
			}
		}
	}
	return all
}

// describe requires Cluster.mu.
func (e *Endpoint) describe() Backend {
	b := Backend{Cluster: e.cluster.name, Address: e.address, Host: e.member.host, State: Healthy, Backup: e.priority.Load() > 0}
	if last := e.lastError.Load(); last != nil {
		b.LastError, b.LastErrorAt = last.err, last.at
	}
	switch {
	case e.member.draining:
		b.State = Draining
	case !e.member.serving:
		b.State, b.Reason = Failing, "it fails a health check"
	case e.failsCheck && e.checkError == nil:
		b.State, b.Reason = Checking, "its proxy check has no result yet"
	case e.failsCheck:
		b.State, b.Reason = Failing, "proxy check: "+e.checkError.Error()
	case e.outlier.ejected:
		b.State, b.Reason = Ejected, "too many requests failed"
	case e.unreachable.Load():
		b.State, b.Reason = Unreachable, "the last attempt to connect failed"
	case e.stall.reported && e.stalled():
		b.State, b.Reason = Stalled, errStalled.Error()
	}
	return b
}

// NoEndpoint returns why Pick or Admit has found no endpoint. The result is reused, because it takes a pass over all of them.
func (c *Cluster) NoEndpoint() error {
	const maxNamed = 3
	current := c.balancer.Load()
	if d := c.diagnosis.Load(); d != nil && d.balancer == current && time.Since(d.at) < time.Second {
		return d.err
	}
	var named []Backend
	if c.set.Withheld != nil {
		named = c.set.Withheld(c.name)
	}
	all := c.backends()
	for _, b := range all {
		if (b.State == Ejected || b.State == Unreachable) && b.LastError != nil {
			b.Reason = b.LastError.Error()
		}
		known := func(other Backend) bool { return other.Address == b.Address }
		if b.State != Healthy && len(named) <= maxNamed && !slices.ContainsFunc(named, known) {
			named = append(named, b)
		}
	}
	var reasons []string
	for _, b := range named {
		reasons = append(reasons, strings.TrimSuffix(b.Address+" is "+b.State+": "+b.Reason, ": "))
	}
	switch {
	case len(reasons) > maxNamed:
		reasons = append(reasons[:maxNamed], "and more")
	case len(reasons) > 0:
	case len(all) > 0:
		reasons = []string{"none was usable when the request arrived"}
	case c.set.Withheld != nil:
		reasons = []string{"the service has no instance for this route"}
	default:
		reasons = []string{"the servers list no instance that passes its health checks"}
	}
	err := fmt.Errorf("%w: %s", ErrNoEndpoint, strings.Join(reasons, "; "))
	c.diagnosis.Store(&diagnosis{lastError{err, time.Now()}, current})
	return err
}

// ErrNoCluster is the error for a cluster that the proxy does not have.
var ErrNoCluster = errors.New("the service does not exist, or the proxy has rejected its settings")
