package store

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

// Read returns the value of an active version, or of the current version for 0. The version must not
// be changed. An error of the kind Conflict means that the view is outdated.
func (s *Store) Read(ctx context.Context, v *registry.View, ref registry.Ref, number uint64) (*pb.SecretValue, *pb.SecretVersion, error) {
	at, err := locate(v, ref)
	if err != nil {
		return nil, nil, err
	}
	m, ok := v.Secret(ref.NamespaceKey, ref.Name)
	if !ok {
		return nil, nil, ref.Missing(0)
	}
	version, err := Retained(m.Message, number)
	if err != nil {
		return nil, nil, err
	}
	if state := secretspec.State(version, time.Now()); state != secretspec.Active {
		return nil, nil, unreadable(m.Message, version, state)
	}
	value, err := s.open(ctx, at, version.GetVersion(), m.ModifyRevision)
	return value, version, err
}

// Retained returns a version in any state, or the current version for 0.
func Retained(m *pb.Secret, number uint64) (*pb.SecretVersion, error) {
	version := secretspec.Version(m, number)
	switch {
	case version != nil:
		return version, nil
	case m.GetStatus().GetVersion() == 0:
		return nil, fault.New(fault.NotFound, "secret %q has no value", m.GetName()).WithHint("write one with `supercluster secret put`")
	default:
		return nil, fault.New(fault.NotFound, "secret %q has no version %d", m.GetName(), number).
			WithHint("`supercluster secret history` lists the retained versions")
	}
}

func unreadable(m *pb.Secret, v *pb.SecretVersion, state string) error {
	e := fault.New(fault.NotFound, "version %d of secret %q is %s", v.GetVersion(), m.GetName(), state)
	if state == secretspec.Destroyed {
		return e
	}
	return e.WithHint("restore it with `supercluster secret undelete`")
}

// open reads and decrypts the record of a version that existed at a revision of the secret.
func (s *Store) open(ctx context.Context, at place, version, revision uint64) (*pb.SecretValue, error) {
	rec, found, _, err := s.region.Get(ctx, registry.SecretValueKey(at.key, version), 0, record.LevelLocal)
	if err != nil {
		return nil, err
	}
	if !found && version != Staged { // the metadata and the versions change together
		if m, exists, _, err := s.region.Get(ctx, at.key, 0, record.LevelLocal); err == nil && exists && m.ModifyRevision == revision {
			return nil, damaged()
		}
	}
	if !found || rec.CreateRevision > revision {
		return nil, fault.New(fault.Conflict, "%s was modified concurrently", at.ref).WithHint("retry")
	}
	return s.decrypt(ctx, at.binding(version), at.tenant, rec.Value)
}
