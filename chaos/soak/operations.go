package soak

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // exporters may compress
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// collector counts the OTLP requests with traces that it receives.
type collector struct {
	tracepb.UnimplementedTraceServiceServer
	address string
	exports atomic.Int64
}

// Export implements the trace service.
func (c *collector) Export(context.Context, *tracepb.ExportTraceServiceRequest) (*tracepb.ExportTraceServiceResponse, error) {
	c.exports.Add(1)
	return &tracepb.ExportTraceServiceResponse{}, nil
}

func (w *world) startCollector(ctx context.Context) (*collector, error) {
	listener, err := listen(ctx)
	if err != nil {
		return nil, err
	}
	c, server := &collector{address: listener.Addr().String()}, grpc.NewServer()
	tracepb.RegisterTraceServiceServer(server, c)
	go func() { _ = server.Serve(listener) }() // it ends with Stop
	w.onClose(server.Stop)
	return c, nil
}

// addOperationProbes adds what operators and their tools do.
func (r *run) addOperationProbes(ctx context.Context) error {
	for _, region := range r.regions {
		admin, rotated := region.admin, region.Name+"/rotated"
		if err := os.Mkdir(region.backups(), 0o700); err != nil {
			return err
		}
		if err := apply(ctx, admin,
			fmt.Sprintf("{kind: backup-schedule, name: main, to: %q, every: 5m, changes_every: 5s, keep: 2, plaintext: true}", region.backups()),
			fmt.Sprintf("{kind: secret, name: %s, max_versions: 3, rotation: {every: 720h, password: {field: key}}}", rotated),
		); err != nil {
			return err
		}
		backups := r.add("backups", region.Name, 10*time.Second, region.awaitBackup)
		backups.timeout, backups.slow = time.Minute, true
		r.add("audit log", region.Name, 3*time.Second, region.audit)
		r.add("secret rotation", region.Name, 3*time.Second, func(ctx context.Context, _ int) error {
			_, err := pb.NewSecretServiceClient(admin).RotateSecret(ctx, &pb.RotateSecretRequest{Name: rotated})
			return err
		})
		r.add("metrics", region.Name, 3*time.Second, func(ctx context.Context, _ int) error {
			got, err := admin.fetch(ctx, "http", http.MethodGet, "/metrics", "")
			return got.has(err, "supercluster_api_ready")
		})
		r.add("web UI", region.Name, 3*time.Second, func(ctx context.Context, _ int) error {
			page, err := admin.fetch(ctx, "http", http.MethodGet, "/ui/", "")
			found, searchErr := pb.NewBrowseServiceClient(admin).Search(ctx, &pb.SearchRequest{Query: "web"})
			return errors.Join(page.has(err, "<html"), expect(len(found.GetResults()) > 0, true, searchErr))
		})
	}
	traces := r.add("OTLP traces", "all regions", 5*time.Second, func(ctx context.Context, _ int) error {
		before := r.traces.exports.Load()
		return becomes(ctx, true, func() (bool, error) { return r.traces.exports.Load() > before, nil })
	})
	traces.timeout, traces.slow = time.Minute, true
	return nil
}

func (r *region) backups() string { return r.world.path("backups-" + r.Name) }

// awaitBackup waits until the scheduled backups contain everything that has been written so far.
func (r *region) awaitBackup(ctx context.Context, _ int) error {
	var want, wantOfGroup uint64
	return wait.Poll(ctx, wait.NoTimeout, time.Second, func() error {
		list, err := pb.NewBackupServiceClient(r.admin).ListScheduleStatus(ctx, &pb.ListScheduleStatusRequest{})
		if err := expect(len(list.GetSchedules()), 1, err); err != nil {
			return err
		}
		if want == 0 {
			want, wantOfGroup = list.GetRevision(), list.GetGroupRevision()
		}
		if s := list.GetSchedules()[0]; s.GetRevision() < want || len(s.GetProblems()) > 0 {
			return fmt.Errorf("the backups have revision %d of %d; problems: %q", s.GetRevision(), want, s.GetProblems())
		}
		if got := list.GetSchedules()[0].GetGroup().GetRevision(); got < wantOfGroup {
			return fmt.Errorf("the backups of the group have revision %d of %d", got, wantOfGroup)
		}
		return nil
	})
}

// audit writes an entry, and finds that write in the audit log.
func (r *region) audit(ctx context.Context, _ int) error {
	request := &pb.ListAuditEntriesRequest{Tenant: tenantNames[0], Name: r.Name + "/audited", Since: timestamppb.Now()}
	if err := r.users[0].putText(ctx, request.GetName(), "x"); err != nil {
		return err
	}
	return becomes(ctx, true, func() (bool, error) {
		list, err := pb.NewAuditServiceClient(r.admin).ListAuditEntries(ctx, request)
		return len(list.GetEntries()) > 0, err
	})
}

// verifyArchives verifies the audit logs and the backups that the regions wrote during the faults.
func (r *run) verifyArchives(ctx context.Context) error {
	for _, region := range r.regions {
		if _, err := region.command(ctx, "audit", "verify"); err != nil {
			return err
		}
		// The schedule may delete a file while it is being verified, so a failure must repeat to count.
		if err := eventually(ctx, func(context.Context) error {
			_, err := r.command(ctx, "backup", "verify", region.backups())
			return err
		}); err != nil {
			return err
		}
	}
	r.say("the audit logs and the backups of all regions are intact")
	return nil
}
