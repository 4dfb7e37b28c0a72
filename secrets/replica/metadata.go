package replica

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
	"supercluster/upgrade/normalize"
)

const (
	// maxAuthor limits the author of a version, in bytes: a principal and the regions that it came through.
	maxAuthor = 4096
	// maxVersion leaves room for the versions that are written after an adoption.
	maxVersion = 1 << 53
)

var (
	rotationID = regexp.MustCompile(`^([0-9a-f]{16})?$`)
	// methodName also matches the rotation methods of a later release.
	methodName = regexp.MustCompile(`^[a-z_]{0,32}$`)
)

// shared returns the part of a secret's metadata that other regions get. It lists what is included, so
// that a new setting stays in its region.
func shared(m *pb.Secret) *pb.Secret {
	status := m.GetStatus()
	return proto.CloneOf(&pb.Secret{
		Description: m.GetDescription(), Labels: m.GetLabels(), MaxVersions: m.GetMaxVersions(), RequireVersion: m.GetRequireVersion(), Ttl: m.GetTtl(),
		VaultMount: m.GetVaultMount(),
		Status: &pb.SecretStatus{
			Version: status.GetVersion(), Fields: status.GetFields(), Versions: status.GetVersions(), Created: status.GetCreated(),
			PausedRotation: status.GetPausedRotation(), TenantBound: status.GetTenantBound(),
		},
	})
}

// accept validates the metadata from another region, and returns its shared part.
func accept(received *pb.Secret) (*pb.Secret, error) {
	m := &pb.Secret{}
	encoded, err := proto.Marshal(shared(received))
	// Fields that this release does not know cannot be validated.
	if err != nil || (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(encoded, m) != nil {
		return nil, fault.New(fault.Invalid, "the metadata of the secret is invalid")
	}
	status, versions := m.GetStatus(), m.GetStatus().GetVersions()
	if len(versions) > secretspec.MaxVersions || len(status.GetFields()) > secretspec.MaxFields || !validTimes(status.GetCreated()) {
		return nil, fault.New(fault.Invalid, "the status of the secret is invalid")
	}
	var last uint64
	for _, v := range versions {
		if v.GetVersion() <= last || !validVersion(v) {
			return nil, fault.New(fault.Invalid, "version %d of the secret is invalid", v.GetVersion())
		}
		last = v.GetVersion()
	}
	if last != status.GetVersion() {
		return nil, fault.New(fault.Invalid, "the current version of the secret is not its last")
	}
	normalize.Message(status.GetPausedRotation())
	if secretspec.Check(&pb.Secret{Rotation: status.GetPausedRotation()}) != nil {
		status.PausedRotation = nil // the method of a later release must not keep the values from the copy
	}
	names := &pb.SecretValue{}
	for _, name := range status.GetFields() {
		secretspec.SetField(names, name, nil)
	}
	status.Fields = secretspec.FieldNames(names)
	return m, cmp.Or(secretspec.CheckValue(names), secretspec.Check(m), valid.Line("vault_mount", m.GetVaultMount(), valid.MaxConfigName))
}

func validVersion(v *pb.SecretVersion) bool {
	return slices.Contains([]string{secretspec.Active, secretspec.Deleted, secretspec.Expired, secretspec.Destroyed}, v.GetState()) &&
		v.GetVersion() <= maxVersion && rotationID.MatchString(v.GetRotationId()) && methodName.MatchString(v.GetRevokedBy()) &&
		v.GetCreated() != nil && validTimes(v.GetCreated(), v.GetExpires(), v.GetDeleted(), v.GetValidUntil()) &&
		valid.Text("author", v.GetAuthor(), maxAuthor) == nil && valid.Text("message", v.GetMessage(), registry.MaxDescription) == nil
}

func validTimes(all ...*timestamppb.Timestamp) bool {
	return !slices.ContainsFunc(all, func(t *timestamppb.Timestamp) bool { return t != nil && !t.IsValid() })
}

// holds reports whether a copy has the value of a version of its home.
func holds(local *pb.Secret, v *pb.SecretVersion) bool {
	have := secretspec.Version(local, v.GetVersion())
	return have.GetState() == secretspec.Active && proto.Equal(have.GetCreated(), v.GetCreated())
}

// olderThan reports whether the current version of a secret was written before that of another.
func olderThan(m, other *pb.Secret) bool {
	return secretspec.Version(m, 0).GetCreated().AsTime().Before(secretspec.Version(other, 0).GetCreated().AsTime())
}

// merge returns the metadata of a copy, given that of its home. An active version is listed only if the
// copy holds its value or gets it now, as one of values. While the value of the current version is
// missing, the copy stays at its version. The result is nil if there is nothing to create a copy from.
func merge(local, home *pb.Secret, values map[uint64]*pb.SecretValue, now time.Time) *pb.Secret {
	next := proto.CloneOf(home)
	status := next.GetStatus()
	secretspec.MarkExpired(next, now)
	status.Versions = slices.DeleteFunc(status.GetVersions(), func(v *pb.SecretVersion) bool {
		return v.GetState() == secretspec.Active && values[v.GetVersion()] == nil && !holds(local, v)
	})
	if status.GetVersion() == 0 || secretspec.Version(next, 0) != nil {
		return next
	}
	if local == nil {
		return nil
	}
	status.Version, status.Fields = local.GetStatus().GetVersion(), local.GetStatus().GetFields()
	status.Versions = slices.DeleteFunc(status.GetVersions(), func(v *pb.SecretVersion) bool { return v.GetVersion() > status.GetVersion() })
	return next
}
