package health

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health/check"
	"supercluster/registry"
)

// target is what an active check probes, and how. It is immutable.
type target struct {
	kind    pb.CheckType
	addr    netip.AddrPort
	path    string // path of an HTTP or HTTPS check, service of a gRPC check
	host    string
	verify  verification // of HTTPS and TLS checks
	udp     datagram     // of a UDP check
	timeout time.Duration
	every   time.Duration
	policy  check.Policy
	// tenantBound is set if the check was written with a tenant-bound credential.
	tenantBound bool
}

// Limits of a probe's times. The API validates them, but a stored record may hold any value.
const (
	minInterval     = 100 * time.Millisecond
	maxInterval     = time.Hour
	defaultInterval = 2 * time.Second
	defaultTimeout  = time.Second
)

// targetOf returns the target of an active check, with defaults applied. service is nil if the service has no definition.
func targetOf(service *pb.Service, in *registry.InstanceView, def *pb.Check, damping check.Damping) target {
	every := def.GetInterval().AsDuration()
	if every <= 0 {
		every = defaultInterval
	}
	every = min(max(every, minInterval), maxInterval)
	timeout := def.GetTimeout().AsDuration()
	if timeout <= 0 {
		timeout = defaultTimeout
	}
	port := def.GetPort()
	if port == 0 {
		port = in.Instance.GetPort()
	}
	return target{
		kind: def.GetType(), addr: netip.AddrPortFrom(in.Addr, uint16(port)),
		path: def.GetPath(), host: def.GetHost(), verify: verificationOf(service, def), udp: datagramOf(def.GetUdp()),
		timeout: min(timeout, every), every: every, tenantBound: in.CheckTenantBound(def.GetId()),
		policy: check.Policy{Rise: def.GetRise(), Fall: max(def.GetFall(), 1), Damping: damping},
	}
}

// outcome is the result of one probe.
type outcome struct {
	health pb.Health
	output string
	// conn is a connection to reuse for the next probe, or nil.
	conn io.Closer
}

func passed(output string) outcome { return outcome{health: pb.Health_HEALTH_PASSING, output: output} }

func failed(format string, args ...any) outcome {
	return outcome{health: pb.Health_HEALTH_CRITICAL, output: fmt.Sprintf(format, args...)}
}

// prober runs single probes. It has no state: connections are passed in and returned.
type prober struct {
	// dialTenantBound replaces dial for tenant-bound targets.
	dial, dialTenantBound func(ctx context.Context, kind pb.CheckType, addr string) (net.Conn, error)
}

// probe runs one probe within the target's time-out. conn is the connection that the last probe returned, or nil.
func (p prober) probe(ctx context.Context, t target, conn io.Closer) outcome {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	if t.tenantBound {
		p.dial = p.dialTenantBound
	}
	switch t.kind {
	case pb.CheckType_CHECK_TYPE_HTTP, pb.CheckType_CHECK_TYPE_HTTPS:
		return p.http(ctx, t, conn)
	case pb.CheckType_CHECK_TYPE_GRPC:
		return p.grpc(ctx, t, conn)
	case pb.CheckType_CHECK_TYPE_TCP:
		return p.tcp(ctx, t)
	case pb.CheckType_CHECK_TYPE_TLS:
		return p.tls(ctx, t)
	case pb.CheckType_CHECK_TYPE_UDP:
		return p.datagram(ctx, t)
	default:
		return failed("this version does not support checks of type %d: upgrade this node", t.kind)
	}
}

func (p prober) tcp(ctx context.Context, t target) outcome {
	conn, err := p.dial(ctx, t.kind, t.addr.String())
	if err != nil {
		return failed("TCP connect %v: %s", t.addr, reason(ctx, t, err))
	}
	_ = conn.Close()
	return passed(fmt.Sprintf("TCP connect %v: ok", t.addr))
}
