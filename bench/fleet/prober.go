package fleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

const (
	// HealthTTL is the TTL of the health checks that are kept alive during restarts.
	HealthTTL     = 10 * time.Second
	probeInterval = 100 * time.Millisecond
	probeService  = "probe"
	// checkedInstances is large enough that every server owns a TTL check, whichever one restarts.
	checkedInstances = 24
)

// proberConfig is the input of Probe.
type proberConfig struct {
	Servers       []string
	CA, Cert, Key string // paths
	// Readiness has the URL of each server's /readyz, if all will restart.
	Readiness []string
}

// startProber starts the process that runs Probe. stop ends it and stores its result. In this process the probes would
// wait behind the goroutines of all sidecars, and measure the simulator instead of the servers.
func (f *fleet) startProber(ctx context.Context, all bool, out *Probes) (stop func() error, err error) {
	cmd := exec.CommandContext(ctx, f.opt.Prober[0], f.opt.Prober[1:]...)
	cmd.Stderr = f.opt.Progress
	in, inErr := cmd.StdinPipe()
	pipe, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	r, results := f.region, json.NewDecoder(pipe)
	stop = func() error {
		if err := errors.Join(in.Close(), results.Decode(out), cmd.Wait()); err != nil {
			return fmt.Errorf("the prober failed: %w", err)
		}
		return nil
	}
	cfg := proberConfig{Servers: r.GRPC, CA: r.file("ca.pem"), Cert: r.file(operator + ".pem"), Key: r.file(operator + ".key")}
	if all {
		for _, listen := range r.Listen {
			cfg.Readiness = append(cfg.Readiness, "https://"+listen["http"]+"/readyz")
		}
	}
	if err := errors.Join(json.NewEncoder(in).Encode(cfg), results.Decode(out)); err != nil {
		return nil, errors.Join(err, stop())
	}
	return stop, nil
}

// Probe writes an instance and keeps TTL checks alive until its input ends. It prints empty Probes as JSON when it has
// begun, and the result at the end.
func Probe(ctx context.Context, in io.Reader, out io.Writer) error {
	var cfg proberConfig
	if err := json.NewDecoder(in).Decode(&cfg); err != nil {
		return err
	}
	secure, err := cfg.tls()
	if err != nil {
		return err
	}
	c, err := connect(cfg.Servers, secure)
	if err != nil {
		return err
	}
	defer c.close()
	var result Probes
	var writes, heartbeats calls
	readiness := watchReadiness(ctx, cfg.Readiness, secure)
	defer readiness()
	if err := errors.Join(c.addChecks(ctx), json.NewEncoder(out).Encode(result)); err != nil {
		return err
	}
	done := make(chan struct{})
	var group errgroup.Group
	group.Go(func() error {
		return repeat(done, &writes, func(n int) error {
			return c.register(ctx, &pb.Instance{Service: probeService, Id: "written", Address: "127.0.0.1", Port: 2, Weight: uint32(1 + n%1000)})
		})
	})
	group.Go(func() error {
		return repeat(done, &heartbeats, func(int) error { return c.heartbeat(ctx) })
	})
	// A check can expire only while a heartbeat is delayed, so the reads must not wait for the heartbeats.
	group.Go(func() error {
		return repeat(done, new(calls), func(int) error {
			if !c.passing(ctx) {
				result.Unhealthy++
			}
			return nil
		})
	})
	_, err = io.Copy(io.Discard, in)
	close(done)
	if err := errors.Join(err, group.Wait()); err != nil {
		return err
	}
	ready := readiness()
	result.Writes, result.SlowestWrite = writes.since(time.Time{}), writes.since(ready).Max
	result.Heartbeats, result.SlowestHeartbeat = heartbeats.since(time.Time{}), heartbeats.since(ready).Max
	return json.NewEncoder(out).Encode(result)
}

// watchReadiness polls each URL until it has failed and then succeeded. stop returns when the first of those successful requests
// began, since a busy server answers late, or zero if there was none.
func watchReadiness(ctx context.Context, urls []string, secure *tls.Config) (stop func() time.Time) {
	ctx, cancel := context.WithCancel(ctx)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: secure.Clone()}}
	ready := make([]time.Time, len(urls))
	var group sync.WaitGroup
	for n, url := range urls {
		group.Go(func() {
			for failed := false; ready[n].IsZero() && wait.Sleep(ctx, probeInterval/2) == nil; {
				began := time.Now()
				req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
				if err == nil {
					_, err = fetch(client, req)
				}
				if err != nil {
					failed = true
				} else if failed {
					ready[n] = began
				}
			}
		})
	}
	return func() (first time.Time) {
		cancel()
		group.Wait()
		for _, at := range ready {
			if !at.IsZero() && (first.IsZero() || at.Before(first)) {
				first = at
			}
		}
		return first
	}
}

func (cfg proberConfig) tls() (*tls.Config, error) {
	ca, caErr := os.ReadFile(cfg.CA)
	own, ownErr := tls.LoadX509KeyPair(cfg.Cert, cfg.Key)
	if err := errors.Join(caErr, ownErr); err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS13}, nil
}

func connect(servers []string, secure *tls.Config) (*client, error) {
	place := procs.Place{TLS: secure}
	c := &client{}
	for _, address := range servers {
		conns, err := place.Connect(address, 1)
		if err != nil {
			c.close()
			return nil, err
		}
		conns[0].Connect()
		c.conns = append(c.conns, conns...)
	}
	return c, nil
}

// calls has the beginning and the end of each call.
type calls [][2]time.Time

// since summarizes the durations of the calls, without their parts before a time.
func (c calls) since(from time.Time) measure.Sample {
	var took []time.Duration
	for _, call := range c {
		if call[1].After(from) {
			took = append(took, min(call[1].Sub(call[0]), call[1].Sub(from)))
		}
	}
	return measure.Summary(took, 0)
}

// repeat runs a step until done is closed, and records each.
func repeat(done <-chan struct{}, made *calls, step func(n int) error) error {
	for {
		began := time.Now()
		if err := step(len(*made)); err != nil {
			return err
		}
		*made = append(*made, [2]time.Time{began, time.Now()})
		select {
		case <-done:
			return nil
		case <-time.After(probeInterval):
		}
	}
}

func checkedID(n int) string { return fmt.Sprint("checked-", n) }

// addChecks registers the instances with TTL checks, and waits until they pass.
func (c *client) addChecks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var err error
	for n := 0; n < checkedInstances && err == nil; n++ {
		err = c.register(ctx, &pb.Instance{Service: probeService, Id: checkedID(n), Address: "127.0.0.1", Port: uint32(100 + n), Checks: []*pb.Check{
			{Id: "alive", Type: pb.CheckType_CHECK_TYPE_TTL, Ttl: durationpb.New(HealthTTL)},
		}})
	}
	for err == nil {
		if err = c.heartbeat(ctx); err == nil && c.passing(ctx) {
			return nil
		}
		err = errors.Join(err, wait.Sleep(ctx, probeInterval))
	}
	return fmt.Errorf("waiting for the TTL checks to pass: %w", err)
}

func (c *client) heartbeat(ctx context.Context) error {
	request := &pb.HeartbeatRequest{}
	for n := range checkedInstances {
		request.Targets = append(request.Targets, &pb.HeartbeatTarget{Service: probeService, Instance: checkedID(n), Check: "alive"})
	}
	return c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewRegistryServiceClient(conn).Heartbeat(ctx, request)
		return err
	})
}

// passing reports whether all instances with a TTL check are listed as passing.
func (c *client) passing(ctx context.Context) bool {
	var answer *pb.ListInstancesResponse
	err := c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		answer, err = pb.NewRegistryServiceClient(conn).ListInstances(ctx, &pb.ListInstancesRequest{Service: probeService, Health: pb.Health_HEALTH_PASSING})
		return err
	})
	return err == nil && len(slices.DeleteFunc(answer.GetInstances(), func(i *pb.Instance) bool { return i.GetId() == "written" })) == checkedInstances
}
