package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/internal/loadgen"
	"supercluster/bench/internal/proctree"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// destinationDocuments takes the name and the protocol of a service, the port of its backend, and its sidecar port.
const destinationDocuments = `{kind: service, name: %[1]s, protocol: %[2]s}
---
{kind: instance, service: %[1]s, id: %[1]s, address: 127.0.0.1, port: %[3]d, sidecar_port: %[4]d}
---
{kind: mesh, name: %[1]s, target: {kind: service, name: %[1]s}, mtls: strict, default_action: deny}`

// sidecarRig is a region with a workload CA, and the backends.
type sidecarRig struct {
	*proxyRig
	graph pb.GraphServiceClient
}

func withSidecarRig(ctx context.Context, opt options, cores loadgen.Cores, use func(*sidecarRig) error) error {
	s, stop, err := newProxySetup(opt)
	if err != nil {
		return err
	}
	defer stop()
	server, err := startMeshRegion(ctx, s)
	if err != nil {
		return err
	}
	conns, err := procs.Dial(server, 1)
	if err != nil {
		return err
	}
	defer func() { _ = conns[0].Close() }()
	r := &sidecarRig{&proxyRig{cores: cores, routeTable: routeTable{proxySetup: s, server: server}}, pb.NewGraphServiceClient(conns[0])}
	rpc, err := r.startBackends(ctx)
	if err != nil {
		return err
	}
	return errors.Join(use(r), rpc.Close())
}

// sidecarPair is the sidecar of web, and that of a strict service which only web may call.
type sidecarPair struct {
	engine, protocol string
	load             loadgen.Load
	processes        []*procs.Process
	// admins has the address of each admin interface, by role.
	admins map[string]string
	// requests counts the measured requests.
	requests int
}

func (p *sidecarPair) service() string { return p.protocol + "-" + p.engine }

func (p *sidecarPair) cpu() (total time.Duration) {
	for _, process := range p.processes {
		total += proctree.CPU(process.Cmd.Process.Pid)
	}
	return total
}

// stop does not drain. Envoy ends with its supervisor, and closing the group tries again.
func (p *sidecarPair) stop() {
	for _, process := range p.processes {
		_ = process.Kill()
	}
}

func (p *sidecarPair) failed(err error) error {
	for _, process := range p.processes {
		err = fmt.Errorf("%w\n%s: %s", err, process.Name, process.Tail())
	}
	return fmt.Errorf("%s: %w", p.service(), err)
}

// startPair starts both sidecars on the core for proxies, and checks that they protect the service.
func (r *sidecarRig) startPair(ctx context.Context, p *sidecarPair) error {
	ports, err := procs.FreePorts(4)
	if err != nil {
		return err
	}
	service, backend := p.service(), r.shared.Web[0]
	p.load = loadgen.Load{Path: "/", Body: "ok"}
	if p.protocol == "grpc" {
		p.load, backend = loadgen.Load{Path: "/bench.Echo/Call", Body: loadgen.Message, HTTP2: true, GRPC: true}, r.shared.RPC
	}
	p.load.Address, p.load.Hosts = localAddress(ports[0]), []string{service}
	p.admins = map[string]string{"caller": localAddress(ports[2]), "destination": localAddress(ports[3])}
	documents := fmt.Sprintf(destinationDocuments, service, p.protocol, backend, ports[1])
	if _, err := r.command(ctx, r.server, documents, "apply", "-f", "-"); err != nil {
		return err
	}
	for role, flags := range map[string][]string{
		"caller": {"--service", "web", "--listen", p.load.Address}, "destination": {"--service", service, "--instance", service},
	} {
		id := service + "-" + role
		run := []string{r.opt.binary, "proxy", "run", id, "--engine", p.engine, "--server", r.server, "--admin", p.admins[role]}
		if p.engine == "envoy" {
			run = append(run, "--envoy", r.envoy)
		}
		process, err := r.group.Start(id, slices.Concat(r.pinned(r.group.Dir), run, flags)...)
		if err != nil {
			return err
		}
		p.processes = append(p.processes, process)
	}
	return r.checkProtection(ctx, p, localAddress(ports[1]))
}

// checkProtection sees a call fail until an intention allows it, and then calls the sidecar port without a certificate.
func (r *sidecarRig) checkProtection(ctx context.Context, p *sidecarPair, sidecarPort string) error {
	if err := p.await(ctx, func() error { return p.load.ExpectDenial(ctx) }); err != nil {
		return err
	}
	if _, err := r.command(ctx, r.server, "", "intention", "allow", "web", p.service()); err != nil {
		return err
	}
	if err := p.await(ctx, func() error { return p.load.Verify(ctx, nil) }); err != nil {
		return err
	}
	direct := p.load
	direct.Address = sidecarPort
	for _, direct.TLS = range []bool{false, true} {
		// The client accepts any certificate, so that only the sidecar can refuse the call.
		if direct.Verify(ctx, &tls.Config{InsecureSkipVerify: true}) == nil {
			return fmt.Errorf("the sidecar port accepts a caller without a certificate (TLS: %t)", direct.TLS)
		}
	}
	return nil
}

// awaitStatistics waits until the service graph has the measured requests, as calls from web with mutual TLS.
func (r *sidecarRig) awaitStatistics(ctx context.Context, p *sidecarPair) error {
	return p.await(ctx, func() error {
		graph, err := r.graph.GetServiceGraph(ctx, &pb.GetServiceGraphRequest{Service: p.service()})
		if err == nil && !slices.ContainsFunc(graph.GetEdges(), func(e *pb.GraphEdge) bool {
			return e.GetSource() == "web" && e.GetEncrypted() && e.GetAllowed() >= uint64(p.requests)
		}) {
			return fmt.Errorf("the service graph lacks %d calls with mutual TLS: %v", p.requests, graph)
		}
		return err
	})
}

// await repeats a step until it succeeds or a sidecar exits.
func (p *sidecarPair) await(ctx context.Context, step func() error) error {
	return wait.Poll(ctx, 2*time.Minute, 100*time.Millisecond, func() error {
		if slices.ContainsFunc(p.processes, (*procs.Process).Exited) {
			return wait.Stop(errors.New("a sidecar has exited"))
		}
		return step()
	})
}
