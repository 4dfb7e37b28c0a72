package vault

import (
	"context"

	"supercluster/internal/base/fault"
)

// requireListener keeps a verification without Options.Logins from passing if it leaves out imported roles or keys.
func (im *importer) requireListener(ctx context.Context) error {
	switch states, err := im.target.loadLedger(ctx); {
	case ends(err):
		return err
	case err != nil:
		im.warn("roles and keys may have been imported, and are not compared without --logins-to: %v", err)
	case len(states) > 0:
		return im.addFailure("auth/", fault.Field("--logins-to", "is required to compare the policies, roles and keys that were imported"))
	}
	return nil
}

// isDifference reports whether the result of a dry run means that the two sides differ.
func (i *Item) isDifference() bool {
	switch i.Result {
	case Copied:
		return true
	case Unchanged, Skipped:
		return i.differs
	case Failed:
		return fault.Is(i.err, fault.Exists) || fault.Is(i.err, fault.Conflict) || i.Access != nil && len(i.Access.Gains) > 0
	}
	return false
}

// verdict returns the result of a verification in which no item has failed.
func (r *Report) verdict() error {
	switch {
	case !r.VerifyOnly:
	case r.Different > 0:
		return fault.New(fault.Conflict, "%d of %d items differ", r.Different, len(r.Items)).WithHint("the report has the differences")
	case r.Unverified > 0:
		return fault.New(fault.Denied, "%d of %d items could not be verified", r.Unverified, len(r.Items)).
			WithHint("the report says what the Vault token cannot read")
	}
	return nil
}
