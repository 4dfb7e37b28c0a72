package node

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// tokenWithRole creates a token with a role in the tenant `default` of an open region, and returns a
// context that sends it.
func tokenWithRole(ctx context.Context, t *testing.T, address, role string) context.Context {
	t.Helper()
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	created, err := pb.NewRBACServiceClient(conn).CreateToken(ctx, &pb.CreateTokenRequest{Name: role})
	if err != nil {
		t.Fatal(err)
	}
	binding := &pb.Binding{Name: role, Roles: []string{role}, Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: role}}}}
	if _, err := pb.NewResourceServiceClient(conn).PutResource(ctx, &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Binding{Binding: binding}}}); err != nil {
		t.Fatal(err)
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+created.GetSecret())
}

// The regions of `dev` require no bindings for each other, and a token is enforced in its own region.
func TestRegions_TokensInDev(t *testing.T) {
	d, c := startRegions(t, 2, nil)
	dc1, dc2 := c[0], c[1]
	ctx := within(t, time.Minute)
	dc2.putUntil(ctx, t, "up", "1", "up")
	editor, proxy := tokenWithRole(ctx, t, d.All[1].Config.Listen.GRPC, "editor"), tokenWithRole(ctx, t, d.All[1].Config.Listen.GRPC, "proxy")

	written, err := dc2.put(editor, "a", "1", "")
	if err != nil || !written.GetForwarded() {
		t.Fatal(written, err)
	}
	home := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
	if got, err := dc2.get(editor, "a", home); err != nil || got.GetConfig().GetAuthor() != "default/token:editor@dc2" {
		t.Error(got, err)
	}
	_, err = dc2.put(proxy, "a", "2", "")
	requireKind(t, err, fault.Denied, `"default/token:proxy"`)
	_, err = dc1.get(editor, "a", nil)
	requireKind(t, err, fault.Unauthenticated, "issued by another region")

	// A proxy's token can look up the instances of another region at their source.
	web := &pb.Instance{Service: "web", Id: "a", Address: "10.1.0.1", Port: 80}
	if _, err := dc1.registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: web}); err != nil {
		t.Fatal(err)
	}
	found, err := dc2.registry.Lookup(proxy, &pb.LookupRequest{Service: "web", Region: "dc1", Read: home})
	if err != nil || len(found.GetEndpoints()) != 1 || found.GetHeader().GetRegion() != "dc1" {
		t.Error(found, status.FromGRPC(err))
	}

	// A region that is cut off keeps accepting its tokens.
	if _, err := dc2.get(editor, "a", &pb.ReadOptions{Session: written.GetSessionToken()}); err != nil {
		t.Fatal(err)
	}
	if err := d.SetCut("dc1", "dc2", true); err != nil {
		t.Fatal(err)
	}
	if _, err := dc2.get(editor, "a", nil); err != nil {
		t.Error(err)
	}
}
