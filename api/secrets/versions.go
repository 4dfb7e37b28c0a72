package secrets

import (
	"cmp"
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// DeleteSecretVersions deletes or destroys versions.
func (s *Service) DeleteSecretVersions(ctx context.Context, req *pb.DeleteSecretVersionsRequest) (*pb.DeleteSecretVersionsResponse, error) {
	header, m, err := s.update(ctx, access.VerbDelete, req, func(d *store.Draft, _ registry.Write) error {
		versions, err := selected(d, req.GetVersions(), req.GetIgnoreMissing())
		if err := cmp.Or(err, expectVersion(d.Secret, req.ExpectVersion)); err != nil {
			return err
		}
		for _, v := range versions {
			if req.GetDestroy() {
				d.Destroy(v)
			} else {
				d.Delete(v)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.DeleteSecretVersionsResponse{Header: header, Secret: m}, nil
}

// DeleteSecret deletes all readable versions, so that UndeleteSecretVersions can restore them. It removes a secret that never had a
// value, whose history has its settings.
func (s *Service) DeleteSecret(ctx context.Context, req *pb.DeleteResourceRequest) (*pb.DeleteResourceResponse, error) {
	header, m, err := s.update(ctx, access.VerbDelete, req, func(d *store.Draft, _ registry.Write) error {
		if err := cmp.Or(d.ExpectRevision(req.GetExpectRevision()), existing(d)); err != nil {
			d.Secret = nil // a repeated request has no metadata to return if it removed the secret
			return err
		}
		for _, number := range secretspec.Deletable(d.Secret, d.Now) {
			d.Delete(secretspec.Version(d.Secret, number))
		}
		if d.Secret.GetStatus().GetVersion() == 0 {
			d.Secret = nil
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	resp := &pb.DeleteResourceResponse{Header: header}
	if m != nil {
		resp.Warnings = []string{"its versions are deleted, but not destroyed: they can be undeleted until a request sets `destroy`"}
	}
	return resp, nil
}

// UndeleteSecretVersions makes deleted or expired versions readable again.
func (s *Service) UndeleteSecretVersions(ctx context.Context, req *pb.UndeleteSecretVersionsRequest) (*pb.UndeleteSecretVersionsResponse, error) {
	header, m, err := s.update(ctx, access.VerbPut, req, func(d *store.Draft, _ registry.Write) error {
		numbers := req.GetVersions()
		if len(numbers) == 0 {
			numbers = secretspec.DeletedWithCurrent(d.Secret)
		}
		deleted := secretspec.InState(d.Secret, secretspec.Deleted)
		versions, err := selected(d, numbers, req.GetIgnoreMissing())
		for _, v := range versions {
			if err := d.Undelete(v); err != nil && !req.GetIgnoreMissing() {
				return withDeletedVersions(err, deleted)
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return &pb.UndeleteSecretVersionsResponse{Header: header, Secret: m}, nil
}

// withDeletedVersions adds the versions that can be undeleted to the error for one that cannot.
func withDeletedVersions(err error, deleted []uint64) error {
	if e, ok := fault.As(err); ok && len(deleted) > 0 {
		return e.WithHint("to restore the deleted versions, name them: --version %s", secretspec.JoinVersions(deleted))
	}
	return err
}

// RollbackSecret writes the value of an earlier version as a new version, which also expires if that one did.
func (s *Service) RollbackSecret(ctx context.Context, req *pb.RollbackSecretRequest) (*pb.RollbackSecretResponse, error) {
	from := req.GetVersion()
	header, m, err := s.update(ctx, access.VerbPut, req, func(d *store.Draft, _ registry.Write) error {
		if err := cmp.Or(existing(d), mayAddVersion(d, req.ExpectVersion)); err != nil {
			return err
		}
		from = cmp.Or(req.GetVersion(), secretspec.Before(d.Secret, d.Secret.GetStatus().GetVersion()))
		if from == 0 {
			return fault.New(fault.NotFound, "secret %q has no earlier version", d.Secret.GetName())
		}
		restored := secretspec.Version(d.Secret, from)
		if err := secretspec.CheckRollback(d.Secret, restored, d.Now); err != nil {
			return err
		}
		value, err := d.Value(ctx, from)
		if err != nil {
			return err
		}
		v, err := d.AddWritten(ctx, value, restored)
		if err != nil {
			return err
		}
		if kept := d.KeptExpiry(restored); kept != nil {
			d.SetExpiry(v, kept, false)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if from == 0 { // the request was repeated, so the function above did not run
		from = secretspec.Before(m, secretspec.Before(m, m.GetStatus().GetVersion()))
	}
	return &pb.RollbackSecretResponse{Header: header, Secret: m, FromVersion: from}, nil
}

// selected returns the versions with some numbers, or the current version if there are none.
func selected(d *store.Draft, numbers []uint64, ignoreMissing bool) ([]*pb.SecretVersion, error) {
	if err := existing(d); err != nil {
		return nil, err
	}
	if len(numbers) == 0 {
		numbers = []uint64{0}
	}
	var versions []*pb.SecretVersion
	for _, number := range numbers {
		if ignoreMissing && secretspec.Version(d.Secret, number) == nil {
			continue
		}
		v, err := store.Retained(d.Secret, number)
		if err != nil {
			return nil, err
		}
		versions = append(versions, v)
	}
	return versions, nil
}
