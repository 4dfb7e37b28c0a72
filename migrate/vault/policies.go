package vault

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"supercluster/api/vault/vaultpolicy"
	"supercluster/internal/base/fault"
)

const (
	policyPrefix  = "sys/policies/acl/"
	defaultPolicy = "default"
	rootPolicy    = "root"
)

// readPolicies reads the policies of both sides.
func (l *loginImporter) readPolicies(ctx context.Context) error {
	names, err := l.source.names(ctx, strings.TrimSuffix(policyPrefix, "/"))
	if err != nil {
		return err
	}
	listed, err := l.Logins.send(ctx, "LIST", policyPrefix, nil)
	if err != nil {
		return err
	}
	l.policies, l.here, l.comparison.inVault = map[string]*object{}, map[string]policy{}, map[string]policy{}
	l.stored = map[string]policy{}
	for _, name := range slices.Concat(names, listed.Data.list("keys")) {
		if name == rootPolicy || l.policies[name] != nil {
			continue
		}
		o := object{path: policyPrefix + name}
		if slices.Contains(names, name) {
			o = l.read(ctx, o.path)
		} else if o.current, err = l.Logins.get(ctx, o.path); err != nil {
			return err
		}
		if ends(o.err) {
			return o.err
		}
		delete(o.wanted, "name")
		inVault := parsePolicy(name, o.wanted)
		inVault.unknown = inVault.unknown || o.err != nil
		if o.err == nil {
			_, o.err = vaultpolicy.Parse(o.wanted.text(keyPolicy))
		}
		o.replaceable = name == defaultPolicy && o.current.text(keyPolicy) == vaultpolicy.DefaultText && l.states[o.path] != stateCopied
		l.policies[name], l.comparison.inVault[name], l.here[name] = &o, inVault, parsePolicy(name, o.current)
		l.stored[name] = l.here[name]
		if write, _ := l.plan(&o); write {
			l.here[name] = inVault
		}
	}
	return nil
}

func (l *loginImporter) copyPolicies(ctx context.Context) error {
	unrestricted := l.target.hasUnrestrictedGrants(ctx)
	written, roles, failed := maps.Clone(l.stored), l.importedRoles(), false
	for _, name := range l.order {
		o := l.policies[name]
		if o.wanted == nil && o.err == nil {
			l.reportRemoved(o.path, "Vault no longer has it, but it still applies to the roles and tokens here that have it")
			continue
		}
		if err := l.add(o.path, func(item *Item) error {
			err := l.put(ctx, item, o, func() (err error) {
				if failed { // the order has relied on that write
					err = l.checkWrite(name, written, roles)
				}
				if err == nil {
					err = l.send(ctx, item, o.path, o.wanted)
				}
				failed = failed || err != nil
				return err
			})
			if err != nil {
				o.err, l.here[name] = err, l.stored[name]
				return err
			}
			o.current, written[name] = o.wanted, l.here[name]
			if err := l.recordScope(ctx, o.path, l.comparison.inVault[name].starts()); err != nil {
				return err
			}
			if !unrestricted && l.comparison.inVault[name].isHindered() {
				item.note("it can write policies, roles or tokens, but here only those that allow no more than its holder has; " +
					"the namespace setting unrestricted_vault_grants applies Vault's rule")
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// checkPolicies fails if a policy of a role is not the same here.
func (l *loginImporter) checkPolicies(r *role) error {
	isNew := r.current == nil && l.states[r.path] != stateCopied
	for _, name := range r.wanted.policies() {
		o := l.policies[name]
		if o == nil {
			continue
		}
		if _, err := l.plan(o); err != nil && (isNew || !errors.Is(err, errDeletedHere)) {
			kind := fault.Invalid
			if l.Verify && fault.Is(err, fault.Exists) {
				kind = fault.Exists
			}
			return fault.New(kind, "its policy %q was not copied, and may deny what the others allow", name)
		}
	}
	return nil
}

// isHindered reports whether a policy lets its holder grant permissions, without having all of them.
func (p policy) isHindered() bool {
	if _, lacks := principalWith(p.compiled, nil).Lacks(vaultpolicy.Compile(vaultpolicy.Root, nil), exampleName, exampleName); !lacks {
		return false
	}
	rules := acl(p.rules)
	paths := []string{"auth/" + exampleName + "/role/" + exampleName}
	for i := range rules {
		for _, folder := range []string{policyPrefix, "sys/policy/", "auth/"} {
			for _, path := range rules[i].examples(folder) {
				_, name, isRole := strings.Cut(path, "/role/")
				switch {
				case folder != "auth/" || isRole && !strings.Contains(name, "/") || strings.HasSuffix(path, "/config"):
					paths = append(paths, folder+path)
				case !isRole && !strings.HasPrefix(path, "token/"):
					paths = append(paths, folder+strings.TrimSuffix(path, "/"+exampleName)+"/role/"+exampleName)
				}
			}
		}
	}
	return rules.decide("sudo", "auth/token/create").allowed || slices.ContainsFunc(paths, func(path string) bool {
		return rules.decide(capUpdate, path).allowed || rules.decide(capCreate, path).allowed
	})
}
