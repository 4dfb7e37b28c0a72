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

// ReadAll reads each active version of a secret, and returns the first error.
func (s *Store) ReadAll(ctx context.Context, v *registry.View, ref registry.Ref) error {
	m, ok := v.Secret(ref.NamespaceKey, ref.Name)
	if !ok {
		return ref.Missing(0)
	}
	for _, version := range m.Message.GetStatus().GetVersions() {
		_, _, err := s.Read(ctx, v, ref, version.GetVersion())
		if err == nil || secretspec.State(version, time.Now()) != secretspec.Active {
			continue
		}
		if f, ok := fault.As(err); ok {
			return fault.Wrap(f.Kind, err, "version %d: %s", version.GetVersion(), f.Message).WithHint("%s", f.Hint)
		}
		return err
	}
	return nil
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

// open reads and decrypts the record of a version that existed at a revision of the secret. It uses only modify revisions, because a
// record that has moved keeps the create revision that another store gave it.
func (s *Store) open(ctx context.Context, at place, version, revision uint64) (*pb.SecretValue, error) {
	rec, found, _, err := s.region.Get(ctx, registry.SecretValueKey(at.key, version), 0, record.LevelLocal)
	if err != nil {
		return nil, err
	}
	if !found || rec.ModifyRevision > revision {
		// A write changes the metadata together with the versions. Only a move or a new key writes a version alone.
		m, exists, _, err := s.region.Get(ctx, at.key, 0, record.LevelLocal)
		switch {
		case err != nil:
			return nil, err
		case !exists || m.ModifyRevision != revision || !found && version == Staged:
			return nil, fault.New(fault.Conflict, "%s was modified concurrently", at.ref).WithHint("retry")
		case !found:
			return nil, damaged()
		}
	}
	return s.decrypt(ctx, at.binding(version), at.tenant, rec.Value)
}
