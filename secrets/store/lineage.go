package store

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// AddWritten is Add for a value that a user writes. If the value keeps a credential that a webhook has
// yet to revoke, the version gets the ID of its rotation, which still identifies the credential after
// the other versions are destroyed. base is the version that the value was derived from, or nil.
func (d *Draft) AddWritten(ctx context.Context, value *pb.SecretValue, base *pb.SecretVersion) (*pb.SecretVersion, error) {
	id, err := d.rotationOf(ctx, value, base)
	if err != nil {
		return nil, err
	}
	v, err := d.Add(value)
	if err == nil {
		v.RotationId = id
	}
	return v, err
}

func (d *Draft) rotationOf(ctx context.Context, value *pb.SecretValue, base *pb.SecretVersion) (string, error) {
	versions, installed := d.Secret.GetStatus().GetVersions(), map[string]bool{}
	for _, v := range versions {
		if v.GetRotationId() != "" && v.GetRevokedBy() == secretspec.MethodWebhook && !v.GetRetired() {
			installed[v.GetRotationId()] = true
		}
	}
	field := cmp.Or(d.Secret.GetRotation().GetWebhook().GetPassword().GetField(), "password")
	password := value.GetFields()[field]
	if password == "" && installed[base.GetRotationId()] { // the endpoint may have returned the credential in other fields
		return base.GetRotationId(), nil
	}
	for _, v := range slices.Backward(versions) {
		if !installed[v.GetRotationId()] {
			continue
		}
		switch old, err := d.Earlier(ctx, v); {
		case err != nil:
			return "", err
		case old == nil:
		case password != "" && password == old.GetFields()[field], proto.Equal(value, old):
			return v.GetRotationId(), nil
		}
	}
	return "", nil
}

// Earlier returns the value of a version for a comparison with a new one, or nil if it cannot be read. A damaged
// version must not prevent a write, and after a concurrent write the edit is repeated.
func (d *Draft) Earlier(ctx context.Context, v *pb.SecretVersion) (*pb.SecretValue, error) {
	if v.GetState() == secretspec.Destroyed {
		return nil, nil
	}
	value, err := d.Value(ctx, v.GetVersion())
	if fault.Is(err, fault.Corrupt) || fault.Is(err, fault.Conflict) {
		return nil, nil
	}
	return value, err
}

// CheckNotRevoked rejects a value with a credential that rotation has revoked. It accepts that of the current version,
// so that other fields can always be written.
func (d *Draft) CheckNotRevoked(ctx context.Context, value *pb.SecretValue) error {
	method, status := secretspec.Method(d.Secret), d.Secret.GetStatus()
	revoked := func(v *pb.SecretVersion) bool { return v.GetRetired() && v.GetRevokedBy() == method }
	user, password := d.credential(value)
	if password == "" || !slices.ContainsFunc(status.GetVersions(), revoked) {
		return nil
	}
	for _, v := range slices.Backward(status.GetVersions()) {
		old, err := d.Earlier(ctx, v)
		if err != nil {
			return err
		}
		switch oldUser, oldPassword := d.credential(old); {
		case oldUser != user || oldPassword != password:
		case !revoked(v) || v.GetVersion() == status.GetVersion():
			return nil
		default:
			return fault.New(fault.Conflict, "cannot write secret %q: the value has the credential of version %d, which has been revoked",
				d.Secret.GetName(), v.GetVersion()).
				WithHint("create a new one with `supercluster secret rotate`; if you have made it valid again, first run "+
					"`supercluster secret destroy %s --version %d`", d.Secret.GetName(), v.GetVersion())
		}
	}
	return nil
}

// credential returns the fields of a value that the rotation method revokes.
func (d *Draft) credential(value *pb.SecretValue) (user, password string) {
	fields, r := value.GetFields(), d.Secret.GetRotation()
	if pg := r.GetPostgres(); pg != nil {
		user = cmp.Or(fields["user"], fields["username"], pg.GetRole())
	}
	return user, fields[cmp.Or(r.GetWebhook().GetPassword().GetField(), "password")]
}
