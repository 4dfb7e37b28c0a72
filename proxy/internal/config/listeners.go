package config

import (
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/proxy/internal/known"
	"supercluster/xds/resources"
)

var listenerFields = known.Fields{"envoy.config.listener.v3.Listener": "name address api_listener"}

// listenerUpdate is a response whose listeners wait for the resources that they use.
type listenerUpdate struct {
	*update
	staged []*listener
}

type listener struct {
	resource *resource
	wanted   *pb.BuiltinListener
	// open is the version in effect, or nil. It differs from wanted while that has no usable certificate.
	open *pb.BuiltinListener
	// failed is set once the log says that wanted cannot be opened.
	failed bool
}

func usedBy(l *pb.BuiltinListener) []key {
	secrets := l.GetCertificates()
	if l.GetInbound() != nil && len(secrets) > 0 {
		secrets = append(slices.Clip(secrets), resources.RootsSecret)
	}
	return append(keysOf(resources.Secret, secrets...), keysOf(resources.Route, l.GetRoutes())...)
}

func (s *state) stageListeners(u *update) {
	s.listenerUpdate = &listenerUpdate{update: u}
	for _, r := range u.GetResources() {
		l := &listener{resource: r, wanted: &pb.BuiltinListener{}}
		err := decodeFor(r, &listenerv3.Listener{}, func(m *listenerv3.Listener) error {
			if err := listenerFields.Check(m); err != nil {
				return err
			}
			return m.GetApiListener().GetApiListener().UnmarshalTo(l.wanted)
		})
		if err != nil {
			s.reject(u, r, err)
			continue
		}
		if l.wanted.GetRoutes() != "" {
			s.subs[resources.VirtualHost].wildcard = true
		}
		u.held = append(u.held, usedBy(l.wanted)...)
		s.listenerUpdate.staged = append(s.listenerUpdate.staged, l)
	}
	s.acquire(u.held)
}

func (s *state) advanceListeners() {
	s.retryCertificates()
	u := s.listenerUpdate
	if u == nil || !s.subs[resources.Cluster].delivered || s.awaits(u.held) || slices.ContainsFunc(u.staged, s.awaitsDestinations) {
		return
	}
	for _, name := range u.GetRemovedResources() { // first, because another listener may take the port
		s.to.Listeners.Remove(name)
		delete(s.listeners, name)
		s.progress.change(func() { delete(s.progress.listeners, name) })
		s.forget(key{resources.Listener, name})
	}
	for _, l := range u.staged {
		if err := s.putListener(l); err != nil {
			s.reject(u.update, l.resource, err)
		}
	}
	s.answer(u.update)
	s.listenerUpdate = nil
}

// awaitsDestinations reports whether the hosts or clusters of a listener are still on their way.
func (s *state) awaitsDestinations(l *listener) bool {
	if l.wanted.GetRoutes() != "" && !s.subs[resources.VirtualHost].delivered {
		return true
	}
	if s.clusterUpdate == nil {
		return false
	}
	warms := func(p *pb.BuiltinInboundPort) bool { return s.clusterUpdate.warming[p.GetCluster()] }
	return slices.ContainsFunc(l.wanted.GetForwards(), s.clusterUpdate.warms) || slices.ContainsFunc(l.wanted.GetInbound().GetPorts(), warms)
}

// warms reports whether a cluster of a forward entry is still warming.
func (u *clusterUpdate) warms(f *pb.BuiltinForward) bool {
	return u.warming[f.GetCluster()] || slices.ContainsFunc(f.GetShares(), func(s *pb.BuiltinShare) bool { return u.warming[s.GetCluster()] })
}

// putListener applies a listener. If none of its certificates is usable, a new one stays closed, and an
// open one takes the other settings and keeps its previous certificates.
func (s *state) putListener(l *listener) error {
	name, open := l.resource.GetName(), l.wanted
	if routes := open.GetRoutes(); routes != "" && s.subs[resources.Route].have[routes] == nil {
		return fault.New(fault.Invalid, "its route configuration is missing or was rejected")
	}
	if !s.hasCertificate(open) {
		s.log.Warn("a listener is waiting for a usable certificate", "listener", name)
		if old := s.listeners[name]; old == nil || old.open == nil {
			open = nil
		} else if previous := old.open.GetCertificates(); len(previous) > 0 {
			open = proto.CloneOf(open)
			open.Certificates, open.ReservedCertificates = previous, old.open.GetReservedCertificates()
		}
	}
	if open != nil {
		if err := s.to.Listeners.Put(name, open); err != nil {
			return err
		}
	}
	l.open, s.listeners[name] = open, l
	s.progress.change(func() { s.progress.listeners[name] = l.wanted })
	s.keep(resources.Listener, l.resource)
	s.refer(key{resources.Listener, name}, append(usedBy(l.wanted), usedBy(open)...))
	return nil
}

// hasCertificate reports whether a listener has a usable certificate, or needs none. One with automatic certificates opens
// before the first is issued.
func (s *state) hasCertificate(l *pb.BuiltinListener) bool {
	names := l.GetCertificates()
	return len(names) == 0 || slices.ContainsFunc(names, func(name string) bool {
		return s.to.Certs.Certificate(name) != nil || resources.AutomaticHost(name) != ""
	})
}

// retryCertificates applies the listeners whose certificates have become usable.
func (s *state) retryCertificates() {
	for name, l := range s.listeners {
		if l.open == l.wanted || !s.hasCertificate(l.wanted) {
			continue
		}
		if err := s.putListener(l); err != nil && !l.failed {
			l.failed = true
			s.log.Warn("cannot open a listener", "listener", name, "error", err)
		}
	}
}
