package native

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// backupMetrics tells of the backups that this node made.
type backupMetrics struct {
	failures metric.Int64Counter

	mu     sync.Mutex
	last   madeBackup
	failed failedBackups
}

// madeBackup is a backup that a client took to its end. Whether it is on a disk there, only the client knows.
type madeBackup struct {
	at   time.Time
	size uint64
	took time.Duration
}

// failedBackups are those that were begun and not taken.
type failedBackups struct {
	n   uint64
	at  time.Time // of the last one
	why string
}

func newBackupMetrics(meter metric.Meter) (*backupMetrics, error) {
	m := &backupMetrics{}
	var err error
	if m.failures, err = meter.Int64Counter("supercluster.backup.failures",
		metric.WithDescription("Backups that this node started but did not deliver to the client, by outcome.")); err != nil {
		return nil, err
	}
	for _, k := range fault.Kinds() {
		m.failures.Add(context.Background(), 0, metric.WithAttributes(attribute.String("outcome", k.String())))
	}
	at, err := meter.Float64ObservableGauge("supercluster.backup.last_time", metric.WithUnit("s"),
		metric.WithDescription("Start time of the last backup created by this node, in seconds since the Unix epoch. Absent until the first backup."))
	if err != nil {
		return nil, err
	}
	size, err := meter.Int64ObservableGauge("supercluster.backup.last_size", metric.WithUnit("By"),
		metric.WithDescription("Size of the last backup created by this node, in bytes."))
	if err != nil {
		return nil, err
	}
	took, err := meter.Float64ObservableGauge("supercluster.backup.last_duration", metric.WithUnit("s"),
		metric.WithDescription("Duration of the last backup created by this node."))
	if err != nil {
		return nil, err
	}
	_, err = meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.last.at.IsZero() {
			return nil
		}
		o.ObserveFloat64(at, float64(m.last.at.UnixMilli())/1000)
		o.ObserveInt64(size, int64(m.last.size))
		o.ObserveFloat64(took, m.last.took.Seconds())
		return nil
	}, at, size, took)
	return m, err
}

// note counts a backup that ended with err.
func (m *backupMetrics) note(ctx context.Context, err error, at time.Time, size uint64, took time.Duration) {
	if err != nil {
		m.failures.Add(ctx, 1, metric.WithAttributes(core.OutcomeOf(err)))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.failed = failedBackups{n: m.failed.n + 1, at: at, why: whyFailed(err)}
		return
	}
	m.last = madeBackup{at: at, size: size, took: took}
}

// whyFailed is what the status says of a backup that was not taken.
func whyFailed(err error) string {
	if e, ok := fault.As(err); ok {
		return e.Text()
	}
	switch fault.KindOf(err) {
	case fault.Canceled:
		return "the client disconnected before the backup finished; see the client's output for the reason"
	case fault.Deadline:
		return "the client's deadline expired before the backup finished"
	default:
		return err.Error()
	}
}

// status is what the status of this node says.
func (m *backupMetrics) status() *pb.BackupStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &pb.BackupStatus{Failures: m.failed.n, Failure: m.failed.why}
	if !m.last.at.IsZero() {
		s.Last, s.Size, s.Took = timestamppb.New(m.last.at), m.last.size, durationpb.New(m.last.took)
	}
	if m.failed.n > 0 {
		s.Failed = timestamppb.New(m.failed.at)
	}
	return s
}
