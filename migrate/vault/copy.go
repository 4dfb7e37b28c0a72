package vault

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// copier imports one secret.
type copier struct {
	*importer
	entry
	item *Item

	// versions are those in Vault, oldest first, and settings is nil if Vault's are not known.
	versions []version
	settings *pb.SecretSettings
	// newest is the content of the last version. Its value is nil if that cannot be read.
	newest content
	// local is the secret in the target, or nil.
	local *pb.Secret
	// replaces is set if the current local version was not imported, and must be kept for a rollback.
	replaces bool
}

// copy gives the item a result, or returns why it failed.
func (c *copier) copy(ctx context.Context) (err error) {
	if err := secretspec.Name("name", c.item.Name); err != nil {
		return err
	}
	if err := c.readSource(ctx); fault.Is(err, fault.NotFound) {
		c.item.skip("it was deleted in Vault")
		return nil
	} else if err != nil {
		return err
	}
	if err := c.locate(ctx); err != nil {
		return err
	}
	if err := c.spareOnly[c.mount.Path]; err != nil && secretspec.SpareMount(c.item.Name) == "" {
		return err
	}
	if home := c.local.GetStatus().GetHome(); home != "" {
		return fault.New(fault.NotHome, "a read-only copy from region %q has this name", home)
	}
	if c.item.itself = c.readsItself(); c.item.itself {
		c.item.Result = Unchanged
		return nil
	}
	c.noteWithdrawn()
	missing, err := c.plan(ctx)
	if err != nil || c.item.Result != "" {
		return err
	}
	if c.mayBeBuiltIn() { // the policies for secret/ must not reach the new value
		*c.item, c.local, c.replaces = Item{Source: c.item.Source, Name: c.spareName(c.entry)}, nil, false
		if missing, err = c.plan(ctx); err != nil || c.item.Result != "" {
			return err
		}
	}
	if len(missing) > 0 {
		if err := c.mayWrite(c.entry); err != nil {
			return err
		}
	}
	c.item.New = c.local == nil
	return c.write(ctx, missing)
}

func (c *copier) readSource(ctx context.Context) (err error) {
	if c.mount.versioned() {
		m, versions, err := c.source.metadata(ctx, c.mount, c.key)
		switch {
		case err == nil:
			return c.useMetadata(ctx, m, versions)
		case !fault.Is(err, fault.Denied):
			return err
		case c.AllVersions:
			return fault.New(fault.Denied, "cannot read the list of versions: %v", err)
		}
	}
	if c.newest, err = c.source.content(ctx, c.mount, c.key, 0); err != nil {
		return err
	}
	if c.versions = []version{c.newest.version}; c.mount.versioned() {
		c.item.note("its settings were not copied, because the Vault token cannot read its metadata")
	}
	return nil
}

func (c *copier) useMetadata(ctx context.Context, m *metadata, versions []version) (err error) {
	c.versions, c.settings = versions, toSettings(m, c.mount.config)
	if n := c.settings.GetMaxVersions(); n > secretspec.MaxVersions {
		c.settings.MaxVersions = secretspec.MaxVersions
		c.item.note("max_versions is %d instead of %d", secretspec.MaxVersions, n)
	}
	if err := secretspec.Check(&pb.Secret{Name: c.item.Name, Labels: c.settings.GetLabels()}); err != nil || len(versions) == 0 {
		return err
	}
	if last := versions[len(versions)-1]; last.state(time.Now()) == secretspec.Active {
		c.newest, err = c.source.content(ctx, c.mount, c.key, last.Number)
		c.newest.version = last
	}
	return err
}

// write adds versions and updates the settings.
func (c *copier) write(ctx context.Context, missing []version) error {
	withdraw := c.newest.value == nil // an earlier version must not be readable as the current one
	if withdraw && !c.target.mayDelete(ctx, c.item.Name) {
		return fault.New(fault.Denied, "marking the newest copied version as deleted requires the verb delete")
	}
	if withdraw {
		c.item.note("the newest copied version is marked as deleted")
	}
	changed := differences(c.local, c.settings)
	if c.DryRun && len(missing)+len(changed) > 0 && !c.target.mayPut(ctx, c.item.Name) {
		return fault.New(fault.Denied, "writing it requires the verb put")
	}
	if c.item.Result = Copied; len(missing) == 0 && len(changed) == 0 && !withdraw {
		c.item.Result = Unchanged
	}
	if c.local != nil && len(changed) > 0 {
		c.item.note("takes %s from Vault", strings.Join(changed, ", "))
	}
	for _, v := range missing {
		if err := c.addVersion(ctx, v); err != nil {
			return err
		}
	}
	if c.DryRun {
		return nil
	}
	if changed = differences(c.local, c.settings); len(changed) > 0 {
		request := &pb.PutSecretRequest{Settings: only(c.settings, changed), Update: changed}
		if err := c.put(ctx, request, "imported the settings from Vault"); err != nil {
			return err
		}
	}
	if len(missing) > 0 && !c.item.Verified {
		c.item.note("not read back, because that requires reveal")
	}
	if withdraw {
		return c.target.deleteCurrent(ctx, c.item.Name, c.local.GetStatus().GetVersion())
	}
	return nil
}

func (c *copier) addVersion(ctx context.Context, v version) (err error) {
	from := c.newest
	if v.Number != from.Number || from.value == nil {
		if from, err = c.source.content(ctx, c.mount, c.key, v.Number); err != nil {
			return err
		}
	}
	if c.DryRun {
		c.item.Versions++
		return nil
	}
	request, settings := &pb.PutSecretRequest{Value: from.value}, proto.CloneOf(c.settings)
	if at := v.expires(); !at.IsZero() {
		// Without the settings, the secret here has no TTL that could start again.
		request.Expires, request.ExpiresFromTtl = timestamppb.New(at), settings != nil
	} else if settings != nil {
		settings.Ttl = nil // the version is older than that setting, so it does not expire
	}
	if c.replaces && settings.GetMaxVersions() == 1 {
		settings.MaxVersions = 2 // lowering it afterwards removes nothing until the next version is written
	}
	request.Update = differences(c.local, settings)
	request.Settings = only(settings, request.GetUpdate())
	if err := c.put(ctx, request, origin{c.path(), c.mount.Accessor, v.Number, v.Created, c.newest.value == nil}.String()); err != nil {
		return err
	}
	c.item.Versions++
	stored, err := c.target.reveal(ctx, c.item.Name, c.local.GetStatus().GetVersion())
	if c.item.Verified = equal(stored, from.value); stored != nil && !c.item.Verified {
		return fault.New(fault.Corrupt, "the value that was read back differs from the value in Vault")
	}
	return err
}

// put writes on the condition that nobody else has written a version.
func (c *copier) put(ctx context.Context, request *pb.PutSecretRequest, message string) error {
	request.Name, request.ExpectVersion = c.item.Name, new(c.local.GetStatus().GetVersion())
	request.Force = true // max_versions follows Vault
	m, err := c.target.put(ctx, request, message)
	if err == nil {
		c.local = m
	}
	return err
}

// equal reports whether a stored value, which is nil if it is not known, has the same fields and types.
func equal(stored, value *pb.SecretValue) bool {
	return stored != nil && value != nil && proto.Equal(stored, value)
}

// readable returns the versions to copy that were written in Vault after a time.
func (c *copier) readable(after time.Time) []version {
	if !c.AllVersions {
		return c.versions[len(c.versions)-1:]
	}
	var all []version
	unreadable := 0
	for i, v := range c.versions {
		switch last := i == len(c.versions)-1; {
		case !v.Created.After(after) && (!last || c.newest.value == nil):
		case v.state(time.Now()) == secretspec.Active:
			all = append(all, v)
		default:
			unreadable++
		}
	}
	if unreadable > 0 {
		c.item.note("deleted or destroyed versions that were left out: %d", unreadable)
	}
	if extra := len(all) - secretspec.MaxVersions; extra > 0 {
		c.item.note("older versions that were left out: %d", extra)
		all = slices.Delete(all, 0, extra)
	}
	return all
}
