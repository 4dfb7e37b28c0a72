package vault

import (
	"fmt"
	"strings"

	"supercluster/internal/base/fault"
)

// The results of an item.
const (
	Copied    = "copied"
	Unchanged = "unchanged"
	Skipped   = "skipped"
	Failed    = "failed"
	// Different is the result of Options.Verify for an item that is not the same on both sides.
	Different = "different"
)

// Report is the result of an import. In a dry run, it is what an import would do.
type Report struct {
	DryRun    bool `json:"dry_run"`
	Copied    int  `json:"copied"`
	Unchanged int  `json:"unchanged"`
	Skipped   int  `json:"skipped"`
	Failed    int  `json:"failed"`
	// VerifyOnly is set by Options.Verify, which alone gives items the result Different.
	VerifyOnly bool `json:"verify_only"`
	Different  int  `json:"different"`
	// Unverified is the number of roles whose comparison is incomplete. They also have one of the results.
	Unverified int `json:"unverified"`
	// Items is sorted by source.
	Items []Item `json:"items"`
	// Mounts has the KV mounts that the Vault API serves at the same paths as Vault, other than secret/.
	Mounts []Mount `json:"mounts"`
	// OtherMounts were left because they are not KV mounts.
	OtherMounts []OtherMount `json:"other_mounts"`
	Warnings    []string     `json:"warnings"`
}

// Item is a secret, a folder that could not be listed, a transit key, the settings of a mount, or a policy,
// login method or role.
type Item struct {
	// Source is the path in Vault, as `vault kv get` takes it.
	Source string `json:"source"`
	// Name is the name of the secret. It is empty for anything else.
	Name   string `json:"name"`
	Result string `json:"result"`
	// New is true if the import creates the secret, which includes one that was destroyed here.
	New bool `json:"new"`
	// Versions is the number of versions that were written.
	Versions int `json:"versions"`
	// Verified is true if the secret was read back and its value is equal to Vault's.
	Verified bool `json:"verified"`
	// Reason explains the result, and states what was not copied.
	Reason string `json:"reason"`
	// Access is set for a role.
	Access *Access `json:"access,omitempty"`

	// differs is set if an item that an import leaves alone is not the same on both sides.
	differs bool
	// notice ends the reason. It says what the import has done to a role that gains access, or what follows from leaving a key.
	notice string
	err    error
	// itself is set if the source has the same version, not the original of a copy.
	itself bool
	// yields is set if a secret of the root mount has the same usual name.
	yields bool
}

// OtherMount is a secrets engine that cannot be imported.
type OtherMount struct {
	Path string `json:"path"`
	Type string `json:"type"`
}

func (i *Item) note(format string, args ...any) {
	if i.Reason != "" {
		i.Reason += "; "
	}
	i.Reason += fmt.Sprintf(format, args...)
}

func (i *Item) skip(format string, args ...any) {
	i.Result = Skipped
	i.note(format, args...)
}

// skipUnlessOverwritten skips a secret whose value here may not be that of Vault.
func (i *Item) skipUnlessOverwritten(format string, args ...any) {
	i.differs = true
	i.skip("%s (%s)", fmt.Sprintf(format, args...), overwriteHint)
}

func (i *Item) fail(err error) {
	i.Result, i.New, i.Verified, i.err = Failed, false, false, err
	if e, ok := fault.As(err); ok {
		i.note("%s", e.Text())
	} else {
		i.note("%v", err)
	}
}

// noteAccess adds the comparison of a role to the reason.
func (i *Item) noteAccess() {
	a := i.Access
	if a == nil {
		a = newAccess()
	}
	if len(a.Gains) > 0 {
		i.note("gains %s", listDifferences(a.Gains))
	}
	if len(a.Gains) > 0 && a.Disabled {
		i.note("nobody can log in with it here")
	}
	if i.notice != "" {
		i.note("%s", i.notice)
	}
	if len(a.Losses) > 0 {
		i.note("loses %s", listDifferences(a.Losses))
	}
	if len(a.Unverified) > 0 {
		i.note("unverified: %s", strings.Join(a.Unverified, ", "))
	}
}

// count fills in the totals, and returns an error of the kind of the first failure.
func (r *Report) count() error {
	var first error
	for i := range r.Items {
		item := &r.Items[i]
		if r.VerifyOnly && item.isDifference() {
			if item.Result == Copied {
				item.note("an import would write it")
			}
			item.Result, item.New = Different, false
		}
		if item.Access != nil && len(item.Access.Unverified) > 0 {
			r.Unverified++
		}
		switch item.Result {
		case Different:
			r.Different++
		case Copied:
			r.Copied++
		case Unchanged:
			r.Unchanged++
		case Skipped:
			r.Skipped++
		default:
			if r.Failed++; first == nil {
				first = item.err
			}
		}
	}
	if first == nil {
		return nil
	}
	return fault.New(fault.KindOf(first), "%d of %d items failed", r.Failed, len(r.Items)).WithHint("the report has the reasons; repeating the import is safe")
}
