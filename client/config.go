package client

import (
	"cmp"
	"context"
	"encoding/json"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/protocol/batch"
)

// A WriteOption changes a write of a config entry, a key or a secret.
type WriteOption func(*writeOptions)

type writeOptions struct {
	message  string
	revision uint64
	absent   bool
	secret   secretWriteOptions
	lease    int64
	fence    *fence
}

// IfRevision makes a write fail with [ErrConflict] unless the entry is at a revision. With 0, a put
// fails with [ErrExists] if the entry exists. For a key, or together with [Fence], that error is
// ErrConflict too.
func IfRevision(revision uint64) WriteOption {
	return func(o *writeOptions) { o.revision, o.absent = revision, revision == 0 }
}

// Message records the reason for a write in the history of the entry.
func Message(text string) WriteOption { return func(o *writeOptions) { o.message = text } }

func collect(opts []WriteOption) (o writeOptions) {
	for _, opt := range opts {
		opt(&o)
	}
	return o
}

// configOptions is collect for a config entry.
func configOptions(opts []WriteOption) (writeOptions, error) {
	o := collect(opts)
	if o.secret != (secretWriteOptions{}) {
		return o, fault.New(fault.Invalid, "IfVersion, ExpiresIn and Merge apply only to secrets")
	}
	if o.lease != 0 {
		return o, fault.New(fault.Invalid, "WithLease applies only to PutKey")
	}
	return o, nil
}

// GetConfig reads an entry from a server, in its stored format. If the region has an override of the
// entry, that is returned, and Source.OverrideExpires is set.
func (c *Client) GetConfig(ctx context.Context, name string) (entry *pb.Config, err error) {
	return c.getConfig(ctx, name, false)
}

// GetStoredConfig is like [Client.GetConfig], but ignores overrides. Use it to change an entry and write it back.
func (c *Client) GetStoredConfig(ctx context.Context, name string) (entry *pb.Config, err error) {
	return c.getConfig(ctx, name, true)
}

func (c *Client) getConfig(ctx context.Context, name string, ignoreOverrides bool) (entry *pb.Config, err error) {
	if c.hub.ctx.Err() != nil {
		return nil, errClosed
	}
	err = c.call(ctx, func(ctx context.Context) error {
		r, err := pb.NewConfigServiceClient(c).GetConfig(ctx, &pb.GetConfigRequest{
			Tenant: c.config.Tenant, Namespace: c.config.Namespace, Name: name, IgnoreOverrides: ignoreOverrides,
		})
		entry = r.GetConfig()
		return err
	})
	return entry, err
}

// PutConfig writes the value and the format of an entry, and returns the revision of the write. An
// empty tenant or namespace means that of the client. The write is applied at most once, even if it
// is retried.
func (c *Client) PutConfig(ctx context.Context, entry *pb.Config, opts ...WriteOption) (revision uint64, err error) {
	if c.hub.ctx.Err() != nil {
		return 0, errClosed
	}
	o, err := configOptions(opts)
	if err != nil {
		return 0, err
	}
	if entry.GetSource().GetOverrideExpires() != nil {
		return 0, fault.New(fault.Invalid, "the entry %q was read from an override, which applies only in one region", entry.GetName()).
			WithHint("read it with GetStoredConfig, or clear its Source to store this value in every region")
	}
	entry = &pb.Config{
		Tenant: cmp.Or(entry.GetTenant(), c.config.Tenant), Namespace: cmp.Or(entry.GetNamespace(), c.config.Namespace),
		Name: entry.GetName(), Value: entry.GetValue(), Format: entry.GetFormat(),
	}
	if o.fence != nil {
		return c.writeFenced(ctx, entry, &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: entry.GetName(), Value: entry.GetValue(), Format: entry.GetFormat()}}}, &o)
	}
	err = c.write(ctx, o.message, func(ctx context.Context, options *pb.WriteOptions) error {
		r, err := pb.NewConfigServiceClient(c).PutConfig(ctx, &pb.PutConfigRequest{
			Config: entry, ExpectRevision: o.revision, CreateOnly: o.absent, Options: options,
		}, batch.OmitConfig{})
		revision = r.GetHeader().GetRevision()
		return err
	})
	return revision, err
}

// PutJSON is [Client.PutConfig] for a value that it encodes with encoding/json.
func (c *Client) PutJSON(ctx context.Context, name string, value any, opts ...WriteOption) (revision uint64, err error) {
	text, err := json.Marshal(value)
	if err != nil {
		return 0, fault.Wrap(fault.Invalid, err, "the value of %q has no JSON form", name)
	}
	return c.PutConfig(ctx, &pb.Config{Name: name, Value: text, Format: pb.Format_FORMAT_JSON}, opts...)
}

// DeleteConfig deletes an entry and returns the revision of the write.
func (c *Client) DeleteConfig(ctx context.Context, name string, opts ...WriteOption) (revision uint64, err error) {
	if c.hub.ctx.Err() != nil {
		return 0, errClosed
	}
	o, err := configOptions(opts)
	if err != nil {
		return 0, err
	}
	if o.absent {
		return 0, fault.New(fault.Invalid, "IfRevision(0) does not apply to a delete")
	}
	if o.fence != nil {
		entry := &pb.Config{Tenant: c.config.Tenant, Namespace: c.config.Namespace, Name: name}
		return c.writeFenced(ctx, entry, &pb.TxnOp{Op: &pb.TxnOp_Delete_{Delete: &pb.TxnOp_Delete{Name: name}}}, &o)
	}
	err = c.write(ctx, o.message, func(ctx context.Context, options *pb.WriteOptions) error {
		r, err := pb.NewConfigServiceClient(c).DeleteConfig(ctx, &pb.DeleteConfigRequest{
			Tenant: c.config.Tenant, Namespace: c.config.Namespace, Name: name, ExpectRevision: o.revision, Options: options,
		})
		revision = r.GetHeader().GetRevision()
		return err
	})
	return revision, err
}

// call runs unary calls within Config.Timeout. If they time out, the next call goes to another server.
func (c *Client) call(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	at := c.index()
	err := f(ctx)
	if fault.Is(err, fault.Deadline) || fault.Is(err, fault.OutcomeUnknown) {
		c.advance(at)
	}
	return concise(err)
}

// write is call for a write, which gets a request ID.
func (c *Client) write(ctx context.Context, message string, f func(context.Context, *pb.WriteOptions) error) error {
	return c.call(ctx, func(ctx context.Context) error {
		options := &pb.WriteOptions{Message: message}
		if err := c.PrepareWrite(ctx, options); err != nil {
			return err
		}
		return f(ctx, options)
	})
}
