package sidecar

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/registry/intention"
	"supercluster/xds/resources"
)

// allowList describes the usual policy of a mesh that denies by default: all of its rules allow every request of some
// members, by their exact IDs. The RBAC rules of such policies differ only in one set of principals, so they come from a template.
type allowList struct {
	// callers is that set, encoded. It is empty for any other policy.
	callers string
	// rest identifies everything else that the RBAC rules depend on.
	rest string
}

func allowListOf(p intention.Policy) allowList {
	const fieldIDs, fieldOr, fieldAuthenticated, fieldName, fieldExact = 1, 2, 4, 2, 1
	if p.DefaultAction != intention.Deny || p.Members.Everyone || len(p.Members.Prefixes) == 0 {
		return allowList{}
	}
	rules := p.Effective()
	if len(rules) < 2 { // a single principal is not in a set
		return allowList{}
	}
	set, ids := make([]byte, 0, 4<<10), make([]byte, 0, 512)
	for _, r := range rules {
		if r.Action != intention.Allow || r.Requests != nil || r.Everyone || len(r.Prefixes) > 0 || !p.Members.Covers(r.Callers) {
			return allowList{}
		}
		ids = ids[:0]
		for _, id := range r.IDs {
			if !utf8.ValidString(id) {
				return allowList{}
			}
			ids = append(appendHeaders(ids, len(id), fieldIDs, fieldAuthenticated, fieldName, fieldExact), id...)
		}
		if len(r.IDs) > 1 {
			set = appendHeaders(set, len(ids), fieldIDs, fieldOr)
		}
		set = append(set, ids...)
	}
	separator := []string{""}
	rest := slices.Concat([]string{strconv.FormatBool(p.Strict)}, p.Members.IDs, separator, p.Members.Prefixes, separator, p.Domains)
	return allowList{callers: string(set), rest: strings.Join(rest, "\x00")}
}

// appendHeaders appends the tags and lengths of nested fields around a value of some size. The outermost comes first.
func appendHeaders(b []byte, size int, fields ...protowire.Number) []byte {
	for n, field := range fields {
		length := size
		for inner := len(fields) - 1; inner > n; inner-- {
			length = protowire.SizeTag(fields[inner]) + protowire.SizeBytes(length)
		}
		b = protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(length)) //nolint:gosec // not negative
	}
	return b
}

// allowListHost returns the template of the virtual host for policies that differ from p only in allowList.callers.
// Its values are the name of the cluster and those callers.
func allowListHost(sample *Instance, p intention.Policy) (*resources.Template, error) {
	p.Rules = nil
	for _, name := range []string{"sample-1", "sample-2"} { // no workload has such an ID
		p.Rules = append(p.Rules, intention.Rule{Action: intention.Allow, Callers: intention.Callers{IDs: []string{p.Members.Prefixes[0] + name}}})
	}
	rules, err := requestRules(p)
	if err != nil {
		return nil, err
	}
	return hostWith(sample, rules, allowListOf(p).callers)
}
