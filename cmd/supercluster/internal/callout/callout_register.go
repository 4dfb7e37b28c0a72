package callout

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/registry"
)

const (
	// registerTime bounds one call to the servers, and recheckEvery is the longest pause between two.
	registerTime, recheckEvery = 10 * time.Second, 5 * time.Second
	// defineTime bounds an attempt to define the service, and defineEvery is the pause between two.
	defineTime, defineEvery = 3 * time.Second, 30 * time.Second
)

// instance returns the instance that the server registers.
func (b *calloutServer) instance(c *cli.Client, l net.Listener) (*pb.Instance, error) {
	at := l.Addr().(*net.TCPAddr)
	address := cmp.Or(b.advertise, at.IP.String())
	check := &pb.Check{Id: "grpc", Type: pb.CheckType_CHECK_TYPE_GRPC}
	if !b.tls.Empty() {
		check = &pb.Check{Id: "tls", Type: pb.CheckType_CHECK_TYPE_TLS}
	}
	in := &pb.Instance{
		Tenant: c.Tenant, Namespace: cmp.Or(b.namespace, c.Namespace), Service: b.service,
		Id:      fmt.Sprintf("%s-%d", strings.TrimLeft(strings.NewReplacer(":", "-", ".", "-").Replace(address), "-"), at.Port),
		Address: address, Port: uint32(at.Port), Checks: []*pb.Check{check}, Metadata: map[string]string{registry.CalloutMetadata: b.name},
	}
	if b.unregistered {
		return in, nil
	}
	return in, registry.CheckWrite(in) // or it would try to register forever
}

// selfRegistration keeps an instance in the registry of its own region, which needs no other region.
type selfRegistration struct {
	name string // begins log lines
	c    *cli.Client
	in   *pb.Instance
	log  *slog.Logger
	// region is where it was registered; empty: it was not, or its certificate may not list instances.
	region string
}

// keep registers the instance, again whenever it is missing, and deregisters it when ctx ends.
func (r *selfRegistration) keep(ctx context.Context) {
	var registered, defined bool
	var defineAt time.Time
	backoff := retry.Backoff{First: time.Second, Max: recheckEvery}
	for ctx.Err() == nil {
		if !registered || r.missing(ctx) {
			registered = r.register(ctx)
		}
		if registered && !defined && time.Now().After(defineAt) {
			defined, defineAt = r.define(ctx), time.Now().Add(defineEvery)
		}
		retry.Sleep(ctx, backoff.Next())
	}
	limit := 5 * time.Second
	if !registered { // the last attempt may have succeeded, but the servers are probably down
		limit = time.Second
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	_, err := r.c.Registry.DeregisterInstance(ending, &pb.DeregisterInstanceRequest{
		Tenant: r.in.GetTenant(), Namespace: r.in.GetNamespace(), Service: r.in.GetService(), Id: r.in.GetId(),
	})
	if err == nil {
		retry.Sleep(ending, leaveTime)
	} else if registered && !fault.Is(err, fault.NotFound) {
		r.log.Warn(r.name+": cannot deregister the instance; its health check will detect that it stopped", "error", err)
	}
}

func (r *selfRegistration) register(ctx context.Context) bool {
	call, cancel := context.WithTimeout(ctx, registerTime)
	defer cancel()
	done, err := r.c.Registry.RegisterInstance(call, &pb.RegisterInstanceRequest{Instance: r.in})
	if e, ok := fault.As(err); ok && e.Kind == fault.Denied && e.Field == "instance.address" && len(r.in.GetChecks()) > 0 {
		// The servers do not probe a loopback address for a tenant-bound credential.
		r.log.Warn(r.name+": registering without a health check; after a crash, the instance remains until it is deregistered", "reason", e.Message)
		r.in.Checks = nil
		return r.register(ctx)
	}
	if err == nil {
		r.region = done.GetInstance().GetRegion()
		r.log.Info(r.name+": registered", "service", r.in.GetService(), "instance", r.in.GetId())
	} else if ctx.Err() == nil {
		r.log.Warn(r.name+": the instance is not registered yet, so proxies cannot find it", "error", err)
	}
	return err == nil
}

// missing reports whether a server says that the instance is gone, as after a restore.
func (r *selfRegistration) missing(ctx context.Context) bool {
	if r.region == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, registerTime)
	defer cancel()
	all, _, err := cli.ListAll(ctx, r.c.Registry.ListInstances, &pb.ListInstancesRequest{
		Tenant: r.in.GetTenant(), Namespace: r.in.GetNamespace(), Service: r.in.GetService(), Region: r.region,
	}, (*pb.ListInstancesResponse).GetInstances)
	if fault.Is(err, fault.Denied) {
		r.region = ""
	}
	return fault.Is(err, fault.NotFound) || err == nil && !slices.ContainsFunc(all, func(in *pb.Instance) bool { return in.GetId() == r.in.GetId() })
}

// define creates the definition of the service unless there is one, and reports whether that is
// settled. Definitions are written in their home region, which may be unreachable.
func (r *selfRegistration) define(ctx context.Context) bool {
	call, cancel := context.WithTimeout(ctx, defineTime)
	defer cancel()
	s := &pb.Service{Tenant: r.in.GetTenant(), Namespace: r.in.GetNamespace(), Name: r.in.GetService(), Protocol: pb.Protocol_PROTOCOL_GRPC}
	got, err := r.c.Resources.GetResource(call, &pb.GetResourceRequest{Kind: "service", Tenant: s.GetTenant(), Namespace: s.GetNamespace(), Name: s.GetName()})
	if known := got.GetResource().GetService(); err == nil && known.GetMeta() != nil {
		if p := known.GetProtocol(); p == pb.Protocol_PROTOCOL_HTTP || p == pb.Protocol_PROTOCOL_TCP {
			r.log.Warn(r.name+": proxies cannot use the instance until its service is defined with protocol grpc", "service", s.GetName())
		}
		return true
	}
	_, err = r.c.Resources.PutResource(call, &pb.PutResourceRequest{CreateOnly: true, Resource: &pb.Resource{Value: &pb.Resource_Service{Service: s}}})
	switch {
	case fault.Is(err, fault.Denied):
		r.log.Info(r.name+": the credential is not allowed to define services; an operator must define this service with protocol grpc", "service", s.GetName())
	case err != nil && !fault.Is(err, fault.Exists):
		if ctx.Err() == nil {
			r.log.Info(r.name+": cannot define the service yet; proxies use the instance in the meantime", "error", err)
		}
		return false
	}
	return true
}
