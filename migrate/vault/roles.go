package vault

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
)

// nowhere is an address from which no client can connect. A role is disabled by binding its tokens to it. Unlike a
// deletion, that keeps its other settings and its secret IDs. The Vault API does not renew the tokens of such a role.
var nowhere = []string{"255.255.255.255/32"}

func isDisabled(role settings) bool { return slices.Equal(role.list(keyNetworks), nowhere) }

func errGains() error { return fault.New(fault.Conflict, "it allows more here than in Vault") }

// role is a role of a login method of Vault.
type role struct {
	object
	name   string
	method *method
	// skipped is the reason why it is left in Vault, and removed is set if it has been reported as one that Vault no longer has.
	skipped string
	removed bool
	// unread is set if one side could not be read.
	unread bool
	// gained is set if this import has disabled the role, and notice then says so.
	gained *Access
	notice string
}

func (r *role) isEnabled() bool { return r.current != nil && !isDisabled(r.current) }

// readRoles returns an error only if that stops the import.
func (l *loginImporter) readRoles(ctx context.Context, m *method) error {
	var names []string
	if names, m.listErr = l.source.names(ctx, "auth/"+m.path+"/role"); ends(m.listErr) {
		return m.listErr
	}
	for _, name := range names {
		r := &role{object: l.read(ctx, "auth/"+m.path+"/role/"+name), name: name, method: m}
		r.wanted.normalizeRole()
		r.current.normalizeRole()
		switch {
		case r.err != nil:
		case r.wanted == nil:
			r.skipped = "it was deleted in Vault"
		case r.wanted.text("role_type") == typeOIDC:
			r.skipped = "logins with a browser are not supported; use `supercluster login`"
		case m.kind == typeAppRole:
			id := l.read(ctx, r.path+"/role-id")
			r.wanted[keyRoleID], r.err = id.wanted[keyRoleID], id.err
			if r.current != nil {
				r.current[keyRoleID] = id.current[keyRoleID]
			}
		}
		if ends(r.err) {
			return r.err
		}
		r.replaceable = isDisabled(r.current) && r.wanted != nil && r.wanted.with(keyNetworks, nowhere).agrees(r.current)
		r.unread, r.mark = r.err != nil, m.accessor
		m.roles = append(m.roles, r)
	}
	return nil
}

// obstacle returns the reason why a role cannot be copied, apart from what it would gain.
func (l *loginImporter) obstacle(r *role) error {
	_, err := l.plan(&r.object)
	return cmp.Or(r.err, l.checkMethod(r.method), l.checkPolicies(r), err)
}

// review compares a role of Vault with what it is here after the import. With Verify, an enabled role stays as it is.
func (l *loginImporter) review(r *role) *Access {
	copied, policies := r.wanted, l.here
	if r.isEnabled() && l.Verify {
		copied, policies = r.current, l.stored
	} else if r.isEnabled() && l.obstacle(r) != nil {
		copied = r.current
	}
	a := l.comparison.compare(r, copied, policies)
	login := func(path string, keys []string) {
		if len(keys) > 0 {
			cause := path + " differs in " + strings.Join(keys, ", ")
			addDifference(&a.Gains, Difference{"login", "auth/" + r.method.path + "/login", cause})
		}
	}
	login("the role", r.wanted.looser(copied))
	for _, o := range r.method.objects() {
		write, _ := l.plan(o)
		switch _, digest := l.origin(o.path); {
		case !r.isEnabled() || o.current == nil || write && !l.Verify || o.wanted != nil && o.wanted.agrees(o.current):
		case o.wanted == nil || digest == o.wanted.digest() && !l.Verify:
			// Vault's is not known, or an administrator has adapted it, for example to another address of the cluster.
			text := o.path + " is not that of Vault"
			a.Unverified, a.adapted = append(a.Unverified, text), append(a.adapted, text)
		default:
			login(o.path, o.wanted.looser(o.current))
		}
	}
	return a
}

// checkVerified fails if a comparison could not read all that restricts a role, unless that is accepted or nothing is written.
func (l *loginImporter) checkVerified(a *Access) error {
	unread := slices.DeleteFunc(slices.Clone(a.Unverified), func(why string) bool { return slices.Contains(a.adapted, why) })
	if len(unread) == 0 || l.Force || l.Verify {
		return nil
	}
	return errUnverified(strings.Join(unread, ", "))
}

// guard disables a role that an import has enabled, if it has or would get more than in Vault.
func (l *loginImporter) guard(ctx context.Context, r *role) (err error) {
	if l.Verify || r.unread || r.skipped != "" || !r.isEnabled() || l.states[r.path] == "" {
		return nil
	}
	if server, _ := l.origin(r.path); server != "" && server != l.server {
		return nil
	}
	if a := l.review(r); len(a.Gains) > 0 {
		r.gained = a
		r.notice, err = l.disable(ctx, r.path, r.current)
		a.Disabled = err == nil && !l.DryRun
	}
	return err
}

// updateEnabled writes the enabled roles that --overwrite replaces, so that their old policies do not reach new secrets.
func (l *loginImporter) updateEnabled(ctx context.Context) error {
	for _, m := range l.methods {
		for _, r := range m.roles {
			if write, _ := l.plan(&r.object); !write || l.DryRun || r.gained != nil || r.skipped != "" || !r.isEnabled() {
				continue
			}
			if l.obstacle(r) != nil {
				continue
			}
			if a := l.review(r); len(a.Gains) > 0 || l.checkVerified(a) != nil {
				continue
			}
			if r.err = l.sendRole(ctx, &Item{}, r); r.err == nil {
				continue
			}
			if err := l.guard(ctx, r); err != nil {
				return cmp.Or(l.addFailure(r.path, err), err)
			}
		}
	}
	return nil
}

// disable ends the logins with a role, and returns a notice for the report.
func (l *loginImporter) disable(ctx context.Context, path string, current settings) (string, error) {
	if l.DryRun {
		return "an import disables it", nil
	}
	if _, err := l.Logins.send(ctx, http.MethodPut, path, settings{}.with(keyNetworks, nowhere)); err != nil {
		return "it is still enabled", err
	}
	return "it is now disabled through " + keyNetworks + ", which was [" + strings.Join(current.list(keyNetworks), ",") + "]; " +
		tokensNotice(path), nil
}

// tokensNotice says what becomes of the tokens of a disabled role.
func tokensNotice(role string) string {
	return "its tokens cannot be renewed, but stay valid until they end; `vault lease revoke -prefix " +
		role[:strings.LastIndex(role, "/role/")] + "/login` revokes them at once, with all others of the method"
}

func (l *loginImporter) copyRole(ctx context.Context, item *Item, r *role) error {
	if r.skipped != "" {
		item.skip("%s", r.skipped)
		return nil
	}
	if r.unread {
		item.Access = newAccess()
		item.Access.Unverified, item.Access.Disabled = []string{"cannot read the role"}, !r.isEnabled()
		return r.err
	}
	err := l.obstacle(r)
	if errors.Is(err, errDeletedHere) {
		return err
	}
	if r.gained == nil {
		item.Access = l.review(r)
		if len(item.Access.Gains) == 0 {
			err = cmp.Or(err, l.checkVerified(item.Access))
		}
		if err == nil && len(item.Access.Gains) == 0 {
			if r.err = l.writeRole(ctx, item, r); r.err == nil {
				item.Access.Disabled = l.Verify && !r.isEnabled()
				return nil
			}
			err = r.err
		}
		item.Access.Disabled = !r.isEnabled()
		if failed := l.guard(ctx, r); failed != nil { // a write has failed, so the first review no longer holds
			err = failed
		}
	}
	item.Access, item.notice = cmp.Or(r.gained, item.Access), r.notice
	if len(item.Access.Gains) > 0 {
		return cmp.Or[error](err, errGains())
	}
	return err
}

func (l *loginImporter) writeRole(ctx context.Context, item *Item, r *role) error {
	if r.current == nil && r.wanted.normal("bind_secret_id") != "" {
		item.note("Vault does not reveal secret IDs: create new ones, or register the old ones with custom-secret-id")
	}
	if err := l.put(ctx, item, &r.object, func() error { return l.sendRole(ctx, item, r) }); err != nil {
		return err
	}
	return l.recordScope(ctx, r.path, r.wanted.policies())
}

// sendRole lets nobody log in before it is known that the server has understood every parameter.
func (l *loginImporter) sendRole(ctx context.Context, item *Item, r *role) (err error) {
	if r.current == nil || slices.ContainsFunc(r.wanted.differing(r.current), func(key string) bool { return r.current[key] == nil }) {
		err = l.send(ctx, &Item{}, r.path, r.wanted.with(keyNetworks, nowhere))
	}
	if err == nil {
		err = l.send(ctx, item, r.path, r.wanted)
	}
	if err != nil && r.current == nil && !ends(err) {
		_, _ = l.Logins.send(ctx, http.MethodDelete, r.path, nil) // if it stays, it is disabled
	}
	return err
}
