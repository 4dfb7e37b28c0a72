package demo

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/xds/resources"
)

// callPause is the time between two calls of an instance in the mesh.
const callPause = 500 * time.Millisecond

// reserveSidecarPorts chooses the ports of the sidecars, and keeps them until release is called.
func reserveSidecarPorts(backends []*backend) (release func(), err error) {
	var held []net.Listener
	release = func() {
		for _, l := range held {
			_ = l.Close()
		}
	}
	for _, b := range backends {
		if b.Calls == "" {
			continue
		}
		for _, port := range []*int{&b.sidecarPort, &b.upstreamPort} {
			l, err := net.Listen("tcp", loopback+":0")
			if err != nil {
				release()
				return nil, fault.Wrap(fault.Unavailable, err, "cannot find a free port for the sidecar of %s", b.ID)
			}
			held, *port = append(held, l), l.Addr().(*net.TCPAddr).Port
		}
	}
	return release, nil
}

// startSidecar runs the sidecar of a backend, and sends calls through it. It does not wait for the proxy.
func (b *backend) startSidecar(ctx context.Context, program string, cfg Config, running *sync.WaitGroup) {
	ctx, stop := context.WithCancel(ctx)
	upstream := fmt.Sprintf("%s:%d", loopback, b.upstreamPort)
	running.Go(func() {
		defer stop()
		if err := runProxy(ctx, program, cfg, b.ID, resources.EnvoyBootstrapOptions{
			ID: b.ID + "-sidecar", Role: "sidecar", Service: b.Service, Instance: b.ID, Upstreams: []string{b.Calls + "=" + upstream},
		}); err != nil {
			_, _ = fmt.Fprintf(cfg.Warnings, "warning: the demo's sidecar %s has stopped: %v\n", b.ID, err)
		}
	})
	running.Go(func() { repeat(ctx, "http://"+upstream, callPause) })
}
