package native

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Schedules runs backup schedules. Package region/schedule implements it.
type Schedules interface {
	Status(ctx context.Context) (*pb.ListScheduleStatusResponse, error)
	// Verify is Status, but also starts a check that the files are still there.
	Verify(ctx context.Context) (*pb.ListScheduleStatusResponse, error)
	// Probe reports why this node cannot use the folder or bucket of a schedule.
	Probe(ctx context.Context, s *pb.BackupSchedule) error
}

type backupService struct {
	pb.UnimplementedBackupServiceServer
	api *API
}

func (b backupService) ListScheduleStatus(ctx context.Context, req *pb.ListScheduleStatusRequest) (*pb.ListScheduleStatusResponse, error) {
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbGet, Kind: access.KindCluster}); err != nil {
		return nil, err
	}
	if b.api.cfg.Schedules == nil {
		return &pb.ListScheduleStatusResponse{}, nil
	}
	if req.GetVerify() {
		return b.api.cfg.Schedules.Verify(ctx)
	}
	return b.api.cfg.Schedules.Status(ctx)
}

// checkSchedule rejects a schedule that would write plaintext or delete backups without having asked for it.
func (api *API) checkSchedule(ctx context.Context, s *pb.BackupSchedule) error {
	if s == nil {
		return nil
	}
	if err := api.checkRetention(ctx, s); err != nil {
		return err
	}
	if s.GetPlaintext() || len(s.GetRecipients()) > 0 || api.cfg.Schedules == nil {
		return nil
	}
	if api.cfg.Region.Status().FeatureLevel < record.LevelSafeDefaults || api.cfg.Ring.HasKey(ctx) {
		return nil
	}
	return fault.Field("backup_schedule.recipients", "is required, because the region has no secrets.key or KMS key to encrypt backups with").
		WithHint("add a key from `supercluster backup keygen`, or set `plaintext: true`")
}

// scheduleWarnings tells whoever wrote a schedule that it will fail. It is stored anyway, since the storage may only be away for now.
func (api *API) scheduleWarnings(ctx context.Context, schedule *pb.BackupSchedule) []string {
	if schedule == nil || api.cfg.Schedules == nil {
		return nil
	}
	if err := api.cfg.Schedules.Probe(ctx, schedule); err != nil {
		return []string{"node " + api.cfg.Node + " cannot currently create these backups: " + whyFailed(err)}
	}
	return nil
}

// NoteBackup records a scheduled full backup as the node's last backup, in its status and metrics.
func (api *API) NoteBackup(at time.Time, size uint64, took time.Duration) {
	api.backups.note(context.Background(), nil, at, size, took)
}

// checkRetention compares a schedule with the stored one, unless the write will be denied.
func (api *API) checkRetention(ctx context.Context, s *pb.BackupSchedule) error {
	ref := registry.RefTo(record.KindBackupSchedule, "", "", s.GetName())
	if !core.CallFrom(ctx).Principal.Allows(core.About(access.VerbPut, ref)) {
		return nil
	}
	rec, found, _, err := api.cfg.Region.Get(ctx, registry.BackupScheduleKey(s.GetName()), 0, record.LevelLinearizable)
	if err != nil || !found {
		return err
	}
	stored := &pb.BackupSchedule{}
	if err := proto.Unmarshal(rec.Value, stored); err != nil {
		return fault.Wrap(fault.Corrupt, err, "cannot decode %s", ref)
	}
	return registry.KeepRetention(stored, s)
}
