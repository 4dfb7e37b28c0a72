package proxy

import (
	"cmp"
	"crypto/x509"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/overview"
	"supercluster/proxy/internal/upstream"
	"supercluster/registry/certstatus"
	"supercluster/xds/envoyconf"
	"supercluster/xds/naming"
)

// Files is the region of a proxy that serves files. It knows what xDS does not carry. Its methods must not block.
type Files interface {
	// LastReload returns the result of reading the files for the last time.
	LastReload() Reload
	// Instances returns those of a service, or of all services for "". Services are named as by naming.Name, without a port.
	Instances(service string) []Instance
	// Orders returns the certificates with ACME settings, by the names of their secrets.
	Orders() map[string]*pb.TLSCertificate
}

// Reload is the result of reading the files.
type Reload struct {
	Time time.Time
	// Errors is empty if the files were accepted.
	Errors, Warnings []string
	// Problems says what is wrong with the files that are served.
	Problems []string
	// Rejections counts the reloads that had errors.
	Rejections int
}

// Instance is an instance as its health checks see it.
type Instance struct {
	Service, ID string
	// Addresses has one for each port, and starts with the default port.
	Addresses []string
	// Host is set if this describes only one IP address of an instance with that host name.
	Host string
	// Failure names the check that fails, with its output. Since is when that began.
	Failure          string
	Since            time.Time
	Draining, Backup bool
}

// serviceOf returns the name of a cluster without its port and variant.
func serviceOf(cluster string) string {
	plain, _, _ := strings.Cut(envoyconf.ClusterName(cluster), "@")
	if service, namespace, _, ok := naming.ParseName(plain); ok {
		return naming.Name(service, namespace, "")
	}
	return plain
}

// withheld implements upstream.Set.Withheld.
func (e *engine) withheld(cluster string) (all []upstream.Backend) {
	for _, in := range e.Files.Instances(serviceOf(cluster)) {
		if in.Draining {
			all = append(all, upstream.Backend{Address: in.Addresses[0], State: upstream.Draining})
		} else if in.Failure != "" {
			all = append(all, upstream.Backend{Address: in.Addresses[0], State: upstream.Failing, Reason: in.Failure})
		}
	}
	return all
}

// status returns everything for the page.
func (e *engine) status() *overview.Status {
	s := e.health()
	s.Routes = e.routes.Routes()
	return s
}

// health returns the status without the routes.
func (e *engine) health() *overview.Status {
	servers, update, wanted := e.client.Progress()
	s := &overview.Status{
		ID: e.Bootstrap.ID, Version: e.Version, Time: time.Now(), Ready: e.isReady(), Reload: update,
		Listeners: e.listeners.describe(wanted), Backends: e.backends(), Certificates: e.certificates(wanted),
	}
	if e.Files == nil {
		s.Servers = &servers
		return s
	}
	last := e.Files.LastReload()
	s.Reload = overview.Reload{
		Time: last.Time, Result: overview.Applied, Errors: slices.Concat(last.Errors, update.Errors),
		Warnings: last.Warnings, Rejections: last.Rejections, Problems: last.Problems,
	}
	if len(s.Reload.Errors) > 0 {
		s.Reload.Result = overview.Rejected
	}
	return s
}

type backendKey struct{ service, address, host string }

// backends combines what the proxy has seen of each address with what the health checks have.
func (e *engine) backends() (all []overview.Backend) {
	positions := map[backendKey]int{}
	// configured has the positions by the address in the configuration, which can be a host name.
	configured := map[backendKey][]int{}
	e.clusters.Backends(func(c *upstream.Cluster, backends []upstream.Backend) {
		service := serviceOf(c.Name())
		for _, b := range backends {
			key := backendKey{service, b.Address, b.Host}
			n, known := positions[key]
			if !known {
				n, positions[key] = len(all), len(all)
				all = append(all, overview.Backend{Service: service, Address: b.Address, Host: b.Host, Health: upstream.Healthy, Backup: b.Backup})
				configured[key] = append(configured[key], n)
				if _, port, err := net.SplitHostPort(b.Address); err == nil && b.Host != "" {
					key.address, key.host = net.JoinHostPort(b.Host, port), ""
					configured[key] = append(configured[key], n)
				}
			}
			if b.State != upstream.Healthy {
				all[n].Health, all[n].Reason = b.State, b.Reason
			}
			if b.LastErrorAt.After(all[n].LastErrorTime) {
				all[n].LastError, all[n].LastErrorTime = b.LastError.Error(), b.LastErrorAt
			}
		}
	})
	if e.Files == nil {
		return all
	}
	exists := map[string]bool{}
	for _, in := range e.Files.Instances("") {
		exists[in.Service] = true
		host, _, _ := net.SplitHostPort(in.Addresses[0])
		rows := slices.Clone(configured[backendKey{in.Service, host, host}]) // a name without addresses
		for _, address := range in.Addresses {
			rows = append(rows, configured[backendKey{in.Service, address, in.Host}]...)
		}
		if len(rows) == 0 {
			rows = []int{len(all)}
			all = append(all, overview.Backend{Service: in.Service, Address: in.Addresses[0], Host: in.Host, Health: upstream.Healthy})
		}
		for _, n := range rows {
			in.addTo(&all[n])
		}
	}
	return slices.DeleteFunc(all, func(b overview.Backend) bool { return !exists[b.Service] }) // a cluster can outlast its service
}

func (in *Instance) addTo(b *overview.Backend) {
	switch b.Instance, b.Backup = in.ID, in.Backup; {
	case in.Draining:
		b.Health, b.Reason = upstream.Draining, ""
	case in.Failure != "":
		b.Health, b.Reason = upstream.Failing, in.Failure
		if b.LastError == "" && !in.Since.IsZero() {
			b.LastError, b.LastErrorTime = in.Failure, in.Since
		}
	}
}

func (e *engine) certificates(listeners map[string]*pb.BuiltinListener) []overview.Certificate {
	all := map[string]overview.Certificate{}
	for _, l := range listeners {
		for _, name := range l.GetCertificates() {
			all[name] = overview.Certificate{Name: name, State: overview.NotLoaded}
		}
	}
	for name, leaf := range e.certs.Leaves() {
		state := string(certstatus.ValidityOfLeaf(leaf, time.Now()))
		all[name] = overview.Certificate{Name: name, Hosts: hostsOf(leaf), State: state, Expires: leaf.NotAfter}
	}
	if e.Files == nil {
		return slices.Collect(maps.Values(all))
	}
	for name, order := range e.Files.Orders() {
		c, status := all[name], order.GetStatus()
		if c.Expires.IsZero() {
			c = overview.Certificate{Name: name, Hosts: order.GetAcme().GetHosts(), State: string(certstatus.ValidityOf(order, time.Now()))}
		}
		c.ACME = &overview.ACME{
			State:    strings.ToLower(strings.TrimPrefix(max(status.GetState(), pb.ACMEState_ACME_STATE_PENDING).String(), "ACME_STATE_")),
			Failures: int(status.GetFailures()), LastError: status.GetLastError(), MissingHosts: status.GetMissingHosts(),
		}
		if status.GetNextAttempt() != nil {
			c.ACME.NextAttempt = status.GetNextAttempt().AsTime()
		}
		if status.GetRenewAt() != nil {
			c.ACME.RenewAt = status.GetRenewAt().AsTime()
		}
		all[name] = c
	}
	return slices.Collect(maps.Values(all))
}

func hostsOf(leaf *x509.Certificate) []string {
	hosts := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	if len(hosts) == 0 {
		return []string{leaf.Subject.CommonName}
	}
	return hosts
}

// describe returns the listeners that are open, and those that should be.
func (l *listeners) describe(wanted map[string]*pb.BuiltinListener) (all []overview.Listener) {
	l.mu.Lock()
	defer l.mu.Unlock()
	open := map[string]string{}
	for _, a := range l.Addresses() {
		open[a.Name] = a.Address
	}
	for name, closed := range l.closed {
		wanted[name] = closed.source
	}
	for name, m := range wanted {
		s := m.GetSettings()
		row := overview.Listener{
			Name: cmp.Or(s.GetName(), "listen"), Address: open[name], State: overview.Open, To: destinationsOf(m), Error: m.GetUnavailable(),
			Protocol: strings.ToLower(strings.TrimPrefix(max(s.GetProtocol(), 1).String(), "LISTENER_PROTOCOL_")),
		}
		if row.Address == "" {
			row.Address, row.State = net.JoinHostPort(s.GetAddress(), strconv.Itoa(int(s.GetPort()))), overview.Closed
			if closed, ok := l.closed[name]; ok {
				row.Error = closed.err.Error()
			} else if len(m.GetCertificates()) > 0 {
				row.Error = "it is waiting for a usable certificate"
			}
		}
		all = append(all, row)
	}
	return all
}

func destinationsOf(l *pb.BuiltinListener) string {
	switch {
	case l.GetSettings().GetRedirectHttps():
		return "redirect to HTTPS"
	case l.GetInbound() != nil:
		return "the application"
	case l.GetMeshGateway():
		return "sidecars"
	case l.GetRoutes() != "":
		return "routes"
	}
	var all []string
	for _, f := range l.GetForwards() {
		if len(f.GetShares()) == 0 {
			all = append(all, serviceOf(f.GetCluster()))
		}
		for _, share := range f.GetShares() {
			all = append(all, serviceOf(share.GetCluster()))
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ", ")
}
