package secrets

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
	"supercluster/secrets/store"
)

// PutSecret writes a version, settings, or both.
func (s *Service) PutSecret(ctx context.Context, req *pb.PutSecretRequest) (*pb.PutSecretResponse, error) {
	verb := access.VerbPut
	if req.ExpectVersion != nil && req.GetExpectVersion() == 0 {
		verb = access.VerbCreate
	}
	header, m, err := s.update(ctx, verb, req, func(d *store.Draft, w registry.Write) error {
		if err := checkPut(req); err != nil {
			return err
		}
		if err := mayChangeSettings(ctx, d, req); err != nil {
			return err
		}
		// Resuming a rotation does not confirm that versions may be replaced.
		if !secretspec.Paused(d.Secret) || req.GetValue() != nil || !slices.Equal(req.GetUpdate(), []string{"rotation"}) {
			d.Secret.Status.RestoreProblem = ""
		}
		removed := req.GetRemoveFields() // without the nulls of a patch, which may name missing fields
		req, err := resolvePatch(ctx, d, req)
		if err != nil {
			return err
		}
		if req.GetValue() == nil {
			if err := expectVersion(d.Secret, req.ExpectVersion); err != nil {
				return err
			}
			return updateSettings(ctx, d, req, w)
		}
		if err := mayAddVersion(d, req.ExpectVersion); err != nil {
			return err
		}
		if err := checkRemoved(d, removed, req.GetMergeInactive()); err != nil {
			return err
		}
		kept := d.KeptExpiry(secretspec.Version(d.Secret, 0))
		if err := updateSettings(ctx, d, req, w); err != nil {
			return err
		}
		return addVersion(ctx, d, req, kept)
	})
	if err != nil {
		return nil, err
	}
	resp := &pb.PutSecretResponse{Header: header, Secret: m}
	if slices.Contains(req.GetUpdate(), "rotation") {
		resp.Warnings = registry.SecretWarnings(s.Core.Reads.Begin().View, m)
	}
	if problem := m.GetStatus().GetRestoreProblem(); problem != "" {
		resp.Warnings = append(resp.Warnings, problem)
	}
	resp.Warnings = append(resp.Warnings, s.Replicas.Warnings(s.Core.Reads.Begin().View, m)...)
	return resp, nil
}

// mayChangeSettings keeps a caller who may only create secrets from changing one that has settings but
// no value yet.
func mayChangeSettings(ctx context.Context, d *store.Draft, req *pb.PutSecretRequest) error {
	ref := registry.RefTo(record.KindSecret, req.GetTenant(), req.GetNamespace(), req.GetName())
	if !d.Exists || len(req.GetUpdate()) == 0 && req.GetValue() != nil || core.CallFrom(ctx).Principal.Allows(core.About(access.VerbPut, ref)) {
		return nil
	}
	return fault.New(fault.Exists, "%s already exists", ref).WithHint("changing its settings requires the verb put")
}

func checkPut(req *pb.PutSecretRequest) error {
	switch {
	case req.GetValue() == nil && (req.GetMerge() || req.GetTtl() != nil || req.GetExpires() != nil):
		return fault.Field("value", "is required with merge, ttl and expires")
	case req.GetFollow() != "" && (req.GetAdopt() || req.GetValue() != nil || len(req.GetUpdate()) > 0):
		return fault.Field("follow", "cannot be combined with adopt, value or update")
	case req.GetTakeOver() && !req.GetAdopt():
		return fault.Field("take_over", "requires adopt")
	case len(req.GetRemoveFields()) > 0 && !req.GetMerge():
		return fault.Field("remove_fields", "requires merge")
	case req.GetMergeInactive() && (!req.GetMerge() || req.GetMergeJson()):
		return fault.Field("merge_inactive", "requires merge, and cannot be combined with merge_json")
	case len(req.GetKeepTypes()) > 0 && !req.GetMerge():
		return fault.Field("keep_types", "requires merge")
	case req.GetExpiresFromTtl() && req.GetExpires() == nil:
		return fault.Field("expires_from_ttl", "requires expires")
	case req.GetTtl() != nil && req.GetExpires() != nil:
		return fault.Field("ttl", "cannot be combined with expires")
	case req.GetTtl() != nil:
		return valid.Duration("ttl", &req.Ttl, 0, time.Second, secretspec.MaxTTL)
	case req.GetExpires().AsTime().After(time.Now().Add(secretspec.MaxTTL)):
		return fault.Field("expires", "must be within 100 years")
	case req.GetExpires() != nil && (!req.GetExpires().IsValid() || !req.GetExpires().AsTime().After(time.Now())):
		return fault.Field("expires", "must be in the future")
	}
	return nil
}

// updateSettings copies the settings that a request lists.
func updateSettings(ctx context.Context, d *store.Draft, req *pb.PutSecretRequest, w registry.Write) (err error) {
	if req.GetSettings() == nil && len(req.GetUpdate()) == 0 {
		return nil
	}
	limit := req.GetSettings().GetMaxVersions()
	if slices.Contains(req.GetUpdate(), "max_versions") && !req.GetForce() {
		if err := secretspec.CheckLimit(d.Secret, limit, "settings.max_versions", "set `force`, or add --yes"); err != nil {
			return err
		}
	}
	changed := &pb.Secret{Name: d.Secret.GetName()}
	from, to := proto.CloneOf(req.GetSettings()).ProtoReflect(), d.Secret.ProtoReflect()
	for _, name := range req.GetUpdate() {
		source := from.Descriptor().Fields().ByName(protoreflect.Name(name))
		if source == nil {
			return fault.Field("update", "%s is not a setting of a secret", valid.Quote(name))
		}
		target := to.Descriptor().Fields().ByName(source.Name())
		if to.Clear(target); from.Has(source) {
			to.Set(target, from.Get(source))
			changed.ProtoReflect().Set(target, from.Get(source))
		}
	}
	from.Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		if !slices.Contains(req.GetUpdate(), string(f.Name())) {
			err = fault.Field("settings."+string(f.Name()), "is set, but update does not list it")
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	c, ref := core.CallFrom(ctx), registry.RefTo(record.KindSecret, req.GetTenant(), req.GetNamespace(), req.GetName())
	if err := c.DecideAll(core.Implied(&c.Principal, access.VerbPut, ref, changed)); err != nil {
		return err
	}
	if slices.Contains(req.GetUpdate(), "rotation") {
		// A confirmation does not give paused settings more access than their author had.
		status, rotation := d.Secret.GetStatus(), d.Secret.GetRotation()
		inherited := status.GetTenantBound() && proto.Equal(rotation, status.GetPausedRotation())
		status.TenantBound, status.PausedRotation = (w.TenantBound || inherited) && rotation != nil, nil
	}
	if err := secretspec.Check(d.Secret); err != nil {
		return err
	}
	return registry.PinSecretRegions(d.View, d.Secret)
}

// checkRemoved rejects the removal of a field that the current version does not have. The error does
// not quote the name, which may be a value.
func checkRemoved(d *store.Draft, names []string, inactive bool) error {
	if !inactive && secretspec.State(secretspec.Version(d.Secret, 0), d.Now) != secretspec.Active {
		return nil // the merge reports that
	}
	status := d.Secret.GetStatus()
	for i, name := range names {
		if !slices.Contains(status.GetFields(), name) {
			e := fault.New(fault.NotFound, "version %d of secret %q has no such field", status.GetVersion(), d.Secret.GetName()).
				WithHint("its fields are: %s", cmp.Or(strings.Join(status.GetFields(), ", "), "none"))
			e.Field = fmt.Sprintf("remove_fields[%d]", i)
			return e
		}
	}
	return nil
}

// mergeBase returns the value whose fields a merge keeps.
func mergeBase(ctx context.Context, d *store.Draft, req *pb.PutSecretRequest) (*pb.SecretValue, error) {
	if version := d.Secret.GetStatus().GetVersion(); req.GetMergeInactive() && version != 0 {
		return d.Value(ctx, version)
	}
	return d.Current(ctx)
}

func addVersion(ctx context.Context, d *store.Draft, req *pb.PutSecretRequest, kept *timestamppb.Timestamp) error {
	var base *pb.SecretVersion
	value, err := keepBinary(ctx, d, req)
	if err != nil {
		return err
	}
	if req.GetMerge() {
		if err := existing(d); err != nil {
			return err
		}
		// On its own, so that json_fields cannot test the contents of a field that is kept.
		if err := secretspec.CheckValue(value); err != nil {
			return err
		}
		merged, err := mergeBase(ctx, d, req)
		if err != nil {
			return err
		}
		typed, err := keptTypes(merged, req)
		if err != nil {
			return err
		}
		for _, name := range append(secretspec.FieldNames(value), req.GetRemoveFields()...) {
			secretspec.RemoveField(merged, name)
		}
		proto.Merge(merged, value)
		merged.JsonFields = append(merged.JsonFields, typed...)
		value, base = merged, secretspec.Version(d.Secret, 0)
	}
	if err := d.CheckNotRevoked(ctx, value); err != nil {
		return err
	}
	v, err := d.AddWritten(ctx, value, base)
	switch {
	case req.GetMerge() && fault.Is(err, fault.TooLarge): // the error would state the size of the kept fields
		return fault.New(fault.TooLarge, "the merged value exceeds the limits of %d fields and %s", secretspec.MaxFields, fault.Size(secretspec.MaxValueBytes))
	case err != nil:
	case req.GetTtl() != nil:
		d.SetExpiry(v, timestamppb.New(d.Now.Add(req.GetTtl().AsDuration())), false)
	case req.GetExpires() != nil:
		d.SetExpiry(v, req.GetExpires(), req.GetExpiresFromTtl())
	case req.GetMerge() && kept != nil:
		d.SetExpiry(v, kept, false)
	}
	return err
}
