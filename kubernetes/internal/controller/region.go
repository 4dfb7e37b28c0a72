package controller

import (
	"cmp"
	"context"
	"path"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/secrets/tlsfiles"
)

const callTimeout = 10 * time.Second

// region is the connection to the servers.
type region struct {
	settings  *settings
	current   atomic.Pointer[connection]
	resources pb.ResourceServiceClient
	registry  pb.RegistryServiceClient
	logins    pb.LoginServiceClient
	rbac      pb.RBACServiceClient
	// names is the last result of reads.
	names atomic.Pointer[boundNames]
	reads singleflight.Group
}

type connection struct {
	grpc.ClientConnInterface
	close func() error
	// ca is the PEM text that the connection trusts.
	ca string
}

func newRegion(s *settings) *region {
	r := &region{settings: s}
	r.resources, r.registry = pb.NewResourceServiceClient(r), pb.NewRegistryServiceClient(r)
	r.logins, r.rbac = pb.NewLoginServiceClient(r), pb.NewRBACServiceClient(r)
	return r
}

// connect creates the client, or replaces it if the CA file has changed.
func (r *region) connect() error {
	s, old := r.settings, r.current.Load()
	ca, err := inputfile.ReadText(s.files.CA)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot read the CA of the servers")
	}
	if old != nil && old.ca == string(ca) {
		return nil
	}
	config := client.Config{Servers: s.Servers, UserAgent: "supercluster-controller"}
	if config.TLS, err = tlsfiles.ClientConfig(s.files, time.Now()); err != nil {
		return err
	}
	if s.tokenFile != "" {
		config.Token = client.TokenFile(s.tokenFile)
	}
	c, err := client.New(config)
	if err != nil {
		return err
	}
	if r.current.Store(&connection{c, c.Close, string(ca)}); old != nil {
		return old.close()
	}
	return nil
}

func (r *region) close() { _ = r.current.Load().close() } // the process is about to exit

// Invoke limits the duration of a call, and counts writes.
func (r *region) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := r.current.Load().Invoke(ctx, method, request, reply, opts...)
	if isWrite(request) {
		result := "ok"
		if err != nil {
			result = fault.KindOf(err).String()
		}
		writes.WithLabelValues(path.Base(method), result).Inc()
	}
	return err
}

// NewStream completes grpc.ClientConnInterface.
func (r *region) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return r.current.Load().NewStream(ctx, desc, method, opts...)
}

func isWrite(request any) bool {
	switch request.(type) {
	case interface{ GetOptions() *pb.WriteOptions }, *pb.HeartbeatRequest:
		return true
	default:
		return false
	}
}

func latest() *pb.ReadOptions {
	return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
}

// ignore returns nil for an error of a kind.
func ignore(kind fault.Kind, err error) error {
	if fault.Is(err, kind) {
		return nil
	}
	return err
}

// pages returns all items of a list, or none.
func pages[T any](page func(token string) ([]T, string, error)) ([]T, error) {
	var all []T
	for token := ""; ; {
		items, next, err := page(token)
		if err != nil {
			return nil, ignore(fault.NotFound, err)
		}
		if all, token = append(all, items...), next; token == "" {
			return all, nil
		}
	}
}

func (r *region) list(ctx context.Context, kind, namespace, prefix string) ([]*pb.Resource, error) {
	return pages(func(token string) ([]*pb.Resource, string, error) {
		page, err := r.resources.ListResources(ctx, &pb.ListResourcesRequest{
			Kind: kind, Tenant: r.settings.Tenant, Namespace: namespace, Prefix: prefix, PageToken: token, Read: latest(),
		})
		return page.GetResources(), page.GetNextPageToken(), err
	})
}

// put replaces a resource that is at a revision, or creates it if the revision is 0.
func (r *region) put(ctx context.Context, resource *pb.Resource, revision uint64) (*pb.Resource, error) {
	response, err := r.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: resource, ExpectRevision: revision, CreateOnly: revision == 0})
	return response.GetResource(), err
}

func (r *region) delete(ctx context.Context, kind, namespace, name string, revision uint64) error {
	_, err := r.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{
		Kind: kind, Tenant: r.settings.Tenant, Namespace: namespace, Name: name, ExpectRevision: revision,
	})
	return ignore(fault.NotFound, err)
}

// ensure creates a resource unless it exists.
func (r *region) ensure(ctx context.Context, get *pb.GetResourceRequest, resource *pb.Resource) error {
	_, err := r.resources.GetResource(ctx, get)
	if fault.Is(err, fault.NotFound) {
		_, err = r.put(ctx, resource, 0)
	}
	return ignore(fault.Exists, err)
}

type versioned interface {
	GetMeta() *pb.Meta
	GetSource() *pb.Source
}

// revisionOf returns the revision of a record in its home region, or 0 for nil.
func revisionOf(v versioned) uint64 {
	return cmp.Or(v.GetSource().GetRevision(), v.GetMeta().GetModifyRevision())
}
