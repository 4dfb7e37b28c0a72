// Package rates is the scene of a global limit: three servers as real processes and two real Envoys, which are offered twice the rate, while
// each server is killed in turn and comes back. One of them owns the key.
package rates

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"time"

	"supercluster/chaos/tally"
	"supercluster/test/testutil/procs"
)

const (
	host = "shop.example"
	// settle is how long after a kill the rate must hold again.
	settle = 2 * time.Second
)

type scene struct {
	tally.Tally
	binary, envoy string
	rate          int
	window        time.Duration

	group  *procs.Group
	region *procs.Region
}

// Scene measures what a global limit admits.
func Scene(f *flag.FlagSet) func(context.Context) error {
	s := &scene{}
	f.StringVar(&s.binary, "binary", "bin/supercluster", "the server to test")
	f.StringVar(&s.envoy, "envoy", "", "the Envoy to use; default: ENVOY_BIN, then .tools/bin/envoy, then PATH")
	f.IntVar(&s.rate, "rate", 1000, "the limit, in requests a second")
	f.DurationVar(&s.window, "window", 5*time.Second, "how long each measurement lasts")
	return func(ctx context.Context) error { return s.End(s.run(ctx), "chaos rates:") }
}

func (s *scene) run(ctx context.Context) (err error) {
	if s.envoy = procs.FindEnvoy(s.envoy, "."); s.envoy == "" {
		return errors.New("there is no Envoy: run `make tools`, or set ENVOY_BIN")
	}
	if s.group, err = procs.NewGroup(); err != nil {
		return err
	}
	defer s.group.Close()
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer backend.Close()
	proxies, err := s.start(ctx, backend.Listener.Addr().(*net.TCPAddr).Port)
	if err != nil {
		return err
	}
	load := offer(ctx, proxies, 2*s.rate)
	defer load.stop()
	first, err := load.drained(ctx, 0)
	if err != nil {
		return err
	}
	last, err := s.measure(ctx, load, "three servers")
	for n := 0; err == nil && n < len(s.region.Nodes); n++ {
		last, err = s.without(ctx, load, n)
	}
	if err == nil {
		s.judge("all of it, with the kills and returns", first, last)
	}
	return err
}

// without measures while a server is dead, and starts it again.
func (s *scene) without(ctx context.Context, load *offered, n int) (mark, error) {
	if err := s.region.Servers[n].Kill(); err != nil {
		return mark{}, err
	}
	last, err := s.measure(ctx, load, fmt.Sprintf("%v after %s was killed", settle, s.region.Nodes[n]))
	if err != nil {
		return last, err
	}
	if err := s.region.Restart(n); err != nil {
		return last, err
	}
	if err := procs.WaitUntil(ctx, "the server", func(ctx context.Context) bool {
		_, err := s.cli(ctx, n, "", "get", "limit", "shop")
		return err == nil
	}); err != nil {
		return last, err
	}
	return load.drained(ctx, settle)
}

func (s *scene) measure(ctx context.Context, load *offered, what string) (mark, error) {
	from, err := load.drained(ctx, settle)
	if err != nil {
		return from, err
	}
	to, err := load.drained(ctx, s.window)
	if err == nil {
		s.judge(what, from, to)
	}
	return to, err
}

func (s *scene) judge(what string, from, to mark) {
	took := to.at.Sub(from.at)
	share := 100 * float64(to.admitted-from.admitted) / (float64(s.rate) * took.Seconds())
	s.Check(share >= 93 && share <= 101 && to.failed == from.failed, "%s: %.1f %% of the rate in %.1f s (%d admitted, %d refused, %d failed)",
		what, share, took.Seconds(), to.admitted-from.admitted, to.refused-from.refused, to.failed-from.failed)
}

// start starts the region with the limit, and returns the addresses of its Envoys.
func (s *scene) start(ctx context.Context, backend int) (proxies []string, err error) {
	if s.region, err = s.group.StartRegion(ctx, s.binary, 3); err != nil {
		return nil, err
	}
	if _, err := s.cli(ctx, 0, "", "service", "register", "web", "--address", "127.0.0.1", "--port", fmt.Sprint(backend)); err != nil {
		return nil, err
	}
	records := fmt.Sprintf("{kind: route, name: shop, hosts: [%s], service: web}\n---\n"+
		"{kind: limit, name: shop, target: {kind: route, name: shop}, scope: global, rates: [{requests: %d}]}", host, s.rate)
	if _, err := s.cli(ctx, 0, records, "apply", "-f", "-"); err != nil {
		return nil, err
	}
	ports, err := procs.FreePorts(2)
	for n := 0; err == nil && n < len(ports); n++ {
		proxies = append(proxies, fmt.Sprint("127.0.0.1:", ports[n]))
		err = s.startEnvoy(ctx, fmt.Sprint("edge-", n+1), proxies[n])
	}
	return proxies, err
}

func (s *scene) startEnvoy(ctx context.Context, name, listen string) error {
	bootstrap, err := s.cli(ctx, 0, "", "proxy", "bootstrap", name, "--listen", listen)
	if err != nil {
		return err
	}
	p, err := procs.StartEnvoy(s.group, name, s.envoy, bootstrap)
	if err != nil {
		return err
	}
	return procs.WaitUntil(ctx, name, func(ctx context.Context) bool { return status(ctx, http.DefaultClient, listen) == http.StatusOK }, p)
}

func (s *scene) cli(ctx context.Context, node int, input string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, s.binary, append(args, "--server", s.region.GRPC[node])...)
	cmd.Stdin = strings.NewReader(input)
	out, err := procs.Output(cmd)
	return []byte(out), err
}
