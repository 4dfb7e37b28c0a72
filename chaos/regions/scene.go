package regions

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/drive"
	"supercluster/chaos/fleet"
	"supercluster/chaos/load"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/procs"
)

const (
	host        = "shop.example"
	backendPort = 9001 // HTTP; gRPC is on the next
	envoyPort   = 10000
	settle      = 3 * time.Second // load before a fault
	askEvery    = 50 * time.Millisecond
)

// scene is three regions with endpoints in dc2 and dc3, and clients in dc1 under load.
type scene struct {
	r        *runner
	w        *wan.WAN
	f        *fleet.Fleet
	backends map[string]*procs.Process
	load     *load.Load // through Envoy
	calls    *load.Log  // by gRPC
}

// play makes a scene, does something to it, and takes it down.
func (r *runner) play(ctx context.Context, do func(context.Context, *scene) error) error {
	w, err := wan.New("dc1", "dc2", "dc3")
	if err != nil {
		return err
	}
	defer w.Close()
	w.Both("dc1", "dc2", wan.Line{Delay: 40 * time.Millisecond})
	w.Both("dc1", "dc3", wan.Line{Delay: 80 * time.Millisecond})
	w.Both("dc2", "dc3", wan.Line{Delay: 150 * time.Millisecond})
	starting, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	s := &scene{r: r, w: w, backends: map[string]*procs.Process{}}
	if s.f, err = fleet.Start(starting, w, r.binary, []string{"dc1", "dc2", "dc3"}, 1); err != nil {
		return err
	}
	defer s.f.Close()
	if err := s.f.Join(starting); err != nil {
		return err
	}
	for _, site := range []string{"dc2", "dc3"} {
		if err := s.serve(starting, site); err != nil {
			return err
		}
	}
	if err := s.startClients(starting); err != nil {
		return err
	}
	sending, stop := context.WithCancel(ctx)
	var sent sync.WaitGroup
	sent.Go(func() { s.load.Run(sending, r.rate) })
	defer sent.Wait()
	defer stop()
	if err := s.ready(starting); err != nil {
		return err
	}
	drive.Pause(ctx, settle)
	return do(ctx, s)
}

// serve starts the backends of a region and registers them there.
func (s *scene) serve(ctx context.Context, site string) error {
	err := s.w.Inside(site, func() (err error) {
		s.backends[site], err = load.StartBackend(s.f.Group, s.backend(site, 0), s.backend(site, 1))
		return err
	})
	if err != nil {
		return err
	}
	registry := pb.NewRegistryServiceClient(s.region(site).Conns[0])
	for i, service := range []string{"web", "echo"} {
		_, err := registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: &pb.Instance{
			Service: service, Id: service + "-" + site, Address: s.w.IP(site), Port: uint32(backendPort + i),
		}})
		if err != nil {
			return fmt.Errorf("register %s in %s: %w", service, site, err)
		}
	}
	return nil
}

// backend is where the backend of a region serves a service: web, then echo. It answers with the first of these.
func (s *scene) backend(site string, service int) string {
	return fmt.Sprintf("%s:%d", s.w.IP(site), backendPort+service)
}

func (s *scene) region(site string) *fleet.Region {
	for _, r := range s.f.Regions {
		if r.Name == site {
			return r
		}
	}
	return nil
}

// cli runs a command of ours in dc1.
func (s *scene) cli(ctx context.Context, args ...string) (out string, err error) {
	err = s.w.Inside("dc1", func() error {
		cmd := exec.CommandContext(ctx, s.r.binary, args...)
		cmd.Env = append(os.Environ(), "SUPERCLUSTER_SERVER="+s.region("dc1").GRPC[0])
		text, err := cmd.Output()
		out = string(text)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("supercluster %s: %w", strings.Join(args, " "), err)
	}
	return out, nil
}

// startClients starts Envoy, and a gRPC client.
func (s *scene) startClients(ctx context.Context) error {
	if _, err := s.cli(ctx, "route", "put", "shop", "--host", host, "--prefix", "/", "--service", "web"); err != nil {
		return err
	}
	listen := fmt.Sprintf("%s:%d", s.w.IP("dc1"), envoyPort)
	envoyBootstrap, err := s.cli(ctx, "proxy", "bootstrap", "edge-1", "--listen", listen)
	if err != nil {
		return err
	}
	grpcBootstrap, err := s.cli(ctx, "proxy", "bootstrap", "--grpc", "client-1")
	if err != nil {
		return err
	}
	grpcFile := filepath.Join(s.f.Group.Dir, "xds.json")
	if err := os.WriteFile(grpcFile, []byte(grpcBootstrap), 0o600); err != nil {
		return err
	}
	s.load = load.New("http://"+listen+"/", host, func(ctx context.Context, _, address string) (net.Conn, error) { return s.w.Dial(ctx, "dc1", address) })
	return s.w.Inside("dc1", func() (err error) {
		if _, err = procs.StartEnvoy(s.f.Group, "envoy", s.r.envoy, envoyBootstrap); err != nil {
			return err
		}
		_, s.calls, err = load.StartCaller(s.f.Group, grpcFile, s.r.rate)
		return err
	})
}

// ready waits until both clients are served by dc2, the nearer region, and the costs are known.
func (s *scene) ready(ctx context.Context) error {
	return procs.WaitUntil(ctx, "both clients are served by dc2", func(ctx context.Context) bool {
		drive.Pause(ctx, askEvery)
		return s.servedBy("dc2") && s.first(ctx, "dc1") == "dc2" && s.first(ctx, "dc3") != ""
	})
}

// servedBy reports whether a region answered all that both clients sent in the last half second.
func (s *scene) servedBy(site string) bool {
	now := time.Now()
	for _, client := range s.clients() {
		c := client.between(now.Add(-500*time.Millisecond), now)
		if by := c.Backends[s.backend(site, 0)]; by < 10 || by != c.Total {
			return false
		}
	}
	return true
}

// first gives the region of the endpoint that a lookup of a client of a region with none of its own puts first.
func (s *scene) first(ctx context.Context, site string) string {
	asking, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answer, err := pb.NewRegistryServiceClient(s.region(site).Conns[0]).Lookup(asking, &pb.LookupRequest{Service: "web"})
	if err != nil || len(answer.GetEndpoints()) == 0 {
		return ""
	}
	return answer.GetEndpoints()[0].GetRegion()
}

// away reports whether a region takes another for away, and whether it is the island.
func (s *scene) away(ctx context.Context, at, of string) (away, island bool) {
	asking, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	status, err := s.region(at).API().GetFederation(asking, &pb.GetFederationRequest{})
	if err != nil {
		return false, false
	}
	for _, g := range status.GetReachability().GetRegions() {
		if g.GetRegion() == of {
			away = g.GetState() == pb.ReachState_REACH_STATE_AWAY
		}
	}
	return away, status.GetReachability().GetIsland()
}

// instances counts those of a service that a region shows.
func (s *scene) instances(ctx context.Context, site, service string) int {
	answer, err := pb.NewRegistryServiceClient(s.region(site).Conns[0]).ListInstances(ctx, &pb.ListInstancesRequest{Service: service})
	if err != nil {
		return -1
	}
	return len(answer.GetInstances())
}

// dns asks dc1 for the address of the service.
func (s *scene) dns(ctx context.Context) string {
	text, err := os.ReadFile(s.region("dc1").Folders[0] + ".json")
	if err != nil {
		return ""
	}
	var config struct{ Listen map[string]string }
	if json.Unmarshal(text, &config) != nil {
		return ""
	}
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (conn net.Conn, err error) {
		err = s.w.Inside("dc1", func() error {
			conn, err = new(net.Dialer).DialContext(ctx, "udp", config.Listen["dns"])
			return err
		})
		return conn, err
	}}
	asking, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	addresses, err := resolver.LookupHost(asking, "web.service.sc.internal.")
	if err != nil || len(addresses) == 0 {
		return ""
	}
	return addresses[0]
}

// client is one of both, and what happened to its requests.
type client struct {
	name    string
	between func(from, to time.Time) load.Counts
}

func (s *scene) clients() []client {
	return []client{{"envoy", s.load.Between}, {"grpc", s.calls.Between}}
}
