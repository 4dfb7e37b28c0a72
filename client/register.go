package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

const defaultTTL, maxDrain = 15 * time.Second, time.Hour

var notInID = regexp.MustCompile(`[^0-9A-Za-z.]`)

// A RegisterOption changes a registration.
type RegisterOption func(*Registration)

// TTL sets the time without a heartbeat after which the instance is critical. The default is 15 s.
func TTL(d time.Duration) RegisterOption { return func(r *Registration) { r.ttl = &d } }

// Drain makes Close mark the instance as draining. It then receives no new requests, and the region
// removes it after d. Close does not wait for that. Another registration with the same ID ends the
// drain with its next heartbeat.
func Drain(d time.Duration) RegisterOption { return func(r *Registration) { r.drain = d } }

// A Registration keeps an instance registered. It is safe for concurrent use.
type Registration struct {
	client   *Client
	instance *pb.Instance
	ttl      *time.Duration
	drain    time.Duration
	// stop ends the heartbeats, and stopped is closed after the last one.
	stop    context.CancelFunc
	stopped chan struct{}

	mu           sync.Mutex
	deregistered bool
}

// Register registers an instance and sends its heartbeats until the registration or the client is
// closed. It adds a TTL check, unless the instance has one. If the region loses the instance, the
// client registers it again. ctx only limits the first registration.
//
// An instance without an ID gets ADDRESS-PORT-RANDOM, and DeregisterAfter then defaults to one minute.
// Registrations with the same ID share one instance, which each of them removes when it is closed.
func (c *Client) Register(ctx context.Context, instance *pb.Instance, opts ...RegisterOption) (*Registration, error) {
	if instance == nil {
		return nil, fault.Field("instance", "is required")
	}
	if c.hub.ctx.Err() != nil {
		return nil, errClosed
	}
	r := &Registration{client: c, instance: proto.CloneOf(instance), stopped: make(chan struct{})}
	for _, opt := range opts {
		opt(r)
	}
	ttl, err := r.prepare()
	if err != nil {
		return nil, err
	}
	if r.instance.Id, err = r.register(ctx); err != nil {
		return nil, err
	}
	background, stop := context.WithCancel(c.hub.ctx)
	r.stop = stop
	c.registrations.Store(r, nil)
	if !c.hub.spawn(func() { r.run(background, ttl/3) }) {
		close(r.stopped)
		return nil, errors.Join(errClosed, r.Close(ctx))
	}
	return r, nil
}

// prepare completes the instance and returns the shortest TTL of its checks.
func (r *Registration) prepare() (ttl time.Duration, err error) {
	in, config := r.instance, &r.client.config
	in.Tenant, in.Namespace = cmp.Or(in.GetTenant(), config.Tenant), cmp.Or(in.GetNamespace(), config.Namespace)
	if in.GetId() == "" { // during a restart, two processes have one address, and each must remove only its own instance
		host := strings.TrimLeft(notInID.ReplaceAllString(in.GetAddress(), "-"), "-")
		in.Id = fmt.Sprintf("%s-%d-%08x", host, in.GetPort(), rand.Uint32())
		in.DeregisterAfter = cmp.Or(in.GetDeregisterAfter(), durationpb.New(time.Minute))
	}
	for _, check := range in.GetChecks() {
		if d := cmp.Or(check.GetTtl().AsDuration(), defaultTTL); check.GetType() == pb.CheckType_CHECK_TYPE_TTL {
			ttl = min(d, cmp.Or(ttl, d))
		}
	}
	switch {
	case r.drain < 0 || r.drain > maxDrain:
		return 0, fault.Field("Drain", "must be between 0s and 1h")
	case r.ttl != nil && *r.ttl < time.Second:
		return 0, fault.Field("TTL", "must be at least 1s")
	case r.ttl != nil && ttl != 0:
		return 0, fault.Field("TTL", "cannot be combined with a TTL check in the instance")
	case ttl != 0:
		return ttl, nil
	}
	if ttl = defaultTTL; r.ttl != nil {
		ttl = *r.ttl
	}
	in.Checks = append(in.Checks, &pb.Check{Type: pb.CheckType_CHECK_TYPE_TTL, Ttl: durationpb.New(ttl)})
	return ttl, nil
}

// ID returns the ID of the instance, which is generated if the instance had none.
func (r *Registration) ID() string { return r.instance.GetId() }

func (r *Registration) register(ctx context.Context) (id string, err error) {
	err = r.client.write(ctx, "", func(ctx context.Context, options *pb.WriteOptions) error {
		response, err := pb.NewRegistryServiceClient(r.client).RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: r.instance, Options: options})
		id = cmp.Or(response.GetInstance().GetId(), r.instance.GetId())
		return err
	})
	return id, err
}

func (r *Registration) run(ctx context.Context, interval time.Duration) {
	defer close(r.stopped)
	var last error
	for ctx.Err() == nil {
		start, pause := time.Now(), interval
		err := r.renew(ctx, interval)
		if err != nil && ctx.Err() == nil {
			if last == nil || fault.KindOf(err) != fault.KindOf(last) {
				r.client.hub.report(fault.Wrap(fault.KindOf(err), err, "cannot renew instance %q of service %q", r.ID(), r.instance.GetService()))
			}
			pause = min(interval, maxBackoff)
		}
		last = err
		sleep(ctx, pause-time.Since(start), nil)
	}
}

// renew sends a heartbeat, and registers the instance again if the region does not know it.
func (r *Registration) renew(ctx context.Context, timeout time.Duration) error {
	known, err := r.heartbeat(ctx, timeout)
	if err != nil || known || ctx.Err() != nil {
		return err
	}
	// A canceled write could be applied after the deregistration.
	if _, err := r.register(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	_, err = r.heartbeat(ctx, timeout)
	return err
}

func (r *Registration) heartbeat(ctx context.Context, timeout time.Duration) (known bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	in := r.instance
	err = r.client.call(ctx, func(ctx context.Context) error {
		response, err := pb.NewRegistryServiceClient(r.client).Heartbeat(ctx, &pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{
			{Tenant: in.GetTenant(), Namespace: in.GetNamespace(), Service: in.GetService(), Instance: in.GetId()},
		}})
		known = len(response.GetUnknown()) == 0
		return err
	})
	return known, err
}

// Close stops the heartbeats and deregisters the instance. If that fails, Close can be called again,
// and the instance becomes critical after its TTL.
func (r *Registration) Close(ctx context.Context) error {
	r.stop()
	select {
	case <-r.stopped:
	case <-ctx.Done():
		return fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "cannot deregister instance %q", r.ID())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.deregistered {
		return nil
	}
	in := r.instance
	err := r.client.write(ctx, "", func(ctx context.Context, options *pb.WriteOptions) error {
		_, err := pb.NewRegistryServiceClient(r.client).DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{
			Tenant: in.GetTenant(), Namespace: in.GetNamespace(), Service: in.GetService(), Id: in.GetId(),
			Drain: durationpb.New(r.drain), Handover: r.drain > 0, Options: options,
		})
		return err
	})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	r.deregistered = true
	r.client.registrations.Delete(r)
	return nil
}

// closeRegistrations deregisters all instances within one Config.Timeout.
func (c *Client) closeRegistrations() error {
	ctx, cancel := context.WithTimeout(context.Background(), c.config.Timeout)
	defer cancel()
	var mu sync.Mutex
	var errs []error
	var closing sync.WaitGroup
	for r := range c.registrations.Range {
		closing.Go(func() {
			err := r.(*Registration).Close(ctx)
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		})
	}
	closing.Wait()
	return errors.Join(errs...)
}
