// Package inbound decides which calls reach the application behind a built-in sidecar, and counts and logs them. The
// decisions are those of package intention.
//
// A connection is decided once for each version of its listener. Only a caller to whom an intention with HTTP rules
// applies is decided for each request. Everything is safe for concurrent use.
package inbound

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/stats"
	"supercluster/registry/intention"
	"supercluster/registry/policy"
	"supercluster/xds/routing"
	"supercluster/xds/sidecar"
)

// Env is the parts of the proxy that a listener uses.
type Env struct {
	Stats *stats.Registry
	// Log receives a line for each call that is denied or audited. It must not block.
	Log func(line []byte)
	// Serve returns what takes the allowed requests of a port through some access policies, which may be nil, to the application.
	Serve func(*pb.BuiltinInboundPort, *pb.BuiltinCallerAccess, *filter.Scope) (filter.Next, error)
}

// Ports are the ports of the application behind one version of a listener.
type Ports struct {
	env        Env
	redirected bool
	all        []*Port
	fallback   *Port // may be nil
	scope      filter.Scope
}

// Port is a port of the application.
type Port struct {
	*pb.BuiltinInboundPort
	policy intention.Policy
	access []access
	// tunnels is set if nothing judges single requests, so that a switch of protocols cannot avoid it.
	tunnels bool
	// Unreachable is set while the last attempt to connect to a TCP port has failed.
	Unreachable atomic.Bool
}

// access is a compiled pb.BuiltinCallerAccess.
type access struct {
	callers              intention.Callers
	gateways, restricted bool
	clients              routing.Networks
	serve                filter.Next // nil on a TCP port
}

// New compiles the ports of a listener. Unless it fails, the caller must call Release.
func New(m *pb.BuiltinInbound, env Env) (*Ports, error) {
	l := &Ports{env: env, redirected: m.GetRedirected()}
	for _, source := range m.GetPorts() {
		p, err := l.compile(source)
		if err != nil {
			l.Release()
			return nil, fmt.Errorf("a port of service %s: %w", source.GetService(), err)
		}
		l.all = append(l.all, p)
		if p.GetFallback() {
			l.fallback = cmp.Or(l.fallback, p)
		}
	}
	return l, nil
}

func (l *Ports) compile(m *pb.BuiltinInboundPort) (p *Port, err error) {
	p = &Port{BuiltinInboundPort: m}
	if p.policy, err = intention.PolicyOf(m.GetIntentions()); err != nil {
		return nil, err
	}
	if p.TCP() {
		p.policy = p.policy.ForConnections()
	}
	entries := m.GetAccess()
	p.tunnels = !p.policy.ReadsRequests()
	if len(entries) == 0 {
		entries = []*pb.BuiltinCallerAccess{{Callers: &pb.BuiltinCallers{Everyone: true}}}
	}
	for _, entry := range entries {
		a := access{callers: intention.CallersOf(entry.GetCallers()), gateways: entry.GetGateways(), restricted: entry.GetRestricted()}
		for _, text := range entry.GetClients() {
			network, failed := netip.ParsePrefix(text)
			a.clients, err = append(a.clients, network), cmp.Or(err, failed)
		}
		if err == nil && !p.TCP() {
			a.serve, err = l.env.Serve(m, entry, &l.scope)
		} else if entry.GetRequests() != nil || m.GetUnavailable() != "" { // nothing can check its requests
			a.restricted, a.clients = true, nil
		}
		if err != nil {
			return nil, err
		}
		p.access, p.tunnels = append(p.access, a), p.tunnels && entry.GetRequests() == nil
	}
	return p, nil
}

// Release gives up the state of the access policies. It is valid on nil.
func (l *Ports) Release() {
	if l != nil {
		l.scope.Release()
	}
}

// Redirected reports whether the original destination of a connection selects its port. It is valid on nil.
func (l *Ports) Redirected() bool { return l != nil && l.redirected }

// ServerMaySpeakFirst reports whether a caller that sends nothing can be waiting for the application.
func (l *Ports) ServerMaySpeakFirst() bool {
	return l.fallback != nil && l.fallback.TCP() && !l.fallback.policy.Strict
}

// KeepsHeaderCase reports whether any port needs the spelling of header names.
func (l *Ports) KeepsHeaderCase() (keeps bool) {
	for _, p := range l.all {
		keeps = keeps || p.GetKeepHeaderCase()
	}
	return keeps
}

// TCP reports whether the bytes of a connection pass unchanged.
func (p *Port) TCP() bool { return p.GetProtocol() == pb.Protocol_PROTOCOL_TCP }

// Tunnels reports whether a caller can switch to a protocol other than WebSocket.
func (p *Port) Tunnels(protocol string) bool { return p.tunnels && policy.CanTunnel(protocol) }

// Target is what a connection asks for.
type Target struct {
	// ServerName is in lower case, and empty without TLS.
	ServerName string
	// Number is the port to which the caller has connected.
	Number uint16
}

// Find returns the port for a target, or nil. A name of the mesh never leads to the fallback.
func (l *Ports) Find(t Target) *Port {
	for _, p := range l.all {
		if l.redirected && p.GetNumber() == uint32(t.Number) || !l.redirected && t.inMesh() && p.GetServerName() == t.ServerName {
			return p
		}
	}
	if t.inMesh() {
		return nil
	}
	return l.fallback
}

func (t Target) inMesh() bool { return strings.HasSuffix(t.ServerName, sidecar.MeshSuffix) }

// Terminates reports whether a TLS handshake for a target is mutual TLS. Otherwise it is the application's own.
func (p *Port) Terminates(t Target) bool { return t.inMesh() || !p.TCP() }

// Strict reports whether callers need a certificate.
func (p *Port) Strict() bool { return p.policy.Strict }

// accessOf returns the access policies for a caller, or nil if they reject its connection.
func (p *Port) accessOf(id string, client netip.Addr) *access {
	for n := range p.access {
		a := &p.access[n]
		if !a.callers.Has(id) && (!a.gateways || !sidecar.IsGateway(id)) {
			continue
		}
		if a.restricted && !a.clients.Contain(client) {
			return nil
		}
		return a
	}
	return nil
}
