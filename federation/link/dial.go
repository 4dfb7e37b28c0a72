package link

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// minDialTime is the minimum time for each address of a host that has several, as in net.Dialer. It is enough for a few
// round trips to a distant region.
const minDialTime = 2 * time.Second

// Dial connects to a server of a region, at the first address of its host that answers. The caller must close the
// connection.
func (e *Endpoint) Dial(ctx context.Context, region [16]byte, address string) (*Conn, error) {
	return e.dial(ctx, region, address, false)
}

func (e *Endpoint) dial(ctx context.Context, region [16]byte, address string, extra bool) (*Conn, error) {
	client, err := e.cfg.Client(region)
	if err != nil {
		return nil, err
	}
	return e.dialWith(ctx, region, address, harden(client), func(c *Conn) { c.extra = extra })
}

// dialWith dials with a given TLS configuration; mark sets fields of the new Conn before its handshake. The addresses of a
// host are tried one after the other, in the order of RFC 6724. If all fail, the first permanent error is returned, or else
// the last one.
func (e *Endpoint) dialWith(ctx context.Context, region [16]byte, address string, client *tls.Config, mark func(*Conn)) (*Conn, error) {
	if !lifecycle.Await(ctx, e.ready) {
		return nil, fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "the federation port is not open yet")
	}
	all, err := e.resolve(ctx, address)
	if err != nil {
		return nil, err
	}
	var failure error
	for i, to := range all {
		attempt, cancel := shareTime(ctx, len(all)-i)
		c, err := e.dialOne(attempt, region, to, client, mark)
		cancel()
		if err == nil {
			return c, nil
		}
		if failure == nil || !permanent(failure) {
			failure = err
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, dialFault(address, failure)
}

// shareTime limits the attempt at one of n remaining addresses to its share of the time left, but at least to minDialTime.
func shareTime(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok || n == 1 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, max(time.Until(deadline)/time.Duration(n), minDialTime))
}

func (e *Endpoint) dialOne(ctx context.Context, region [16]byte, to net.Addr, client *tls.Config, mark func(*Conn)) (*Conn, error) {
	if !e.begin() {
		return nil, fault.New(fault.Unavailable, "the server is stopping")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(e.running, cancel)
	defer stop()
	raw, err := e.transport.Dial(ctx, to, client, e.settings())
	if err != nil {
		e.group.Done()
		return nil, err
	}
	c := e.newConn(raw, true)
	mark(c)
	if err = c.clientHandshake(ctx, region); err != nil {
		c.Close(err)
	}
	go func() {
		defer e.group.Done()
		e.finish(c)
	}()
	if err != nil {
		return nil, err
	}
	e.metrics.connected(outward)
	return c, nil
}

// dialFault adds the address to an error and keeps its kind. A timeout becomes Unavailable: the caller wants to know that
// the peer did not answer, not how long its own context was.
func dialFault(address string, err error) error {
	f := *asFault(err)
	f.Message = address + ": " + f.Message
	if f.Kind == fault.Deadline {
		f.Kind, f.Message = fault.Unavailable, address+" is not responding"
	}
	return &f
}

// resolve returns the UDP addresses of host:port, at least one.
func (e *Endpoint) resolve(ctx context.Context, address string) ([]net.Addr, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "address %q is not host:port", address)
	}
	number, err := net.DefaultResolver.LookupPort(ctx, "udp", port)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "address %q has no port", address)
	}
	if ip := net.ParseIP(host); ip != nil {
		return []net.Addr{&net.UDPAddr{IP: ip, Port: number}}, nil
	}
	ips, err := e.cfg.lookup(ctx, host)
	if err != nil || len(ips) == 0 {
		return nil, fault.Wrap(fault.Unavailable, err, "cannot resolve host %q", host)
	}
	all := make([]net.Addr, len(ips))
	for i, ip := range ips {
		all[i] = &net.UDPAddr{IP: ip.IP, Zone: ip.Zone, Port: number}
	}
	return all, nil
}
