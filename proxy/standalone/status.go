package standalone

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/proxy"
	"supercluster/registry"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

// reloads remembers the last one for the status page.
type reloads struct {
	mu   sync.Mutex
	last proxy.Reload
	// unsaved says why there is no saved configuration although one is needed.
	unsaved string
}

func (l *reloads) noteUnsaved(why string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsaved = why
}

func (l *reloads) note(report Report, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = proxy.Reload{Time: time.Now(), Warnings: report.Warnings, Rejections: l.last.Rejections, Problems: l.last.Problems}
	if err == nil {
		l.last.Problems = report.Problems
		return
	}
	l.last.Rejections++
	l.last.Errors = strings.Split(errtext.Of(err), "\n")
	if e, ok := fault.As(err); ok {
		l.last.Errors = e.Lines(errtext.Of(err))
	}
}

// LastReload implements proxy.Files.
func (r *Region) LastReload() proxy.Reload {
	r.reloads.mu.Lock()
	defer r.reloads.mu.Unlock()
	last := r.reloads.last
	if why := r.reloads.unsaved; why != "" {
		last.Problems = append(slices.Clone(last.Problems), "The proxy "+why)
	}
	return last
}

// Orders implements proxy.Files.
func (r *Region) Orders() map[string]*pb.TLSCertificate {
	v, all := r.store.served.View(), map[string]*pb.TLSCertificate{}
	for key, c := range registry.ACMECertificates(v) {
		in, _ := v.NamespaceNamed(key.Tenant, key.Namespace)
		name := resources.CertificateName(in.Namespace, key.Name)
		if c.Message.GetAutomatic() {
			name = resources.AutomaticName(in.Namespace, c.Message.GetAcme().GetHosts()[0])
		}
		all[r.qualified(in.Tenant, name)] = c.Message
	}
	return all
}

// qualified returns a name as the proxy knows it.
func (r *Region) qualified(tenant, name string) string {
	if tenant == r.cfg.Proxy.Namespace.Tenant {
		return name
	}
	return naming.OfTenant(tenant, name)
}

// Instances implements proxy.Files.
func (r *Region) Instances(service string) (all []proxy.Instance) {
	v := r.store.served.View()
	services := v.AllServices()
	if service != "" {
		tenant, rest := naming.CutTenant(service)
		name, namespace, _, _ := naming.ParseName(rest)
		s, ok := v.Service(registry.NamespaceOf(cmp.Or(tenant, r.cfg.Proxy.Namespace.Tenant), namespace).Service(name))
		if !ok {
			return nil
		}
		services = slices.Values([]*registry.ServiceView{s})
	}
	for s := range services {
		name := r.qualified(s.Key.Tenant, naming.Name(s.Key.Name, s.Key.Namespace, ""))
		for _, in := range s.Instances {
			all = appendInstance(all, name, in)
		}
	}
	return all
}

// appendInstance appends an instance, and then those addresses of its host name that fail a check on their own.
func appendInstance(all []proxy.Instance, service string, in *registry.InstanceView) []proxy.Instance {
	m := in.Instance
	host := m.GetAddress()
	if in.Addr.IsValid() {
		host = in.Addr.String()
	}
	whole := proxy.Instance{
		Service: service, ID: m.GetId(), Addresses: addressesOf(in, host), Draining: m.GetDraining(), Backup: m.GetBackup(),
	}
	var parts []proxy.Instance
	for n, status := range in.Status {
		failed := whole
		failed.Failure = "check " + in.Checks[n].GetId() + ": " + cmp.Or(status.GetOutput(), "no result yet")
		if status.GetSince() != nil {
			failed.Since = status.GetSince().AsTime()
		}
		if status == nil || status.GetHealth() == pb.Health_HEALTH_CRITICAL {
			whole = failed
		}
		for _, ip := range status.GetFailingAddresses() {
			failed.Addresses, failed.Host = addressesOf(in, ip), host
			parts = append(parts, failed)
		}
	}
	return append(append(all, whole), parts...)
}

func addressesOf(in *registry.InstanceView, host string) (all []string) {
	if path := in.Socket(); path != "" {
		return []string{path}
	}
	for _, port := range append([]uint32{in.Instance.GetPort()}, slices.Sorted(maps.Values(in.Instance.GetPorts()))...) {
		if port != 0 {
			all = append(all, net.JoinHostPort(host, strconv.Itoa(int(port))))
		}
	}
	if len(all) == 0 {
		return []string{host}
	}
	return all
}
