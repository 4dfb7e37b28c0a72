package demo

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/xds/resources"
)

// loadTimeout limits the time to write the documents and to see them in every region.
const loadTimeout = time.Minute

// Region is a running region without access control.
type Region struct {
	Name string
	GRPC string // host:port
}

// Config configures Run. All fields except DNS and Domain are required.
type Config struct {
	// Regions receive the instances. The first one is the home of the other documents, and
	// configures the gateway.
	Regions []Region
	// DNS is the address of the first region's DNS server, and Domain its domain.
	DNS, Domain string
	// Dir holds the demo's files. It belongs with the data of the first region.
	Dir string
	// GatewayPort is the preferred port of the gateway. If it is in use, a free port is chosen.
	GatewayPort int
	// Traffic starts the gateway and two sidecars, and sends requests to them. They are Envoy if that is on the PATH,
	// and otherwise the built-in proxy, which reports Version.
	Traffic bool
	Version string
	// Warnings receives a line if a proxy exits by itself.
	Warnings io.Writer
}

// Run loads the shop, calls ready, and serves until ctx ends. It returns nil if ctx ended. A
// failure of a proxy is reported in the summary or as a warning, and is not an error.
func Run(ctx context.Context, cfg Config, ready func(Summary)) error {
	var running sync.WaitGroup
	defer running.Wait()
	life, stop := context.WithCancel(ctx)
	defer stop()

	backends, err := placeBackends(cfg.Regions)
	if err != nil {
		return err
	}
	for _, b := range backends {
		if err := b.start(life, &running); err != nil {
			return err
		}
	}
	releasePorts := func() {}
	envoy := findEnvoy()
	if cfg.Traffic {
		if releasePorts, err = reserveSidecarPorts(backends); err != nil {
			return err
		}
	}
	gateway, err := gatewayAddress(cfg.GatewayPort)
	if err == nil {
		err = startWorkers(life, cfg.Regions[0], &running)
	}
	if err == nil {
		err = load(life, cfg, backends, gateway.Port)
	}
	releasePorts()
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot load the demo: %w", err)
	}
	summary := Summary{backends: backends, gateway: gateway.String(), builtin: envoy == ""}
	if cfg.Traffic {
		summary.traffic, summary.problem = true, startTraffic(life, envoy, cfg, backends, gateway.String(), &running)
	}
	if ctx.Err() == nil {
		ready(summary)
	}
	<-ctx.Done()
	return nil
}

// gatewayAddress returns a loopback address that is free, with the preferred port if possible.
func gatewayAddress(preferred int) (*net.TCPAddr, error) {
	l, err := net.Listen("tcp", net.JoinHostPort(loopback, strconv.Itoa(preferred)))
	if err != nil {
		l, err = net.Listen("tcp", loopback+":0")
	}
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "cannot find a free port for the gateway")
	}
	return l.Addr().(*net.TCPAddr), l.Close()
}

// load writes the documents and waits until every region has them.
func load(ctx context.Context, cfg Config, backends []*backend, gatewayPort int) error {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	for _, r := range cfg.Regions {
		if err := register(ctx, r, backends); err != nil {
			return err
		}
	}
	// The file exists once the documents are written, and holds the port of the gateway.
	marker, port := filepath.Join(cfg.Dir, "loaded"), strconv.Itoa(gatewayPort)
	previous, err := os.ReadFile(marker)
	first := err != nil
	if strings.TrimSpace(string(previous)) != port {
		if err := apply(ctx, cfg.Regions[0], "Open the gateway", fmt.Sprintf(gatewayDocument, gatewayPort)); err != nil {
			return err
		}
	}
	if err := applyIntegrations(ctx, cfg, backends[0]); err != nil {
		return err
	}
	if first {
		if err := writeSecretsAndKeys(ctx, cfg.Regions[0]); err != nil {
			return err
		}
		if err := applyDocuments(ctx, cfg.Regions[0]); err != nil {
			return err
		}
	}
	if err := writeFile(marker, []byte(port+"\n")); err != nil {
		return err
	}
	for _, r := range cfg.Regions {
		if err := await(ctx, r, backends, first); err != nil {
			return err
		}
	}
	return nil
}

// startTraffic starts the gateway and, once it serves, the sidecars and the visitors. program is Envoy, or empty.
func startTraffic(ctx context.Context, program string, cfg Config, backends []*backend, gateway string, running *sync.WaitGroup) error {
	ctx, stop := context.WithCancel(ctx)
	exited := make(chan error, 1)
	running.Go(func() {
		defer stop()
		name := "envoy"
		if program == "" {
			name = "proxy"
		}
		exited <- runProxy(ctx, program, cfg, name, resources.EnvoyBootstrapOptions{ID: proxyID, Gateway: gatewayName})
	})
	if err := awaitGateway(ctx, gateway); err != nil {
		stop()
		if reason := <-exited; reason != nil {
			return reason
		}
		return err
	}
	for _, b := range backends {
		if b.sidecarPort != 0 {
			b.startSidecar(ctx, program, cfg, running)
		}
	}
	running.Go(func() { repeat(ctx, "http://"+gateway+"/login?user=admin", 15*time.Second) }) // the firewall blocks it
	running.Go(func() {
		visit(ctx, gateway)
		if err := <-exited; err != nil {
			_, _ = fmt.Fprintf(cfg.Warnings, "warning: the demo's traffic has stopped: %v\n", err)
		}
	})
	return nil
}

// runProxy runs Envoy, or the built-in proxy if program is empty. It returns nil if ctx ended it.
func runProxy(ctx context.Context, program string, cfg Config, name string, options resources.EnvoyBootstrapOptions) error {
	if program == "" {
		return runBuiltin(ctx, cfg, name, options)
	}
	return runEnvoy(ctx, program, cfg, name, options)
}

func writeFile(name string, data []byte) error {
	err := os.MkdirAll(filepath.Dir(name), 0o700)
	if err == nil {
		err = os.WriteFile(name, data, 0o600)
	}
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot write %s", name)
	}
	return nil
}
