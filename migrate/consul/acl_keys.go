package consul

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"supercluster/api/consul/consulacl"
	"supercluster/internal/base/fault"
)

// staleHolder is an imported token or role whose rules differ from Consul's.
type staleHolder struct {
	label        string
	theirs, ours ruleTable
}

// findStaleHolders prepares an import without PartACL, which leaves the tokens and roles of earlier imports as they are.
func (m *importer) findStaleHolders(ctx context.Context) (err error) {
	if m.VerifyOnly || slices.Contains(m.Parts, PartACL) || len(m.imported(KindToken))+len(m.imported(KindRole)) == 0 {
		return nil
	}
	a := &aclState{there: aclSide{}, here: aclSide{}, parsed: map[string]ruleTable{}}
	var regions []string
	_, err = m.target.get(ctx, "catalog/datacenters", &regions)
	for _, kind := range []string{KindPolicy, KindRole, KindToken} {
		if err == nil {
			a.there[kind], err = m.source.readACLs(ctx, kindNamed(kind))
		}
		if err == nil {
			a.here[kind], err = m.target.readACLs(ctx, kindNamed(kind))
		}
	}
	if isRefusal(err) || fault.Is(err, fault.Unauthenticated) {
		m.unreadACLs = fmt.Sprintf("imported tokens may read keys that Consul denies them, because the ACLs cannot be read: %v", err)
		if m.Force {
			m.report.warn("unverified: %s", m.unreadACLs)
		}
		return nil
	} else if err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, s := range slices.Concat(m.imported(KindRole), m.imported(KindToken)) {
		there, here := a.there[s.Kind][s.Name], a.here[s.Kind][s.Name]
		links := digest(there.links(), here.links())
		if here == nil || seen[links] {
			continue
		}
		seen[links] = true
		// A policy that cannot be parsed gives no rules.
		theirs, _ := a.rulesOf(a.there, there, m.report.Datacenter)
		ours, _ := a.rulesOf(a.here, here, cmp.Or(regions...))
		if !maps.Equal(theirs, ours) {
			m.stale = append(m.stale, staleHolder{s.Kind + " " + here.label(s.Name), theirs, ours})
		}
	}
	return nil
}

// exposure returns why a value must not be written, or "".
func (m *importer) exposure(key string) string {
	if m.unreadACLs != "" && !m.Force {
		return m.unreadACLs + "; use tokens that can read them, or --force"
	}
	q := consulacl.Question{Resource: "key", Name: key, Access: mayRead}
	for _, h := range m.stale {
		if h.ours.allows(q, sourceConfig{}) && !h.theirs.allows(q, m.config) {
			return "the " + h.label + " could read it here, but not in Consul; include acl in --only"
		}
	}
	return ""
}
