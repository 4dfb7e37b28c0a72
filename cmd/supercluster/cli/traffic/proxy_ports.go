package traffic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/xds/resources"
)

// envoyOptions are the options of a bootstrap that come directly from flags.
type envoyOptions resources.EnvoyBootstrapOptions

// boundPort is an address that a sidecar or its instance listens on.
type boundPort struct {
	// owner names the flag or the port of the instance.
	owner string
	addr  netip.AddrPort
}

func (p boundPort) overlaps(q boundPort) bool {
	a, b := p.addr.Addr().Unmap(), q.addr.Addr().Unmap()
	return p.addr.Port() == q.addr.Port() && (a == b || a.Is4() == b.Is4() && (a.IsUnspecified() || b.IsUnspecified()))
}

// checkPorts validates the options of a sidecar with a Service, and that none of its ports clash.
// in is the registration of Instance, or nil if that is not known.
func (o *envoyOptions) checkPorts(in *pb.Instance) error {
	if err := valid.Label("--service", o.Service); err != nil {
		return err
	}
	if o.Instance == "" && o.Listen == "" && len(o.Upstreams) == 0 && !o.Transparent {
		return fault.Field("--service", "requires at least one of --instance, --listen and --upstream").
			WithHint("--instance accepts calls, --listen sends HTTP and gRPC requests, and --upstream opens a TCP port for another service; or use --transparent")
	}
	ports, err := o.outboundPorts()
	if err != nil {
		return err
	}
	ports = append(ports, o.redirectPorts()...)
	ports = append(ports, o.adminPort()...)
	inbound, err := o.instancePorts(in)
	if err != nil {
		return err
	}
	all := slices.Concat(ports, inbound)
	for i, p := range ports {
		if at := slices.IndexFunc(all[i+1:], p.overlaps); at >= 0 {
			return fault.New(fault.Invalid, "%s and %s both use port %d", p.owner, all[i+1+at].owner, p.addr.Port()).WithHint("choose a different port for one of them")
		}
	}
	return nil
}

// checkFree fails if a sidecar cannot have its ports on this machine. Envoy would keep running without
// the port, or share it with another Envoy, so that some calls would get another service's identity.
func (o *envoyOptions) checkFree(ctx context.Context, in *pb.Instance) error {
	ports, err := o.outboundPorts()
	if err != nil {
		return err
	}
	inbound, err := o.instancePorts(in)
	if err != nil {
		return err
	}
	if in.GetSidecarPort() != 0 {
		ports = append(ports, inbound[0])
	}
	return checkFree(ctx, append(ports, o.redirectPorts()...))
}

// checkFree fails if one of the ports cannot be opened.
func checkFree(ctx context.Context, ports []boundPort) error {
	for _, p := range ports {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", p.addr.String())
		switch {
		case err == nil:
			_ = l.Close() // nothing was accepted
		case errors.Is(err, syscall.EADDRINUSE):
			return fault.New(fault.Invalid, "%s: %s is already in use", p.owner, p.addr).WithHint("stop the process that listens there, or choose another port")
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			return fault.New(fault.Invalid, "%s: %s is not an address of this machine", p.owner, p.addr.Addr()).
				WithHint("if the instance is behind NAT, use --sidecar-bind and --app-address")
		}
	}
	return nil
}

// adminPort returns the port of --admin, unless the system chooses it.
func (o *envoyOptions) adminPort() []boundPort {
	admin, err := netip.ParseAddrPort(strings.Replace(o.Admin, "localhost:", "127.0.0.1:", 1))
	if err != nil || admin.Port() == 0 {
		return nil
	}
	return []boundPort{{"--admin", admin}}
}

// withFlag adds the flag to the error about a port that the built-in proxy cannot open. It returns other errors as they are.
func (o *envoyOptions) withFlag(err error) error {
	failed, ok := errors.AsType[*net.OpError](err)
	if !ok || failed.Op != "listen" {
		return err
	}
	at, ok := failed.Addr.(*net.TCPAddr)
	if !ok {
		return err
	}
	ports, _ := o.outboundPorts() // the flags were validated
	for _, p := range slices.Concat(ports, o.adminPort(), o.redirectPorts()) {
		if p.overlaps(boundPort{addr: at.AddrPort()}) {
			return fmt.Errorf("%s: %w", p.owner, err)
		}
	}
	return err
}

// redirectPorts returns the ports that a transparent sidecar reserves on all addresses.
func (o *envoyOptions) redirectPorts() (ports []boundPort) {
	if !o.Transparent {
		return nil
	}
	for _, port := range []uint16{resources.OutboundPort, resources.InboundPort} {
		ports = append(ports, boundPort{"--transparent", netip.AddrPortFrom(netip.IPv4Unspecified(), port)})
		if !o.IPv4Only {
			ports = append(ports, boundPort{"--transparent", netip.AddrPortFrom(netip.IPv6Unspecified(), port)})
		}
	}
	return ports
}

// hasIPv6 reports whether this machine has the address to which outbound IPv6 is redirected.
func hasIPv6(ctx context.Context) bool { return canListen(ctx, "::1") }

// canListen reports whether an IP address belongs to this machine.
func canListen(ctx context.Context, ip string) bool {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(ip, "0"))
	return err == nil && l.Close() == nil
}

// exposed lists the addresses other than loopback at which a sidecar accepts calls from its application.
func (o *envoyOptions) exposed() (owners []string) {
	ports, _ := o.outboundPorts() // checkPorts reports the error
	for _, p := range ports {
		if !p.addr.Addr().IsLoopback() {
			owners = append(owners, p.owner)
		}
	}
	return owners
}

func (o *envoyOptions) outboundPorts() (ports []boundPort, err error) {
	if o.Listen != "" {
		listen, err := resources.ParseListen("--listen", o.Listen)
		if err != nil {
			return nil, err
		}
		ports = append(ports, boundPort{"--listen " + o.Listen, listen})
	}
	for _, text := range o.Upstreams {
		u, err := resources.ParseUpstream("--upstream", text, registry.NamespaceOf(o.Tenant, o.Namespace).Namespace)
		if err != nil {
			return nil, err
		}
		ports = append(ports, boundPort{"--upstream " + text, u.Listen})
	}
	return ports, nil
}

// instancePorts returns the sidecar port and the ports of the application.
func (o *envoyOptions) instancePorts(in *pb.Instance) ([]boundPort, error) {
	bind, err := o.instanceAddress("--sidecar-bind", o.SidecarBind, in)
	if err != nil {
		return nil, err
	}
	app, err := o.instanceAddress("--app-address", o.AppAddress, in)
	if err != nil {
		return nil, err
	}
	if o.AppAddress != "" && app.IsUnspecified() {
		return nil, fault.Field("--app-address", "%s is not an address that the sidecar can connect to", app).WithHint("use 127.0.0.1 for an application on the same machine")
	}
	if in == nil {
		return nil, nil
	}
	ports := []boundPort{
		{"the sidecar port of the instance", netip.AddrPortFrom(bind, uint16(in.GetSidecarPort()))},
		{"the instance", netip.AddrPortFrom(app, uint16(in.GetPort()))},
	}
	for _, name := range slices.Sorted(maps.Keys(in.GetPorts())) {
		ports = append(ports, boundPort{fmt.Sprintf("the port %q of the instance", name), netip.AddrPortFrom(app, uint16(in.GetPorts()[name]))})
	}
	return ports, nil
}

// instanceAddress parses a flag whose default is the address of the instance.
func (o *envoyOptions) instanceAddress(flag, text string, in *pb.Instance) (netip.Addr, error) {
	if text == "" {
		addr, _ := netip.ParseAddr(in.GetAddress()) // the zero value overlaps with no port
		return addr, nil
	}
	if o.Instance == "" {
		return netip.Addr{}, fault.Field(flag, "requires --instance")
	}
	addr, err := netip.ParseAddr(text)
	if err != nil || addr.Zone() != "" {
		return addr, fault.Field(flag, "%q is not an IP address", text).WithHint("specify an address without a port")
	}
	return addr, nil
}
