package vault

import (
	"context"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

const (
	overwriteHint = "--overwrite adds Vault's value as a new version"
	changedHere   = "it has changed here since the import, but not in Vault"
)

// lastImport returns the origin of the newest local version that was copied from this entry, and
// that version. Both are zero if there is none.
func (c *copier) lastImport() (last origin, local *pb.SecretVersion) {
	for _, v := range slices.Backward(c.local.GetStatus().GetVersions()) {
		if o := parseOrigin(v.GetMessage()); o.path == c.path() && o.accessor == c.mount.Accessor {
			return o, v
		}
	}
	return origin{}, nil
}

// plan returns the versions to write. It sets the result of the item if the secret is to be left alone.
func (c *copier) plan(ctx context.Context) ([]version, error) {
	current := secretspec.Version(c.local, 0)
	last, copied := c.lastImport()
	imported := copied != nil && copied.GetVersion() == current.GetVersion()
	if c.newest.value == nil {
		return c.planUnreadable(current == nil || imported, last), nil
	}
	if current == nil {
		return c.readable(time.Time{}), nil
	}
	state, compared := secretspec.State(current, time.Now()), false
	if state == secretspec.Active {
		stored, err := c.target.reveal(ctx, c.item.Name, current.GetVersion())
		if err != nil {
			return nil, err
		}
		compared, c.item.Verified = stored != nil, equal(stored, c.newest.value)
	}
	seen, versioned := last.is(c.newest.version), c.mount.versioned()
	switch {
	case imported && state == secretspec.Active && (seen && (c.item.Verified || !compared) || !versioned && c.item.Verified):
		c.noteEarlierVersions()
		return nil, nil
	case imported && !seen && (versioned || compared), c.Overwrite && !c.item.Verified:
		if c.item.Verified = false; !imported {
			return c.planReplacement(current.GetVersion(), last)
		}
		return c.readable(last.created), nil
	case c.item.Verified:
		c.item.Result = Unchanged
		c.item.note("the secret here has the same value, and keeps its own settings")
	case imported && state != secretspec.Active:
		c.item.skipUnlessOverwritten("the imported version is %s here", state)
	case imported && !compared:
		c.item.skipUnlessOverwritten("it was imported before; detecting a change in KV version 1 requires reveal")
	case seen && !imported:
		c.item.skipUnlessOverwritten(changedHere)
	case !versioned && copied != nil:
		return nil, c.skipIfOnlyChangedHere(ctx, copied)
	default:
		return nil, fault.New(fault.Exists, "version %d of the secret here was not imported from this path", current.GetVersion()).WithHint(overwriteHint)
	}
	return nil, nil
}

// skipIfOnlyChangedHere handles a secret of KV version 1 that has a newer version here than the one
// that was copied. Vault has no version numbers for it, so its value is compared with that copy.
func (c *copier) skipIfOnlyChangedHere(ctx context.Context, copied *pb.SecretVersion) error {
	if state := secretspec.State(copied, time.Now()); state != secretspec.Active {
		return fault.New(fault.Exists, "it has changed here, and the imported version is %s, so a change in Vault cannot be ruled out", state).WithHint(overwriteHint)
	}
	switch stored, err := c.target.reveal(ctx, c.item.Name, copied.GetVersion()); {
	case err != nil:
		return err
	case stored == nil:
		c.item.skipUnlessOverwritten("it has changed here since the import; detecting a change in KV version 1 requires reveal")
	case equal(stored, c.newest.value):
		c.item.skipUnlessOverwritten(changedHere)
	default:
		return fault.New(fault.Exists, "it has changed both here and in Vault since the import").WithHint(overwriteHint)
	}
	return nil
}

// planReplacement overwrites a version that was not imported. It adds one version only, so that the
// replaced one is retained and is the one that a rollback restores.
func (c *copier) planReplacement(replaced uint64, last origin) ([]version, error) {
	if c.settings == nil && c.local.GetMaxVersions() == 1 {
		return nil, fault.New(fault.Conflict, "overwriting would destroy version %d, because the secret here keeps one version", replaced).
			WithHint("raise the limit with `supercluster secret put --max-versions 2`")
	}
	c.replaces = true
	c.item.note("replaces version %d, which was not imported from this path", replaced)
	if earlier := len(c.readable(last.created)) - 1; earlier > 0 {
		c.item.note("earlier versions that were left out, so that a rollback restores it: %d", earlier)
	}
	return c.versions[len(c.versions)-1:], nil
}

// planUnreadable handles a secret whose current version in Vault is missing, deleted or destroyed. An
// import does not delete what an earlier import copied, unless it adds versions or that import stopped
// before it could.
func (c *copier) planUnreadable(mayWrite bool, last origin) []version {
	if len(c.versions) == 0 {
		c.item.skip("it has only metadata in Vault")
		return nil
	}
	c.item.note("its current version is %s in Vault", c.versions[len(c.versions)-1].state(time.Now()))
	if c.AllVersions && mayWrite {
		if missing := c.readable(last.created); len(missing) > 0 {
			return missing
		}
	}
	active := secretspec.State(secretspec.Version(c.local, 0), time.Now()) == secretspec.Active
	if active && mayWrite && last.outdated {
		return nil // write deletes it
	}
	if c.item.Result = Skipped; active {
		c.item.differs = true
		c.item.note("the secret here is still readable")
	}
	return nil
}

// noteEarlierVersions reports versions that cannot be added, because a later one was copied first.
func (c *copier) noteEarlierVersions() {
	oldest := c.local.GetStatus().GetVersions()[0]
	first := parseOrigin(oldest.GetMessage())
	if c.AllVersions && oldest.GetVersion() == 1 && slices.ContainsFunc(c.versions, func(v version) bool {
		return v.Created.Before(first.created) && v.state(time.Now()) == secretspec.Active
	}) {
		c.item.note("versions before %d were left out, because a later one was imported first", first.number)
	}
}

// noteWithdrawn reports the versions that an import has copied and that are still readable here, although they have since been
// deleted or destroyed in Vault. A leaked value that is destroyed during a migration must not go unnoticed.
func (c *copier) noteWithdrawn() {
	now := time.Now()
	var readable []uint64
	for _, local := range c.local.GetStatus().GetVersions() {
		o := parseOrigin(local.GetMessage())
		if o.path != c.path() || o.accessor != c.mount.Accessor || secretspec.State(local, now) != secretspec.Active {
			continue
		}
		if c.withdrew(o, now) {
			readable = append(readable, local.GetVersion())
		}
	}
	if len(readable) > 0 {
		c.item.differs = true
		c.item.note("deleted or destroyed in Vault, but readable here until you run `secret delete` or `secret destroy` with --version %s",
			secretspec.JoinVersions(readable))
	}
}

// withdrew reports whether an earlier version was deleted or destroyed in Vault, by itself or with a secret that was then created
// again. A version that exceeded max_versions does not count, and planUnreadable reports the current one.
func (c *copier) withdrew(o origin, now time.Time) bool {
	if o.number == 0 || len(c.versions) == 0 {
		return false
	}
	current := c.versions[len(c.versions)-1]
	i := slices.IndexFunc(c.versions, func(v version) bool { return v.Number == o.number })
	if i < 0 {
		return o.number > current.Number
	}
	return !o.is(c.versions[i]) || !o.is(current) && c.versions[i].state(now) != secretspec.Active
}
