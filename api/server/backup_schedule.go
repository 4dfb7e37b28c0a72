package server

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// Schedules runs backup schedules, as package region/schedule gives it.
type Schedules interface {
	Status(ctx context.Context) (*pb.ListScheduleStatusResponse, error)
	// Probe reports why this node cannot use the folder or bucket of a schedule.
	Probe(ctx context.Context, s *pb.BackupSchedule) error
}

type backupService struct {
	pb.UnimplementedBackupServiceServer
	s *Server
}

func (b backupService) ListScheduleStatus(ctx context.Context, _ *pb.ListScheduleStatusRequest) (*pb.ListScheduleStatusResponse, error) {
	if b.s.cfg.Schedules == nil {
		return &pb.ListScheduleStatusResponse{}, nil
	}
	return b.s.cfg.Schedules.Status(ctx)
}

// scheduleWarnings tells whoever wrote a schedule that it will fail. It is stored anyway, since the storage may only be away for now.
func (s *Server) scheduleWarnings(ctx context.Context, schedule *pb.BackupSchedule) []string {
	if schedule == nil || s.cfg.Schedules == nil {
		return nil
	}
	if err := s.cfg.Schedules.Probe(ctx, schedule); err != nil {
		return []string{"node " + s.cfg.Node + " cannot currently create these backups: " + whyFailed(err)}
	}
	return nil
}

// NoteBackup counts a scheduled full backup as the node's last one, in its status and its metrics.
func (s *Server) NoteBackup(at time.Time, size uint64, took time.Duration) {
	s.backups.note(context.Background(), nil, at, size, took)
}
