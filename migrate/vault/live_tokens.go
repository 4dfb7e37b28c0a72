package vault

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"supercluster/internal/base/fault"
)

// Disabling a role does not end its tokens, and a token gets whatever its policies say at the time of a request. So an
// import also leaves out the writes that would give the tokens here more than they would have in Vault.

// liveToken is a token of the Vault API here.
type liveToken struct {
	path, role string
	policies   []string
}

// readTokens lists the tokens here, except batch tokens.
func (l *loginImporter) readTokens(ctx context.Context) (all []liveToken, err error) {
	listed, err := l.Logins.send(ctx, "LIST", "auth/token/accessors", nil)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	for _, accessor := range listed.Data.list("keys") {
		found, err := l.Logins.send(ctx, http.MethodPost, "auth/token/lookup-accessor", settings{}.with("accessor", accessor))
		if ends(err) || fault.Is(err, fault.Busy) {
			return nil, err
		}
		meta := decoded[map[string]string](found.Data["meta"]) // empty if the token has just ended
		all = append(all, liveToken{found.Data.text("path"), meta["role_name"] + "\x00" + meta["role"], found.Data.list("policies")})
	}
	return all, err
}

// anyToken reports whether a token here may match. The tokens are read once, and only if a write depends on them.
func (l *loginImporter) anyToken(match func(liveToken) bool) bool {
	all, err := l.tokens()
	return err != nil || slices.ContainsFunc(all, match)
}

// hasTokens reports whether a role that is here may have tokens.
func (l *loginImporter) hasTokens(r *role) bool {
	if r.isEnabled() && r.gained == nil || r.current.text("token_type") == "batch" ||
		strings.HasSuffix(r.method.tuning.current.text("token_type"), "batch") {
		return true
	}
	return l.anyToken(func(t liveToken) bool {
		return t.path == "auth/"+r.method.path+"/login" && slices.Contains(strings.Split(t.role, "\x00"), r.name)
	})
}

// importedRoles returns the roles here that an import has copied from this server.
func (l *loginImporter) importedRoles() (all []*role) {
	for _, m := range l.methods {
		for _, r := range m.roles {
			if server, _ := l.origin(r.path); r.current != nil && !r.unread && l.states[r.path] != "" && (server == "" || server == l.server) {
				all = append(all, r)
			}
		}
	}
	return all
}

// tokenGains compares the tokens that a role has issued here with tokens of the same policies in Vault.
func (c comparison) tokenGains(r *role, policies map[string]policy) []Difference {
	issued := *r
	issued.wanted, c.enforcements, c.losable = r.current, nil, probeIndex{}
	return c.compare(&issued, r.current, policies).Gains
}

// orderPolicies decides in which order the policies are written, so that no step gives a token more than it has had and
// than it would have in Vault. The policies that fit nowhere fail.
func (l *loginImporter) orderPolicies(ctx context.Context) {
	l.tokens = sync.OnceValues(func() ([]liveToken, error) { return l.readTokens(ctx) })
	var pending []string
	for _, name := range slices.Sorted(maps.Keys(l.policies)) {
		if write, _ := l.plan(l.policies[name]); write && !l.Verify {
			pending = append(pending, name)
		} else {
			l.order = append(l.order, name)
		}
	}
	written, roles, reasons := maps.Clone(l.stored), l.importedRoles(), map[string]error{}
	for count := len(pending) + 1; len(pending) < count; {
		count = len(pending)
		pending = slices.DeleteFunc(pending, func(name string) bool {
			if reasons[name] = l.checkWrite(name, written, roles); reasons[name] == nil {
				written[name], l.order = l.here[name], append(l.order, name)
			}
			return reasons[name] == nil
		})
	}
	for _, name := range pending {
		l.policies[name].err, l.here[name], l.order = reasons[name], l.stored[name], append(l.order, name)
	}
}

// checkWrite fails if writing a policy would give tokens too much. written has the policies here at that time.
func (l *loginImporter) checkWrite(name string, written map[string]policy, roles []*role) error {
	if d, widens := l.comparison.widens(written[name], l.here[name]); widens &&
		(l.policies[name].current != nil || l.anyToken(func(t liveToken) bool { return slices.Contains(t.policies, name) })) {
		return fault.New(fault.Conflict, "the tokens here that have it could gain %s", d).
			WithHint("give the mount the KV version that it has in Vault, or delete what Vault no longer has")
	}
	for _, r := range roles {
		if !slices.Contains(r.current.policies(), name) {
			continue
		}
		c, after := l.comparison, map[string]policy{}
		for _, held := range r.current.policies() {
			after[held] = written[held]
		}
		c.before, after[name] = written, l.here[name]
		if gains := c.tokenGains(r, after); len(gains) > 0 && l.hasTokens(r) {
			return fault.New(fault.Conflict, "the tokens of %s would gain %s", r.path, listDifferences(gains)).
				WithHint("remove the cause, or delete the role here and revoke its tokens")
		}
	}
	return nil
}

// widens returns a request for which a policy is more permissive here than it was, and than it is in Vault. That
// includes a lost restriction, because a token may have other policies.
func (c *comparison) widens(before, after policy) (Difference, bool) {
	values := map[string]string{}
	for _, r := range slices.Concat(before.rules, after.rules) {
		for _, m := range template.FindAllStringSubmatch(r.path, -1) {
			values[m[1]] = exampleName
		}
	}
	const restricts, silent, grants = 0, 1, 2
	rank := func(rules acl, r request) int {
		switch v := rules.decide(r.capability, r.path); {
		case v.allowed:
			return grants
		case len(v.policies) == 0:
			return silent
		}
		return restricts
	}
	old, next := newACL(before.rules, values), newACL(after.rules, values)
	for _, p := range slices.Concat(c.gainable.probes, c.probesOf(slices.Concat(old, next))) {
		if p.here == p.inVault {
			continue
		}
		inVault, cause := silent, p.refused
		if cause == "" {
			inVault, cause = rank(next, p.inVault), "its path in Vault is "+p.inVault.path
		}
		if here := rank(next, p.here); here > inVault && here > rank(old, p.here) {
			return Difference{p.here.capability, p.here.path, cause}, true
		}
	}
	return Difference{}, false
}

// protectEntries sets mayWrite, for the roles that have been disabled because they gain access.
func (l *loginImporter) protectEntries() {
	c := l.comparison
	exposing := slices.DeleteFunc(l.importedRoles(), func(r *role) bool {
		return l.Verify || r.isEnabled() && r.gained == nil || len(c.tokenGains(r, l.here)) == 0
	})
	var unverified error
	for _, r := range l.importedRoles() {
		if unverified == nil && !l.Force && !l.Verify && r.isEnabled() && r.gained == nil && !r.unread && r.skipped == "" {
			unverified = l.checkVerified(l.review(r))
		}
	}
	l.mayWrite = func(e entry) error {
		for _, r := range exposing {
			c := c
			uses := slices.DeleteFunc(c.probes(e), func(p probe) bool { return e.mount.isKV() && p.here.capability != capRead })
			c.gainable, c.indexedOnly = newProbeIndex(uses, func(p probe) request { return p.here }), true
			if gains := c.tokenGains(r, l.here); len(gains) > 0 && l.hasTokens(r) {
				return fault.New(fault.Conflict, "the tokens of %s would gain %s", r.path, listDifferences(gains)).
					WithHint("remove the cause, or revoke them")
			}
		}
		return unverified
	}
}
