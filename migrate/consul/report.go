package consul

import (
	"cmp"
	"fmt"
	"slices"

	"supercluster/internal/base/fault"
)

// The kinds of items.
const (
	KindKey       = "key"
	KindNode      = "node"
	KindService   = "service"
	KindIntention = "intention"

	KindPolicy      = "acl-policy"
	KindRole        = "acl-role"
	KindAuthMethod  = "auth-method"
	KindBindingRule = "binding-rule"
	KindToken       = "acl-token"
)

// Plural returns the plural of a kind of items.
func Plural(kind string) string {
	if kind == KindPolicy {
		return "acl-policies"
	}
	return kind + "s"
}

// The results of an item.
const (
	Created   = "created"
	Updated   = "updated"
	Deleted   = "deleted"
	Unchanged = "unchanged"
	// Kept is an item that differs from Consul's, and was left as it is here.
	Kept = "kept"
	// Skipped is an item that has no place here.
	Skipped = "skipped"
	Failed  = "failed"
	// Different is the result of Options.VerifyOnly for each item that an import would write or keep.
	Different = "different"
)

// maxItems bounds the items of each kind and result in a report.
const maxItems = 10_000

// Report is the result of an import. In a dry run, it is what an import would do.
type Report struct {
	Datacenter string `json:"datacenter"`
	DryRun     bool   `json:"dry_run"`
	VerifyOnly bool   `json:"verify_only"`
	// Complete is false if an error ended the import.
	Complete bool `json:"complete"`
	// Counts has the number of items by kind and result.
	Counts map[string]map[string]int `json:"counts"`
	// Items has those that need attention and those that were deleted, ordered by kind and name.
	Items []Item `json:"items"`
	// OmittedItems is the number of items that did not fit into Items.
	OmittedItems int `json:"omitted_items"`
	// StaticChecks is the number of passing or warning checks here whose status only another import updates.
	StaticChecks int `json:"static_checks"`
	// MissingDenies is the number of Consul's intentions that deny something, and are not in effect here.
	MissingDenies int `json:"missing_denies"`
	// Filtered has the parts of which Consul's ACLs have hidden something.
	Filtered  []string    `json:"filtered"`
	NotCopied []NotCopied `json:"not_copied"`
	Warnings  []string    `json:"warnings"`
	// Gains has the tokens, roles and binding rules that give more access here than in Consul, or would.
	Gains []Gain `json:"gains"`
	// Unverified has what could not be compared with Consul's permissions.
	Unverified []Unverified `json:"unverified"`
	// AddedBytes is what the planned writes of keys add to the usage of the tenant.
	AddedBytes int `json:"-"`
}

// Item is a key, a node, a service as NODE/ID, an intention as SOURCE => DESTINATION, or an ACL object.
type Item struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Result string `json:"result"`
	Reason string `json:"reason"`
}

// Gain is an ACL object with more access here than in Consul.
type Gain struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Access has examples, such as `read key "app/*"`.
	Access []string `json:"access"`
	// Disabled is set if the object gives no access after the import.
	Disabled bool   `json:"disabled"`
	Reason   string `json:"reason"`
}

// Unverified is something whose permissions could not be compared.
type Unverified struct {
	What   string `json:"what"`
	Reason string `json:"reason"`
}

// NotCopied is a type of data that an import leaves in Consul.
type NotCopied struct {
	What string `json:"what"`
	// Names has an entry for each one. It is empty if they could not be listed.
	Names  []string `json:"names"`
	Reason string   `json:"reason"`
}

// Total returns the number of items with a result.
func (r *Report) Total(result string) (n int) {
	for _, counts := range r.Counts {
		n += counts[result]
	}
	return n
}

func (r *Report) add(item Item) {
	if r.Counts[item.Kind] == nil {
		r.Counts[item.Kind] = map[string]int{}
	}
	r.Counts[item.Kind][item.Result]++
	switch {
	case item.Reason == "":
	case r.Counts[item.Kind][item.Result] > maxItems:
		r.OmittedItems++
	default:
		r.Items = append(r.Items, item)
	}
}

func (r *Report) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

func (r *Report) unverified(what, reason string) {
	r.Unverified = append(r.Unverified, Unverified{what, reason})
}

func (r *Report) sort() {
	slices.SortStableFunc(r.Unverified, func(a, b Unverified) int { return cmp.Compare(a.What, b.What) })
	r.Unverified = slices.Compact(r.Unverified)
	slices.SortFunc(r.Items, func(a, b Item) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
}

// verdict returns an error if the namespace cannot take Consul's place yet.
func (r *Report) verdict(force bool) error {
	switch {
	case r.MissingDenies > 0:
		return fault.New(fault.Conflict, "intentions that deny calls in Consul are not in effect here: %d", r.MissingDenies).
			WithHint("deny these calls with `supercluster intention`, and then import with --only kv,services")
	case len(r.Filtered) > 0:
		return fault.New(fault.Denied, "Consul's ACLs have hidden some of the data").WithHint("specify a Consul token that may read everything")
	case len(r.Gains) > 0:
		hint := "correct the policies in Consul, and repeat the import"
		if r.VerifyOnly {
			hint = "an import without --verify updates or disables them, unless the report has other advice"
		}
		return fault.New(fault.Conflict, "tokens, roles and binding rules that would give more access than in Consul: %d", len(r.Gains)).
			WithHint("the report names the access; %s", hint)
	case r.Total(Failed) > 0:
		return fault.New(fault.Conflict, "items that could not be copied: %d", r.Total(Failed)).WithHint("the report has the reasons; repeating the import is safe")
	case r.Total(Different) > 0:
		return fault.New(fault.Conflict, "items that differ: %d", r.Total(Different))
	case len(r.Unverified) > 0 && !force:
		return fault.New(fault.Denied, "permissions that could not be compared with Consul's: %d", len(r.Unverified)).
			WithHint("the report says what is missing; --force accepts them")
	}
	return nil
}
