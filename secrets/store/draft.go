package store

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

// Staged is the number under which a rotation stores a value before it becomes a version.
const Staged uint64 = 0

// Draft is a secret that is being changed.
type Draft struct {
	// Secret is the metadata to store. Its status is never nil. Set it to nil to remove the secret with
	// all its versions.
	Secret *pb.Secret
	// Exists is false if the change creates the secret.
	Exists bool
	Now    time.Time
	// View is the view that the draft was made from.
	View *registry.View

	store  *Store
	at     place
	meta   registry.Meta // zero if the secret does not exist
	writer record.Writer
	values map[uint64]*pb.SecretValue // nil to remove the record
	// mount is the one that the secret belongs to. through has its settings if the update is a request to it.
	mount   Mount
	through MountConfig
	// outdated is set if a value could not be read because the secret has changed since View.
	outdated bool
}

// ExpectRevision fails unless the secret is at a revision, or that is 0.
func (d *Draft) ExpectRevision(revision uint64) error {
	return registry.ExpectRevision(d.at.key, d.meta.ModifyRevision, revision)
}

// Add appends a version with a value, which becomes the current version. It destroys the versions
// beyond the secret's limit.
func (d *Draft) Add(value *pb.SecretValue) (*pb.SecretVersion, error) {
	if err := secretspec.CheckValue(value); err != nil {
		return nil, err
	}
	status := d.Secret.GetStatus()
	number, err := d.nextVersion()
	if err != nil {
		return nil, err
	}
	status.Version = number
	v := &pb.SecretVersion{
		Version: status.GetVersion(), State: secretspec.Active, Created: timestamppb.New(d.Now), Author: d.writer.Actor, Message: d.writer.Message,
	}
	d.startTTL(v)
	status.Versions, status.Fields = append(status.Versions, v), secretspec.FieldNames(value)
	d.SetValue(v.GetVersion(), value)
	d.prune()
	return v, nil
}

// nextVersion returns the number of a new version, which is none that a restore may have lost.
func (d *Draft) nextVersion() (uint64, error) {
	restore, err := d.store.LastRestore()
	if err != nil {
		return 0, err
	}
	status := d.Secret.GetStatus()
	created := cmp.Or(secretspec.Version(d.Secret, 0).GetCreated(), status.GetCreated()).GetSeconds()
	if d.meta.ModifyRevision <= restore.Backup && len(d.values) == 0 {
		created = 0 // it is from the backup, whatever the clocks say
	}
	return restore.NextVersion(status.GetVersion(), created), nil
}

// prune removes the oldest versions beyond the limit. Versions in their overlap period, or with a
// credential that rotation has yet to revoke, are kept up to the maximum of any secret.
func (d *Draft) prune() {
	status := d.Secret.GetStatus()
	newer, keep := len(status.GetVersions()), d.keeps()
	rotated := &pb.Secret{Rotation: cmp.Or(d.Secret.GetRotation(), status.GetPausedRotation())}
	status.Versions = slices.DeleteFunc(status.GetVersions(), func(v *pb.SecretVersion) bool {
		newer--
		if newer < keep || newer < secretspec.MaxVersions && (secretspec.InOverlap(v, d.Now) || secretspec.Unrevoked(rotated, v)) {
			return false
		}
		d.SetValue(v.GetVersion(), nil)
		return true
	})
}

// SetValue writes the record of a version or of Staged, or removes it if the value is nil. It does not
// change the metadata.
func (d *Draft) SetValue(version uint64, value *pb.SecretValue) { d.values[version] = value }

// Value returns the value of a version that has not been destroyed, or of Staged. The caller owns the
// result.
func (d *Draft) Value(ctx context.Context, version uint64) (*pb.SecretValue, error) {
	if version != Staged {
		v, err := Retained(d.Secret, version)
		if err != nil {
			return nil, err
		}
		if v.GetState() == secretspec.Destroyed {
			return nil, unreadable(d.Secret, v, v.GetState())
		}
	}
	if value := d.values[version]; value != nil {
		return proto.CloneOf(value), nil
	}
	value, err := d.store.open(ctx, d.at, version, d.meta.ModifyRevision)
	d.outdated = d.outdated || fault.Is(err, fault.Conflict)
	return value, err
}

// Current returns the value of the current version, which must be active.
func (d *Draft) Current(ctx context.Context) (*pb.SecretValue, error) {
	v, err := Retained(d.Secret, 0)
	if err != nil {
		return nil, err
	}
	if state := secretspec.State(v, d.Now); state != secretspec.Active {
		return nil, unreadable(d.Secret, v, state)
	}
	return d.Value(ctx, v.GetVersion())
}

// Delete makes a version unreadable until it is undeleted.
func (d *Draft) Delete(v *pb.SecretVersion) {
	if v.GetState() == secretspec.Active || v.GetState() == secretspec.Expired {
		v.State, v.Deleted = secretspec.Deleted, timestamppb.New(d.Now)
	}
}

// Destroy removes the value of a version.
func (d *Draft) Destroy(v *pb.SecretVersion) {
	if v.GetState() == secretspec.Destroyed {
		return
	}
	v.State, v.Deleted = secretspec.Destroyed, timestamppb.New(d.Now)
	d.SetValue(v.GetVersion(), nil)
	if status := d.Secret.GetStatus(); v.GetVersion() == status.GetVersion() {
		status.Fields = nil
	}
}

// Undelete makes a deleted or expired version active. An expiry that has passed, or that came from the
// secret's TTL, starts again.
func (d *Draft) Undelete(v *pb.SecretVersion) error {
	if v.GetState() == secretspec.Destroyed {
		return fault.New(fault.Conflict, "version %d of secret %q is destroyed, so it cannot be restored", v.GetVersion(), d.Secret.GetName())
	}
	restart := v.GetState() == secretspec.Deleted && secretspec.ExpiresFromTTL(d.Secret, v)
	v.State, v.Deleted = secretspec.Active, nil
	if !restart && secretspec.State(v, d.Now) != secretspec.Expired {
		return nil
	}
	if kept := d.KeptExpiry(v); kept != nil {
		d.SetExpiry(v, kept, false)
		return nil
	}
	d.startTTL(v)
	return nil
}

// KeptExpiry returns the time at which the value of a version expires if it is merged, rolled back to or undeleted. It returns
// nil if the TTL of the secret decides, which starts again each time, like Vault's delete_version_after. An expiry that the
// writer chose is never dropped: if it has passed and the secret has no TTL, the value gets the same lifetime again.
func (d *Draft) KeptExpiry(v *pb.SecretVersion) *timestamppb.Timestamp {
	switch expires := v.GetExpires(); {
	case expires == nil || secretspec.ExpiresFromTTL(d.Secret, v):
		return nil
	case expires.AsTime().After(d.Now):
		return expires
	case d.through.lifetime(d.Secret) > 0:
		return nil
	default:
		return timestamppb.New(d.Now.Add(expires.AsTime().Sub(v.GetCreated().AsTime())))
	}
}

// startTTL makes a version expire after the TTL of the secret or its mount, or never if they have none.
func (d *Draft) startTTL(v *pb.SecretVersion) {
	v.Expires, v.ExpiresFromTtl = nil, nil
	if ttl := d.through.lifetime(d.Secret); ttl > 0 {
		d.SetExpiry(v, timestamppb.New(d.Now.Add(ttl)), true)
	}
}

// SetExpiry sets the time at which a version expires, and whether it came from the TTL of the secret.
func (d *Draft) SetExpiry(v *pb.SecretVersion, at *timestamppb.Timestamp, fromTTL bool) {
	v.Expires, v.ExpiresFromTtl = at, &fromTTL
}

// valueOps encrypts the changed values.
func (d *Draft) valueOps(ctx context.Context) ([]record.TxnOp, error) {
	var ops []record.TxnOp
	for _, version := range slices.Sorted(maps.Keys(d.values)) {
		op := record.TxnOp{Type: record.TxnDelete, Key: registry.SecretValueKey(d.at.key, version)}
		if value := d.values[version]; value != nil {
			var err error
			if op.Value, err = d.store.encrypt(ctx, d.at.binding(version), d.at.tenant, value); err != nil {
				return nil, err
			}
			op.Type = record.TxnPut
		}
		ops = append(ops, op)
	}
	return ops, nil
}
