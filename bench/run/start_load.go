package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/internal/httpconn"
	"supercluster/bench/internal/profile"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// The load under which memory is measured. Rates are per second.
const (
	busyLookups       = 2000
	busyQueries       = 2000
	busyRegistrations = 500
	// busyConnections is the number of connections that share each rate.
	busyConnections = 16
	// Each subscriber and each xDS stream has its own connection, and follows busyServices services.
	busySubscribers = 100
	busyStreams     = 100
	busyServices    = 20
	// memoryTarget is 200 MB, in MiB.
	memoryTarget = 200e6 / (1 << 20)
)

const busyRow = "resident memory under load, peak"

// busyServer is one durable server under a mixed load at fixed rates.
type busyServer struct {
	*catalogServer
	services int
	// updates and pushes count the changes that subscribers and xDS streams received.
	updates, pushes atomic.Int64
}

// busyMemory measures the resident memory of a server under load. The full run makes enough writes to fill
// the store's memory tables several times.
func busyMemory(ctx context.Context, opt options, services int) ([]measure.Row, error) {
	length := time.Minute
	if opt.quick {
		length = 2 * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	defer group.Close()
	server, err := startOurCatalog(ctx, group, opt, 1)
	if err != nil {
		return nil, err
	}
	s := &busyServer{catalogServer: server, services: services}
	if err := s.fill(services); err != nil {
		return nil, err
	}
	began := time.Now()
	if err := s.run(ctx, length); err != nil {
		return nil, err
	}
	took := time.Since(began)
	if opt.profile != "" {
		err = profile.Save(s.admin, profile.Heap, filepath.Join(opt.profile, "start.heap"))
	}
	const mib = 1 << 20
	return []measure.Row{
		{Name: busyRow, Unit: "MiB", Ours: float64(s.peak) / mib, Bound: memoryTarget},
		{Name: "of which anonymous", Unit: "MiB", Ours: float64(s.anonymous) / mib},
		{Name: "of which mapped from files", Unit: "MiB", Ours: float64(s.peak-s.anonymous) / mib},
		{Name: fmt.Sprintf("duration of a load that is paced for %v", length), Unit: "s", Ours: took.Seconds()},
		{Name: "changes that subscribers received", Unit: "changes", Count: true, Ours: float64(s.updates.Load())},
		{Name: "changes that xDS streams received", Unit: "changes", Count: true, Ours: float64(s.pushes.Load())},
	}, err
}

// run applies the load and samples the memory. If the machine cannot keep up, it takes longer than length.
func (s *busyServer) run(ctx context.Context, length time.Duration) error {
	finished := errors.New("the load is finished")
	all, ctx := errgroup.WithContext(ctx)
	for range busySubscribers {
		all.Go(func() error { return s.subscribe(ctx) })
	}
	for id := range busyStreams {
		all.Go(func() error { return s.followEndpoints(ctx, id) })
	}
	all.Go(func() error { return s.sample(ctx) })
	all.Go(func() error {
		requests, ctx := errgroup.WithContext(ctx)
		for range busyConnections {
			requests.Go(func() error { return s.pace(ctx, nativeLookup, busyLookups, length) })
			requests.Go(func() error { return s.pace(ctx, resolve("sc.internal."), busyQueries, length) })
			requests.Go(func() error { return s.pace(ctx, movingRegistration, busyRegistrations, length) })
		}
		if err := requests.Wait(); err != nil {
			return err
		}
		return finished
	})
	if err := all.Wait(); !errors.Is(err, finished) {
		return err
	}
	return nil
}

// movingRegistration changes the port of an instance, so that subscribers and proxies are told.
var movingRegistration = overHTTP(func(c *httpconn.Conn, service int) error {
	return registerAtPort(c, service, rand.IntN(instancesPerService), 20_000+rand.IntN(10_000))
})

// pace makes one connection's share of the requests of a job.
func (s *busyServer) pace(ctx context.Context, job catalogJob, rate int, length time.Duration) error {
	request, done, err := job(s.catalogServer)
	if err != nil {
		return err
	}
	defer done()
	began, interval := time.Now(), time.Second*busyConnections/time.Duration(rate)
	for due := rand.N(interval); due < length && err == nil; due += interval {
		time.Sleep(due - time.Since(began))
		err = errors.Join(request(rand.IntN(s.services)), ctx.Err())
	}
	return err
}

// sample records the highest resident memory, and its anonymous part at that moment, until ctx ends.
func (s *busyServer) sample(ctx context.Context) error {
	for {
		if resident, files := s.process.Memory(); resident > s.peak {
			s.peak, s.anonymous = resident, resident-files
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (s *busyServer) someServices() (names []string) {
	for _, service := range rand.Perm(s.services)[:min(s.services, busyServices)] {
		names = append(names, serviceName(service))
	}
	return names
}

// subscribe follows some services, as a client library does, until ctx ends.
func (s *busyServer) subscribe(ctx context.Context) error {
	conns, err := procs.Dial(s.grpc, 1)
	if err != nil {
		return err
	}
	defer conns[0].Close()
	request := &pb.SubscribeRequest{}
	for _, name := range s.someServices() {
		request.Targets = append(request.Targets, &pb.SubscribeTarget{Kind: "service", Names: []string{name}})
	}
	stream, err := pb.NewSubscriptionServiceClient(conns[0]).Subscribe(ctx, request)
	for err == nil {
		var response *pb.SubscribeResponse
		response, err = stream.Recv()
		for _, update := range response.GetUpdates() {
			if update.Error != nil {
				return fmt.Errorf("a subscription failed: %s", update.Error.Message)
			}
			s.updates.Add(1)
		}
	}
	return err
}

// followEndpoints follows the endpoints of some services over delta xDS until ctx ends. Unlike xdsClient, it
// does not know what to expect.
func (s *busyServer) followEndpoints(ctx context.Context, id int) error {
	conns, err := procs.Dial(s.grpc, 1)
	if err != nil {
		return err
	}
	defer conns[0].Close()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conns[0]).DeltaAggregatedResources(ctx)
	request := &discoveryv3.DeltaDiscoveryRequest{Node: benchNode(id), TypeUrl: endpointType, ResourceNamesSubscribe: s.someServices()}
	for err == nil {
		sendErr := stream.Send(request) // if the stream has ended, Recv has the reason
		response, recvErr := stream.Recv()
		err = errors.Join(recvErr, sendErr)
		s.pushes.Add(int64(len(response.GetResources())))
		request = &discoveryv3.DeltaDiscoveryRequest{TypeUrl: endpointType, ResponseNonce: response.GetNonce()}
	}
	return err
}
