package client

import (
	"context"
	"fmt"
	"maps"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// A Secret is one version of a secret. It is immutable, so fields that belong together, such as a
// user and a password, are consistent if they are read from the same Secret. Printing, logging or
// marshaling it shows no value.
type Secret struct {
	// Name is the name of the secret.
	Name string
	// Version is the number of the version. It is 0 if there is no value.
	Version uint64
	// Expires is when the version expires. It is zero if it does not.
	Expires time.Time `json:",omitzero"`

	// fields is a function because reflection cannot look into one. Methods such as String would not
	// be enough: fmt ignores them for a Secret in an unexported field.
	fields func() map[string]string
}

// Exists reports whether the secret has a value.
func (s Secret) Exists() bool { return s.fields != nil }

// Field returns the exact bytes of a field, which need not be UTF-8, and whether it exists.
func (s Secret) Field(name string) (string, bool) {
	value, ok := s.shared()[name]
	return value, ok
}

// Bytes is like [Secret.Field], but returns a copy that the caller can modify.
func (s Secret) Bytes(name string) ([]byte, bool) {
	if value, ok := s.Field(name); ok {
		return []byte(value), true
	}
	return nil, false
}

// Fields returns a new map with all fields. It is nil if there is no value.
func (s Secret) Fields() map[string]string { return maps.Clone(s.shared()) }

// String returns the name and the version.
func (s Secret) String() string {
	if !s.Exists() {
		return fmt.Sprintf("secret %q (no value)", s.Name)
	}
	return fmt.Sprintf("secret %q (version %d)", s.Name, s.Version)
}

func (s Secret) shared() map[string]string {
	if s.fields == nil {
		return nil
	}
	return s.fields()
}

func (s Secret) expired() bool { return !s.Expires.IsZero() && !time.Now().Before(s.Expires) }

func (s Secret) expiryError() error {
	return fault.New(fault.NotFound, "version %d of secret %q is expired", s.Version, s.Name)
}

// Secret reads the current version of a secret from a server. It fails with [ErrNotFound] if that
// version is deleted or has expired. Each call is recorded in the audit log.
func (c *Client) Secret(ctx context.Context, name string) (Secret, error) {
	return c.reveal(ctx, &pb.RevealSecretRequest{Name: name})
}

// SecretVersion is [Client.Secret] for a given version.
func (c *Client) SecretVersion(ctx context.Context, name string, version uint64) (Secret, error) {
	if version == 0 {
		return Secret{}, fault.Field("version", "must be at least 1")
	}
	return c.reveal(ctx, &pb.RevealSecretRequest{Name: name, Version: version})
}

// PreviousSecret is [Client.Secret] for the version that the last rotation replaced. It fails with
// [ErrNotFound] once the overlap period of that version has ended.
func (c *Client) PreviousSecret(ctx context.Context, name string) (Secret, error) {
	return c.reveal(ctx, &pb.RevealSecretRequest{Name: name, Previous: true})
}

func (c *Client) reveal(ctx context.Context, request *pb.RevealSecretRequest) (Secret, error) {
	if c.hub.ctx.Err() != nil {
		return Secret{}, errClosed
	}
	if request.GetName() == "" {
		return Secret{}, fault.Field("name", "must not be empty")
	}
	request.Tenant, request.Namespace = c.config.Tenant, c.config.Namespace
	var r *pb.RevealSecretResponse
	err := c.call(ctx, func(ctx context.Context) (err error) {
		r, err = pb.NewSecretServiceClient(c).RevealSecret(ctx, request)
		return err
	})
	if err != nil {
		return Secret{}, err
	}
	fields := map[string]string{}
	maps.Copy(fields, r.GetValue().GetFields())
	for name, value := range r.GetValue().GetBinaryFields() {
		fields[name] = string(value)
	}
	s := Secret{Name: request.GetName(), Version: r.GetVersion().GetVersion(), fields: func() map[string]string { return fields }}
	if expires := r.GetVersion().GetExpires(); expires != nil {
		s.Expires = expires.AsTime()
	}
	if s.expired() {
		return Secret{}, s.expiryError()
	}
	return s, nil
}

// IfVersion makes [Client.PutSecret] fail unless version is the current version. With 0, the secret
// must not have a value yet.
func IfVersion(version uint64) WriteOption {
	return func(o *writeOptions) { o.secret.version = &version }
}

// ExpiresIn makes the version that [Client.PutSecret] writes expire after d.
func ExpiresIn(d time.Duration) WriteOption {
	return func(o *writeOptions) { o.secret.ttl = durationpb.New(d) }
}

// Merge makes [Client.PutSecret] keep the other fields of the current version.
func Merge() WriteOption { return func(o *writeOptions) { o.secret.merge = true } }

// secretWriteOptions are the options that apply only to secrets.
type secretWriteOptions struct {
	version *uint64
	ttl     *durationpb.Duration
	merge   bool
}

// PutSecret writes a new version of a secret, and returns its number. A value can contain any bytes.
// The write is applied at most once, even if it is retried.
func (c *Client) PutSecret(ctx context.Context, name string, fields map[string]string, opts ...WriteOption) (version uint64, err error) {
	if c.hub.ctx.Err() != nil {
		return 0, errClosed
	}
	o := collect(opts)
	if o.lease != 0 || o.fence != nil {
		return 0, fault.New(fault.Invalid, "WithLease and Fence do not apply to a secret")
	}
	if o.revision != 0 || o.absent {
		return 0, fault.New(fault.Invalid, "IfRevision does not apply to a secret").WithHint("use IfVersion")
	}
	value := &pb.SecretValue{Fields: map[string]string{}, BinaryFields: map[string][]byte{}}
	for field, text := range fields {
		switch {
		case !utf8.ValidString(field):
			return 0, fault.Field("fields", "a field name must be valid UTF-8")
		case utf8.ValidString(text):
			value.Fields[field] = text
		default:
			value.BinaryFields[field] = []byte(text)
		}
	}
	err = c.write(ctx, o.message, func(ctx context.Context, options *pb.WriteOptions) error {
		r, err := pb.NewSecretServiceClient(c).PutSecret(ctx, &pb.PutSecretRequest{
			Tenant: c.config.Tenant, Namespace: c.config.Namespace, Name: name, Value: value,
			Merge: o.secret.merge, ExpectVersion: o.secret.version, Ttl: o.secret.ttl, Options: options,
		})
		version = r.GetSecret().GetStatus().GetVersion()
		return err
	})
	return version, err
}
