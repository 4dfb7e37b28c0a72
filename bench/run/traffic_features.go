package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// benchFeatures measures the CPU time that a proxy uses for a request: ours against the baselines, and with each
// feature against the same listener without it.
func benchFeatures(ctx context.Context, opt options) ([]measure.Row, error) {
	s, stop, err := newProxySetup(opt)
	if err != nil {
		return nil, err
	}
	defer stop()
	proxies, err := s.startProxies(ctx)
	if err != nil {
		return nil, err
	}
	collector, stopCollector, err := startCollector()
	if err != nil {
		return nil, err
	}
	defer stopCollector()
	removed, err := s.defaultFeatures(ctx, proxies[0])
	if err != nil {
		return nil, err
	}
	added, err := s.optionalFeatures(ctx, proxies[0].server, collector)
	if err != nil {
		return nil, err
	}
	pairs := 20 * opt.rounds
	if opt.quick {
		pairs = 5
	}
	var rows []measure.Row
	for _, c := range slices.Concat(s.againstBaselines(proxies), removed, added) {
		row, err := c.row(ctx, pairs)
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func featureRules(options) (rules []gate.Rule) {
	for _, f := range removals() {
		rules = append(rules, some(f.name, cpuUnit))
	}
	return rules
}

// target returns the listener of a proxy that takes a load.
func (p runningProxy) target(load proxyLoad) cpuTarget {
	if load.tls {
		return cpuTarget{p.process, p.tls, load}
	}
	return cpuTarget{p.process, p.plain, load}
}

// protocols are the loads with small responses on open connections.
func (s proxySetup) protocols() (plain, secure, http2 proxyLoad) {
	return proxyLoad{path: "/"}, proxyLoad{path: "/", tls: true, roots: s.roots}, proxyLoad{path: "/", tls: true, http2: true, roots: s.roots}
}

// againstBaselines compares our default proxy with the Envoy configured by hand, and the lean one with all baselines.
func (s proxySetup) againstBaselines(proxies []runningProxy) (all []comparison) {
	plain, secure, http2 := s.protocols()
	ours, hand, lean := proxies[0], proxies[1], proxies[len(proxies)-1]
	for _, job := range []trafficJob{{"HTTP", plain}, {"TLS", secure}, {"HTTP/2 over TLS", http2}} {
		all = append(all, comparison{job.name, hand.name, ours.target(job.load), hand.target(job.load)})
		for _, peer := range proxies[1 : len(proxies)-1] {
			all = append(all, comparison{job.name + ", lean, " + peer.name, peer.name, lean.target(job.load), peer.target(job.load)})
		}
	}
	return append(all,
		comparison{"feature: TLS", without, ours.target(secure), ours.target(plain)},
		comparison{"feature: HTTP/2", "HTTP/1.1 over TLS", ours.target(http2), ours.target(secure)})
}

const without = "without it"

// optionalFeatures starts a gateway with a listener for each feature that a policy enables, and one without any.
func (s proxySetup) optionalFeatures(ctx context.Context, server, collector string) (all []comparison, err error) {
	features := []struct{ name, telemetry string }{
		{"feature: access log", "access_log: {to: /dev/stdout}"},
		{"feature: tracing of 1%", "tracing: {service: collector, percent: 1}"},
		{"feature: tracing of all requests", "tracing: {service: collector}"},
	}
	ports, err := procs.FreePorts(len(features) + 1)
	if err != nil {
		return nil, err
	}
	var listeners []string
	for n, port := range ports {
		listeners = append(listeners, fmt.Sprintf("{name: l%d, address: 127.0.0.1, port: %d}", n, port))
	}
	documents := []string{"{kind: service, name: collector, protocol: grpc}", "{kind: gateway, name: features, listeners: [" + strings.Join(listeners, ", ") + "]}"}
	for n, f := range features {
		documents = append(documents, fmt.Sprintf("{kind: telemetry, name: l%[1]d, target: {kind: listener, gateway: features, name: l%[1]d}, %s}", n, f.telemetry))
	}
	if _, err := s.command(ctx, server, strings.Join(documents, "\n---\n"), "apply", "-f", "-"); err != nil {
		return nil, err
	}
	host, port, _ := strings.Cut(collector, ":")
	if _, err := s.command(ctx, server, "", "service", "register", "collector", "--address", host, "--port", port); err != nil {
		return nil, err
	}
	envoy, err := s.startFromBootstrap(ctx, server, "features", "--gateway", "features")
	for n, f := range features {
		all = append(all, comparison{f.name, without, plainTarget(envoy, ports[n]), plainTarget(envoy, ports[len(features)])})
	}
	return all, err
}

func plainTarget(p *procs.Process, port int) cpuTarget {
	return cpuTarget{p, fmt.Sprint("127.0.0.1:", port), proxyLoad{path: "/"}}
}

// startCollector starts a gRPC server that accepts and discards spans.
func startCollector() (address string, stop func(), err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		return stream.SendMsg(&emptypb.Empty{})
	}))
	go func() { _ = server.Serve(l) }()
	return l.Addr().String(), server.Stop, nil
}
