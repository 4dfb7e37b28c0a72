package keyring

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// Status is the state of the ring on one node.
type Status struct {
	// Sealed is the reason why the node is sealed, or nil. It is also nil if the node has no key and
	// the region has nothing to decrypt.
	Sealed *fault.Error
	// Warning describes a problem that does not seal the running node.
	Warning string
	// backupsAtRisk is set if Warning says that the configured keys cannot open new backups.
	backupsAtRisk bool
	// KeyID identifies the key in `secrets.key`, and KMS the key in `secrets.kms`.
	KeyID, KMS string
}

// Status returns the state of the ring on this node.
func (r *Ring) Status(ctx context.Context) Status {
	_, _ = r.open(ctx, record.LevelLocal, false) // after an error, the last known state is reported
	return r.status()
}

func (r *Ring) status() Status {
	m, keys := r.master.Load(), r.keys.Load()
	s := Status{Sealed: m.err}
	if m.revision == 0 {
		s.Sealed = r.blocked.Load()
	}
	if s.Sealed == nil {
		w := r.warning.Load()
		s.Warning, s.backupsAtRisk = w.text, w.backupsAtRisk
	}
	if keys.Key != nil {
		s.KeyID = keys.Key.ID()
	}
	if keys.KMS != nil {
		s.KMS = keys.KMS.Name()
	}
	return s
}

// unusable is Status.Sealed, but also covers a node without a key in a region without a ring.
func (r *Ring) unusable() *fault.Error {
	if why := r.status().Sealed; why != nil || r.master.Load().revision != 0 {
		return why
	}
	if _, err := r.keys.Load().primary(); err != nil {
		return r.sealed(err)
	}
	return nil
}

// Unusable returns the reason why this node can neither read the ring nor create it, or nil.
func (r *Ring) Unusable(ctx context.Context) *fault.Error {
	_, _ = r.open(ctx, record.LevelLocal, false) // after an error, the last known state is reported
	return r.unusable()
}

// LocksData reports whether this node is sealed and the region has something encrypted.
func (r *Ring) LocksData() bool {
	return r.unusable() != nil && (r.master.Load().revision != 0 || r.findSealed(func(id string) bool { return id != "" }) != "")
}

const needsAttention = "the key needs attention"

// WarningPrefix starts the entry of SecretsStatus.problems that is only a warning.
const WarningPrefix = needsAttention + ": "

// AddTo copies the status into the message of the API.
func (s Status) AddTo(m *pb.SecretsStatus) {
	m.KeyId, m.Kms, m.Sealed = s.KeyID, s.KMS, s.Sealed != nil
	if s.Sealed != nil {
		m.Problems = append(m.Problems, s.Sealed.Text())
	} else if s.Warning != "" {
		m.Problems, m.KeyWarning = append(m.Problems, WarningPrefix+s.Warning), true
	}
}

// JoinKeyID identifies the key file that a new node must have. It is empty with a KMS.
func (r *Ring) JoinKeyID() string {
	if keys := r.keys.Load(); !keys.usesKMS() && keys.Key != nil {
		return keys.Key.ID()
	}
	return ""
}

// Measure registers the metrics of the ring.
func (r *Ring) Measure(m metric.Meter) error {
	isSealed, err1 := m.Int64ObservableGauge("supercluster.secrets.sealed",
		metric.WithDescription("1 if this node cannot decrypt the key ring, so that it cannot serve secrets; otherwise 0."))
	warns, err2 := m.Int64ObservableGauge("supercluster.secrets.key_warning",
		metric.WithDescription("1 if this node serves secrets, but its key file or KMS needs attention, for example because a restart would seal it; otherwise 0."))
	_, err3 := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		s, number := r.status(), map[bool]int64{true: 1}
		o.ObserveInt64(isSealed, number[s.Sealed != nil])
		o.ObserveInt64(warns, number[s.Warning != ""])
		return nil
	}, isSealed, warns)
	if err := errors.Join(err1, err2, err3); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the metrics of the key ring")
	}
	return nil
}
