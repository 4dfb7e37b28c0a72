package secrets

import (
	"context"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
	"supercluster/secrets/keyring"
	"supercluster/secrets/replica"
	"supercluster/secrets/rotation"
	"supercluster/secrets/store"
)

// Parts are the parts of a node that the services use. The zero value rejects every call.
type Parts struct {
	Store *store.Store
	Ring  *keyring.Ring

	Rotation *rotation.Runner
	Engines  *vaultengines.Engines
	// Replicas is nil if the region has no identity.
	Replicas *replica.Runner
	// RekeyGroup, if set, has the group follow a rotation of this region's keys. It is called until it reports that it has.
	RekeyGroup func(ctx context.Context, tenant string, target uint64) (finished bool, _ error)
	// Unreadable has a function for each store of this node, which describes the secrets that a client cannot read from it.
	Unreadable []func(context.Context) ([]string, error)
}

// Service implements SecretService.
type Service struct {
	pb.UnimplementedSecretServiceServer
	Core *core.Core
	Parts
}

// named is a request about one secret.
type named interface {
	GetTenant() string
	GetNamespace() string
	GetName() string
}

// writeRequest is a request that changes one secret.
type writeRequest interface {
	named
	GetOptions() *pb.WriteOptions
}

// authorize returns the secret of a request, if the caller may use a verb on it.
func (s *Service) authorize(ctx context.Context, verb access.Verb, req named) (registry.Ref, error) {
	ref := registry.RefTo(record.KindSecret, req.GetTenant(), req.GetNamespace(), req.GetName())
	if err := core.CallFrom(ctx).Decide(core.About(verb, ref)); err != nil {
		return ref, err
	}
	if s.Store == nil {
		return ref, fault.New(fault.Unsupported, "this server does not store secrets")
	}
	return ref, nil
}

// update authorizes and applies a change to a secret that this region writes.
func (s *Service) update(ctx context.Context, verb access.Verb, req writeRequest, edit func(*store.Draft, registry.Write) error) (*pb.WriteHeader, *pb.Secret, error) {
	ref, err := s.authorize(ctx, verb, req)
	if err != nil {
		return nil, nil, err
	}
	w := s.Core.Writes.Of(ctx, core.CallFrom(ctx).Caller, req.GetOptions())
	change := store.Change{Ref: ref, Write: w, Propose: s.Core.Writes.Propose, AsHome: true, Edit: func(d *store.Draft) error {
		if err := s.makeWritable(ctx, d, ref, req); err != nil {
			return err
		}
		return edit(d, w)
	}}
	m, res, err := s.Store.Update(ctx, change)
	if err != nil {
		return nil, nil, err
	}
	if m != nil {
		m.Source = s.Core.Reads.Written().Placed(nil, m.GetMeta().GetModifyRevision())
	}
	return core.WriteHeader(res), m, nil
}

// existing rejects a change to a secret that does not exist.
func existing(d *store.Draft) error {
	if !d.Exists {
		return registry.RefTo(record.KindSecret, d.Secret.GetTenant(), d.Secret.GetNamespace(), d.Secret.GetName()).Missing(0)
	}
	return nil
}

// expectVersion checks the condition of a write.
func expectVersion(m *pb.Secret, expect *uint64) error {
	switch current := m.GetStatus().GetVersion(); {
	case expect == nil || *expect == current:
		return nil
	case *expect == 0:
		e := fault.New(fault.Exists, "secret %q already exists, at version %d", m.GetName(), current)
		if state := secretspec.State(secretspec.Version(m, 0), time.Now()); state != secretspec.Active {
			return e.WithHint("that version is %s; to replace it, expect version %d", state, current)
		}
		return e
	default:
		return fault.New(fault.Conflict, "secret %q is at version %d, expected %d", m.GetName(), current, *expect).WithHint("read it again, then retry")
	}
}

// mayAddVersion checks the condition of a write that adds a version.
func mayAddVersion(d *store.Draft, expect *uint64) error {
	m := d.Secret
	if expect == nil && d.RequiresVersion() {
		return fault.Field("expect_version", "is required, because secret %q has require_version", m.GetName()).
			WithHint("the current version is %d", m.GetStatus().GetVersion())
	}
	return expectVersion(m, expect)
}
