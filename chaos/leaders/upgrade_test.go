package leaders

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/upgrade/floor"
)

// previousLevel is the feature level of the last release.
const previousLevel = floor.Level

// binaries returns the server that a variable names, and that of this version.
func binaries(t *testing.T, variable string) (released, current string) {
	t.Helper()
	current, released = need.Server(t), os.Getenv(variable)
	if _, err := os.Stat(released); err != nil {
		need.Missing(t, "%s names no server of a released version: run `make released`", variable)
	}
	current, err := filepath.Abs(current)
	if err != nil {
		t.Fatal(err)
	}
	return released, current
}

// Three nodes of the released version are upgraded one by one while clients write: the feature level rises with the last one, and no write
// is lost. If the level rose, the released version is then refused, and says what to do. Otherwise it can rejoin.
func TestUpgrade(t *testing.T) {
	released, binary := binaries(t, "PREVIOUS_SUPERCLUSTER")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	r := &runner{}
	if err := r.upgrade(ctx, released, binary, previousLevel); err != nil {
		t.Fatal(err)
	}
	if r.Failed() > 0 || r.Passed() == 0 {
		t.Errorf("%d checks passed, %d failed", r.Passed(), r.Failed())
	}
}

func (r *runner) upgrade(ctx context.Context, from, to string, level uint32) (err error) {
	defer r.close()
	if err := r.start(ctx, from, 4); err != nil {
		return err
	}
	err = r.underLoad(ctx,
		func(ctx context.Context) error { return r.upgradeEach(ctx, to, level) },
		func(ctx context.Context) error { return r.putBack(ctx, from, to, level) })
	if err != nil {
		return err
	}
	return r.script.Judge(ctx, &r.Tally)
}

// upgradeEach restarts the nodes, the leader last.
func (r *runner) upgradeEach(ctx context.Context, to string, level uint32) error {
	leader, err := r.servers.Leader(ctx)
	if err != nil {
		return err
	}
	order := []int{(leader + 1) % 3, (leader + 2) % 3, leader}
	for n, i := range order {
		r.region.Servers[i].Stop()
		if err := r.region.RestartAs(i, to); err != nil {
			return err
		}
		if err := r.waitAll(ctx); err != nil {
			return err
		}
		if err := r.written(ctx); err != nil {
			return err
		}
		var behind []string
		for _, old := range order[n+1:] {
			if level < record.FeatureLevel {
				behind = append(behind, r.region.Nodes[old])
			}
		}
		slices.Sort(behind)
		want := level
		if len(behind) == 0 {
			want = record.FeatureLevel
		}
		status, err := r.level(ctx, i, want, behind)
		r.Check(err == nil, "with %d of 3 nodes upgraded the feature level is %d, held back by %v", n+1, status.GetFeatureLevel(), status.GetNodesBehind())
		if err != nil {
			return err
		}
	}
	return nil
}

// level waits until a node tells a feature level, and whom the next one waits for.
func (r *runner) level(ctx context.Context, node int, want uint32, behind []string) (status *pb.GetStatusResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	err = procs.WaitUntil(ctx, "the feature level", func(ctx context.Context) bool {
		status, err = pb.NewClusterServiceClient(r.servers.Conns[node]).GetStatus(ctx, &pb.GetStatusRequest{})
		return err == nil && status.GetFeatureLevel() == want && slices.Equal(status.GetNodesBehind(), behind)
	}, r.region.Servers...)
	return status, err
}

// written waits for a write that begins from now on.
func (r *runner) written(ctx context.Context) error {
	now := time.Now()
	return procs.WaitUntil(ctx, "a write", func(context.Context) bool { return r.site.WrittenSince(now) })
}

// putBack starts the released version on the data of an upgraded region, then the new one again.
func (r *runner) putBack(ctx context.Context, from, to string, level uint32) error {
	leader, err := r.servers.Leader(ctx)
	if err != nil {
		return err
	}
	i := (leader + 1) % 3
	r.region.Servers[i].Stop()
	if err := r.region.RestartAs(i, from); err != nil {
		return err
	}
	if level == record.FeatureLevel {
		if err := r.waitAll(ctx); err != nil {
			return fmt.Errorf("the released version does not rejoin at its own feature level: %w", err)
		}
		return r.written(ctx)
	}
	select {
	case <-r.region.Servers[i].Ended():
	case <-time.After(20 * time.Second):
	}
	tail := r.region.Servers[i].Tail()
	r.Check(r.region.Servers[i].Exited() && strings.Contains(tail, "upgrade this node"), "the released version is refused afterwards: %s", tail)
	if err := r.written(ctx); err != nil {
		return err
	}
	if err := r.region.RestartAs(i, to); err != nil {
		return err
	}
	return r.waitAll(ctx)
}

// What the released version wrote is there after the upgrade, to the byte.
func TestUpgrade_DataFolder(t *testing.T) {
	released, current := binaries(t, "PREVIOUS_SUPERCLUSTER")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	group, err := procs.NewGroup()
	if err != nil {
		t.Fatal(err)
	}
	defer group.Close()
	// A node stores the head of its audit log when it stops, which changes the hash.
	place := procs.Place{Settings: map[string]any{"audit": map[string]bool{"enabled": false}}}
	region, err := group.StartRegionAt(ctx, released, 1, place)
	if err != nil {
		t.Fatal(err)
	}
	conns, err := region.Connect(0, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer conns[0].Close()
	if err := writeEachKind(ctx, conns[0]); err != nil {
		t.Fatal(err)
	}
	cluster := pb.NewClusterServiceClient(conns[0])
	var before *pb.GetStatusResponse
	if err := procs.WaitUntil(ctx, "the purge", func(ctx context.Context) bool {
		before, err = cluster.GetStatus(ctx, &pb.GetStatusRequest{StateHash: true})
		return err == nil && before.GetPurgedRevision() == before.GetCompactedRevision()
	}, region.Servers...); err != nil {
		t.Fatal(err)
	}
	region.Servers[0].Stop()
	if err := region.RestartAs(0, current); err != nil {
		t.Fatal(err)
	}
	var after *pb.GetStatusResponse
	if err := procs.WaitUntil(ctx, "the feature level", func(ctx context.Context) bool {
		after, err = cluster.GetStatus(ctx, &pb.GetStatusRequest{StateHash: true})
		return err == nil && after.GetFeatureLevel() == record.FeatureLevel
	}, region.Servers...); err != nil {
		t.Fatal(err)
	}
	if after.GetContentHash() != before.GetContentHash() || after.GetRevision() != before.GetRevision() {
		t.Errorf("the content %s at revision %d became %s at %d", before.GetContentHash(), before.GetRevision(), after.GetContentHash(), after.GetRevision())
	}
}

// writeEachKind writes a record of each kind that users write, some more than once, and compacts.
func writeEachKind(ctx context.Context, conn *grpc.ClientConn) error {
	tenants, registry, config := pb.NewTenantServiceClient(conn), pb.NewRegistryServiceClient(conn), pb.NewConfigServiceClient(conn)
	_, err := tenants.CreateTenant(ctx, &pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: "acme"}})
	for i := range 40 {
		value := fmt.Sprint(i)
		_, e1 := config.PutConfig(ctx, &pb.PutConfigRequest{Config: &pb.Config{Name: "app/x", Value: []byte(value)}})
		_, e2 := registry.PutService(ctx, &pb.PutServiceRequest{Service: &pb.Service{Name: "web", Metadata: map[string]string{"n": value}}})
		_, e3 := registry.PutRoute(ctx, &pb.PutRouteRequest{Route: &pb.Route{Name: "r", Hosts: []string{"web.example"}, Prefix: "/" + value, Service: "web"}})
		err = errors.Join(err, e1, e2, e3)
	}
	_, e1 := registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: "web", Id: "w1", Address: "10.0.0.1", Port: 80}})
	_, e2 := config.DeleteConfig(ctx, &pb.DeleteConfigRequest{Name: "app/x"})
	_, e3 := pb.NewClusterServiceClient(conn).Compact(ctx, &pb.CompactRequest{Revision: 60})
	return errors.Join(err, e1, e2, e3)
}
