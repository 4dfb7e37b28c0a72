package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
)

// regionClient is what a client of one region has.
type regionClient struct {
	config   pb.ConfigServiceClient
	registry pb.RegistryServiceClient
}

// startRegions runs `dev --regions` in this process, with flags as dev takes them.
func startRegions(t *testing.T, n int, flags map[string][]string) (*testdev.Regions, []regionClient) {
	t.Helper()
	d := testdev.StartFederation(t, n, flags)
	var all []regionClient
	for _, r := range d.All {
		conn := testgrpc.Dial(t, r.Config.Listen.GRPC)
		all = append(all, regionClient{pb.NewConfigServiceClient(conn), pb.NewRegistryServiceClient(conn)})
	}
	return d, all
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func (c regionClient) put(ctx context.Context, name, value, id string) (*pb.WriteHeader, error) {
	r, err := c.config.PutConfig(ctx, &pb.PutConfigRequest{
		Config: &pb.Config{Name: name, Value: []byte(value)}, Options: &pb.WriteOptions{RequestId: id, SeenRevision: 1 << 40},
	})
	return r.GetHeader(), status.FromGRPC(err)
}

// putUntil is put again and again while the link to the home is not up.
func (c regionClient) putUntil(ctx context.Context, t *testing.T, name, value, id string) (h *pb.WriteHeader) {
	t.Helper()
	if err := wait.Poll(ctx, wait.NoTimeout, 20*time.Millisecond, func() (err error) {
		if h, err = c.put(within(t, 2*time.Second), name, value, id); err != nil && !fault.KindOf(err).Retryable() && !fault.Is(err, fault.Deadline) {
			return wait.Stop(err)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return h
}

func (c regionClient) get(ctx context.Context, name string, o *pb.ReadOptions) (*pb.GetConfigResponse, error) {
	r, err := c.config.GetConfig(ctx, &pb.GetConfigRequest{Name: name, Read: o})
	return r, status.FromGRPC(err)
}

func requireKind(t *testing.T, err error, kind fault.Kind, texts ...string) {
	t.Helper()
	if !fault.Is(err, kind) {
		t.Fatalf("error %v, want %s", err, kind)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("error %q lacks %q", err, text)
		}
	}
}

// TestRegions_Forward takes writes from dc2 and dc3 to their home dc1 and back, also while dc1 is away.
func TestRegions_Forward(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	d, c := startRegions(t, 3, nil)
	dc1, dc2, dc3 := c[0], c[1], c[2]
	ctx := within(t, time.Minute)

	dc2.putUntil(ctx, t, "up", "1", "up-2")
	dc3.putUntil(ctx, t, "up", "1", "up-3")

	// Read your writes, in any region, with the token.
	for i := range 20 {
		name, value := fmt.Sprintf("app/%d", i), fmt.Sprint(i)
		h, err := dc2.put(ctx, name, value, "")
		if err != nil || h.GetRegion() != "dc1" || !h.GetForwarded() {
			t.Fatal(h, err)
		}
		for _, r := range c {
			got, err := r.get(ctx, name, &pb.ReadOptions{Session: h.GetSessionToken()})
			if err != nil || string(got.GetConfig().GetValue()) != value {
				t.Fatal(got, err)
			}
			if s := got.GetConfig().GetSource(); s.GetRegion() != "dc1" || s.GetRevision() != h.GetRevision() || s.GetAge().AsDuration() > time.Minute {
				t.Errorf("source %v of revision %d", s, h.GetRevision())
			}
		}
	}
	// A token whose revision changed nothing of what is read: an idle channel covers it too.
	svc, err := dc3.registry.PutService(ctx, &pb.PutServiceRequest{Service: &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := dc2.get(ctx, "app/1", &pb.ReadOptions{Session: svc.GetHeader().GetSessionToken()}); err != nil {
		t.Error(err)
	}

	// The same request id runs once, whichever region it is sent to.
	first, err := dc2.put(ctx, "once", "1", "id-1")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []regionClient{dc2, dc3, dc1} {
		again, err := r.put(ctx, "once", "1", "id-1")
		if err != nil || !again.GetDuplicate() || again.GetRevision() != first.GetRevision() {
			t.Errorf("%v, %v; first was %v", again, err, first)
		}
	}
	home := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
	if got, err := dc3.get(ctx, "once", home); err != nil || got.GetConfig().GetMeta().GetVersion() != 1 || got.GetHeader().GetRegion() != "dc1" {
		t.Errorf("%v, %v", got, err)
	}
	if author, err := dc1.get(ctx, "once", nil); err != nil || author.GetConfig().GetAuthor() != "dev@dc2" {
		t.Errorf("%v, %v", author, err)
	}

	// dc3 takes dc2 for the home of odd/: dc2 says that it is not, and asks nobody.
	// The record keeps the other regions from copying that placement.
	if _, err := dc3.put(ctx, "odd/kept", "1", ""); err != nil {
		t.Fatal(err)
	}
	p := d.All[2].Running()
	tenant, namespace, err := p.DefaultIDs(ctx)
	if err != nil {
		t.Fatal(err)
	}
	id := d.All[1].Running().Identity.RegionID
	if err := p.Place(ctx, "odd/", id); err != nil {
		t.Fatal(err)
	}
	wait.For(t, time.Minute, "the new home", func() bool { return p.Federation.Homes().Home(tenant, namespace, "odd/a").Region == id })
	_, err = dc3.put(ctx, "odd/a", "1", "")
	requireKind(t, err, fault.NotHome, "dc1")

	// Without a link to the home, dc2 relays the write. The home still knows its origin.
	if err := d.SetCut("dc1", "dc3", true); err != nil {
		t.Fatal(err)
	}
	ctx = within(t, time.Minute)
	wait.For(t, time.Minute, "a relayed write", func() bool {
		_, err := dc3.put(within(t, 2*time.Second), "relayed", "1", "id-2")
		return err == nil
	})
	if got, err := dc3.get(ctx, "relayed", home); err != nil || got.GetConfig().GetAuthor() != "dev@dc3" || got.GetConfig().GetMeta().GetVersion() != 1 {
		t.Errorf("%v, %v", got, err)
	}
}

func TestRegions_HomeIsAway(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	d, c := startRegions(t, 2, nil)
	dc2 := c[1]
	ctx := within(t, time.Minute)
	h := dc2.putUntil(ctx, t, "a", "1", "id-1")
	if _, err := dc2.get(ctx, "a", &pb.ReadOptions{Session: h.GetSessionToken()}); err != nil {
		t.Fatal(err)
	}
	// A copy has no age before each channel of its region was heard of once.
	wait.For(t, time.Minute, "the age of the copy", func() bool {
		got, err := dc2.get(ctx, "a", nil)
		if err != nil {
			t.Fatal(err)
		}
		return got.GetConfig().GetSource().GetAge() != nil
	})
	if err := d.SetCut("dc1", "dc2", true); err != nil {
		t.Fatal(err)
	}
	// A write that is under way when the link goes may have been applied. Soon the link is known to be gone.
	var err error
	wait.For(t, 30*time.Second, "a write with a known outcome", func() bool {
		_, err = dc2.put(within(t, 2*time.Second), "a", "2", "")
		kind := fault.KindOf(err)
		return kind != fault.OutcomeUnknown && kind != fault.Deadline
	})
	requireKind(t, err, fault.Unavailable, `"dc1"`, "can still be read")
	// Everything of its own goes on.
	if _, err := dc2.registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: "web", Address: "10.0.0.1", Port: 80}}); err != nil {
		t.Error(err)
	}
	got, err := dc2.get(ctx, "a", nil)
	if err != nil || string(got.GetConfig().GetValue()) != "1" || got.GetConfig().GetSource().GetAge().AsDuration() < time.Second {
		t.Errorf("%v, %v", got, err)
	}
	bounded := &pb.ReadOptions{MaxAge: durationpb.New(100 * time.Millisecond)}
	_, err = dc2.get(ctx, "a", bounded)
	requireKind(t, err, fault.Unavailable, `"dc1"`, "old")
	bounded.Forward = true
	_, err = dc2.get(ctx, "a", bounded)
	requireKind(t, err, fault.Unavailable, `"dc1"`)
	if err := d.SetCut("", "", false); err != nil {
		t.Fatal(err)
	}
	dc2.putUntil(ctx, t, "a", "3", "id-3")
	// What was given up while the link was cut came before this, on the same stream, and was not applied.
	home := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
	if got, err := dc2.get(ctx, "a", home); err != nil || string(got.GetConfig().GetValue()) != "3" || got.GetConfig().GetMeta().GetVersion() != 2 {
		t.Errorf("%v, %v", got, err)
	}
}
