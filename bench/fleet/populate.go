package fleet

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
)

// hasToken reports whether the sidecar of a service authenticates with a token. The others have a client certificate.
func hasToken(service int) bool { return service%2 == 1 }

func certificateName(service string) string { return service + ".fleet.example" }

func document(r *pb.Resource) *pb.Document {
	return &pb.Document{Value: &pb.Document_Resource{Resource: r}}
}

// bind lets the token or the certificate of a service run as that service.
func (r *region) bind(ctx context.Context, service string, token bool) error {
	subject := &pb.Subject{Type: &pb.Subject_Certificate{Certificate: certificateName(service)}}
	if token {
		subject.Type = &pb.Subject_Token{Token: service}
	}
	req := &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
		Name: service, Namespaces: []string{"default"}, Services: []string{service}, Subjects: []*pb.Subject{subject},
	}}}}
	return r.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewResourceServiceClient(conn).PutResource(ctx, req)
		return err
	})
}

func allow(name, source, destination string) *pb.Document {
	return document(&pb.Resource{Value: &pb.Resource_Intention{Intention: &pb.Intention{
		Name: name, Source: source, Destination: destination, Action: pb.IntentionAction_INTENTION_ACTION_ALLOW,
	}}})
}

// populate writes the mesh: it is strict and denies by default, and each service has a credential, its instances, and
// an intention for each of its users.
func (f *fleet) populate(ctx context.Context) error {
	var instances, intentions []*pb.Document
	for s, name := range f.mesh.names {
		for n := range InstancesPerService {
			instances = append(instances, &pb.Document{Value: &pb.Document_Instance{Instance: f.mesh.instance(s, n, firstWeight)}})
		}
		if s == shared {
			intentions = append(intentions, allow(name, "*", name))
			continue
		}
		for _, user := range f.mesh.users[s] {
			intentions = append(intentions, allow(f.mesh.names[user]+"-to-"+name, f.mesh.names[user], name))
		}
	}
	strict := document(&pb.Resource{Value: &pb.Resource_Mesh{Mesh: &pb.MeshPolicy{
		Name: "strict", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE},
		Mtls: pb.MutualTLS_MUTUAL_TLS_STRICT, DefaultAction: pb.IntentionAction_INTENTION_ACTION_DENY,
	}}})
	if err := f.createCredentials(ctx); err != nil {
		return err
	}
	for _, part := range []struct {
		what      string
		documents []*pb.Document
	}{{"policy", []*pb.Document{strict}}, {"instances", instances}, {"intentions", intentions}} {
		f.say("writing %d %s", len(part.documents), part.what)
		if err := f.region.apply(ctx, part.documents...); err != nil {
			return fmt.Errorf("writing the %s: %w", part.what, err)
		}
	}
	return nil
}

func (r *region) apply(ctx context.Context, documents ...*pb.Document) error {
	const perTransaction = 250
	for part := range slices.Chunk(documents, perTransaction) {
		err := r.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewResourceServiceClient(conn).ApplyResources(ctx, &pb.ApplyResourcesRequest{Documents: part})
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// createCredentials creates a binding for each service, and a token for those that have one.
func (f *fleet) createCredentials(ctx context.Context) error {
	f.tokens = make([]string, len(f.mesh.names))
	f.say("creating %d credentials", len(f.tokens))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(32)
	for s, name := range f.mesh.names {
		group.Go(func() error {
			if err := f.region.bind(ctx, name, hasToken(s)); err != nil || !hasToken(s) {
				return err
			}
			req := &pb.CreateTokenRequest{Name: name, Options: &pb.WriteOptions{RequestId: rand.Text()}}
			return f.region.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
				created, err := pb.NewRBACServiceClient(conn).CreateToken(ctx, req)
				f.tokens[s] = created.GetSecret()
				return err
			})
		})
	}
	return group.Wait()
}
