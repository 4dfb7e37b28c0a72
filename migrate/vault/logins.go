package vault

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/compat/vaultpolicy"
)

// settings has the parameters of a policy, a login method or a role.
type settings map[string]json.RawMessage

// browserOnly lists the parameters that have no effect on a login with a JWT.
var browserOnly = []string{
	"oidc_client_id", "oidc_response_mode", "oidc_response_types", "provider_config", "allowed_redirect_uris", "oidc_scopes", "max_age", "verbose_oidc_logging",
}

func (s settings) text(key string) (text string) {
	_ = json.Unmarshal(s[key], &text) // any other value counts as missing
	return text
}

func (s settings) set(key string, value any) {
	s[key], _ = json.Marshal(value) // strings and settings can always be encoded
}

// sortPolicies orders the policies of a role, which Vault returns as they were written.
func (s settings) sortPolicies() {
	for _, key := range []string{"policies", "token_policies"} {
		var names []string
		if json.Unmarshal(s[key], &names) == nil && len(names) > 1 {
			slices.Sort(names)
			s.set(key, slices.Compact(names))
		}
	}
}

// agrees reports whether a copy has the values of s, in the parameters that both have.
func (s settings) agrees(copied settings) bool {
	normal := func(raw json.RawMessage) string {
		var value any
		decoder := json.NewDecoder(bytes.NewReader(raw))
		decoder.UseNumber()
		_ = decoder.Decode(&value) // it has been parsed before
		text, _ := json.Marshal(value)
		if slices.Contains([]string{"[]", "{}", `""`}, string(text)) {
			return "null"
		}
		return string(text)
	}
	for key, raw := range s {
		if other, ok := copied[key]; ok && normal(raw) != normal(other) {
			return false
		}
	}
	return true
}

type loginImporter struct {
	*importer
	// failed has the policies that were not copied.
	failed map[string]bool
	// deleted has those that were left out because they were deleted here.
	deleted map[string]bool
	// states is the ledger, and save writes to it.
	states map[string]string
	save   func(ctx context.Context, path, state string) error
}

// errDeletedHere skips an object, and what depends on it.
var errDeletedHere = errors.New("it was deleted in SuperCluster after an earlier import; --overwrite copies it again")

func (l *loginImporter) record(ctx context.Context, item *Item, state string) error {
	if l.DryRun || l.states[item.Source] == state {
		return nil
	}
	l.states[item.Source] = state
	return l.save(ctx, item.Source, state)
}

// copyLogins copies the policies, the login methods and their roles. It returns the error that ended it early, if any.
func (im *importer) copyLogins(ctx context.Context) error {
	states, err := im.target.loadLedger(ctx)
	l := &loginImporter{importer: im, failed: map[string]bool{}, deleted: map[string]bool{}, states: states, save: im.target.saveState}
	if err != nil {
		return l.add("sys/policies/acl/", func(*Item) error { return err })
	}
	// Without the policies, a role could get more than it has in Vault.
	names, err := l.list(ctx, "sys/policies/acl")
	if err != nil {
		return l.add("sys/policies/acl/", func(*Item) error { return err })
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == "root" }) {
		if err := l.add("sys/policies/acl/"+name, func(item *Item) error {
			err := l.copyPolicy(ctx, item, name)
			l.deleted[name] = errors.Is(err, errDeletedHere)
			l.failed[name] = err != nil && !l.deleted[name]
			return err
		}); err != nil {
			return err
		}
	}
	var methods map[string]settings
	if err := l.source.read(ctx, "sys/auth", nil, &methods); err != nil {
		return l.add("sys/auth/", func(*Item) error { return err })
	}
	for _, path := range slices.Sorted(maps.Keys(methods)) {
		if err := l.copyMethod(ctx, strings.TrimSuffix(path, "/"), methods[path]); err != nil {
			return err
		}
	}
	return nil
}

// add reports the result of copying one object. It returns an error only if that stops the import.
func (l *loginImporter) add(path string, copyTo func(*Item) error) error {
	item := Item{Source: path}
	err := copyTo(&item)
	if errors.Is(err, errDeletedHere) {
		item.Reason, err = "", nil
		item.skip("%v", errDeletedHere)
	} else if err != nil {
		item.fail(err)
	}
	if l.report.Items = append(l.report.Items, item); stops(err) || fault.Is(err, fault.Canceled) {
		return err
	}
	return nil
}

func (l *loginImporter) list(ctx context.Context, path string) ([]string, error) {
	var list struct{ Keys []string }
	if err := l.source.read(ctx, path, url.Values{"list": {"true"}}, &list); !fault.Is(err, fault.NotFound) {
		return list.Keys, err
	}
	return nil, nil
}

// put writes an object to the path of an item, unless it is already there. current is nil if it does not exist.
func (l *loginImporter) put(ctx context.Context, item *Item, path string, wanted, current settings) error {
	switch state, agrees := l.states[item.Source], current != nil && wanted.agrees(current); {
	case agrees && state != stateUnconfirmed:
		item.Result = Unchanged
		return l.record(ctx, item, stateCopied)
	case agrees || l.Overwrite:
	case current == nil && state == stateCopied:
		return errDeletedHere
	case current != nil:
		return fault.New(fault.Exists, "it differs in SuperCluster").WithHint("replace it with --overwrite")
	}
	if item.Result = Copied; l.DryRun {
		return nil
	}
	if strings.HasPrefix(path, "auth/") && strings.HasSuffix(path, "/config") { // unlike a role, it cannot be deleted again
		if err := l.record(ctx, item, stateUnconfirmed); err != nil {
			return err
		}
	}
	reply, err := l.Logins.send(ctx, http.MethodPut, path, wanted)
	for _, warning := range reply.Warnings {
		if strings.Contains(warning, "unrecognized parameters") { // one of them may be a restriction
			if strings.Contains(path, "/role/") {
				_, err = l.Logins.send(ctx, http.MethodDelete, path, nil)
			}
			return cmp.Or[error](err, fault.New(fault.Unsupported, "%.300s", warning))
		}
		item.note("%.300s", warning)
	}
	if err != nil {
		return err
	}
	return l.record(ctx, item, stateCopied)
}

func (l *loginImporter) copyPolicy(ctx context.Context, item *Item, name string) error {
	var from settings
	if err := l.source.read(ctx, item.Source, nil, &from); err != nil {
		return err
	}
	if _, err := vaultpolicy.Parse(from.text("policy")); err != nil {
		return err
	}
	current, err := l.Logins.get(ctx, item.Source)
	if err != nil {
		return err
	}
	if name == "default" && current.text("policy") == vaultpolicy.DefaultText && l.states[item.Source] != stateCopied {
		current = nil
	}
	return l.put(ctx, item, item.Source, settings{"policy": from["policy"]}, current)
}

// copyMethod returns an error only if that stops the import.
func (l *loginImporter) copyMethod(ctx context.Context, path string, from settings) error {
	kind, enabled := from.text("type"), false
	if kind == "token" || kind == "ns_token" {
		return nil
	}
	if err := l.add("sys/auth/"+path, func(item *Item) error {
		if kind != "jwt" && kind != "kubernetes" && kind != "approle" {
			item.skip("the auth method %s is not supported", kind)
			return nil
		}
		err := l.enable(ctx, item, path, from)
		enabled = err == nil
		return err
	}); err != nil || !enabled {
		return err
	}
	if kind != "approle" {
		if err := l.add("auth/"+path+"/config", func(item *Item) error {
			err := l.copyConfig(ctx, item, kind)
			enabled = err == nil // otherwise the roles could trust another issuer, or lack a restriction
			return err
		}); err != nil || !enabled {
			return err
		}
	}
	names, err := l.list(ctx, "auth/"+path+"/role")
	if err != nil {
		return l.add("auth/"+path+"/role/", func(*Item) error { return err })
	}
	for _, name := range names {
		if err := l.add("auth/"+path+"/role/"+name, func(item *Item) error { return l.copyRole(ctx, item, kind) }); err != nil {
			return err
		}
	}
	return nil
}

func (l *loginImporter) enable(ctx context.Context, item *Item, path string, from settings) error {
	all, err := l.Logins.get(ctx, "sys/auth")
	if err != nil {
		return err
	}
	var config, current, currentConfig settings
	_ = json.Unmarshal(from["config"], &config) // without one, the defaults apply
	maps.DeleteFunc(config, func(key string, _ json.RawMessage) bool {
		return !slices.Contains([]string{"default_lease_ttl", "max_lease_ttl", "token_type", "listing_visibility"}, key)
	})
	if json.Unmarshal(all[path+"/"], &current) != nil {
		// The templates of policies name the accessor.
		wanted := settings{"type": from["type"], "description": from["description"], "accessor": from["accessor"], "local": from["local"]}
		wanted.set("config", config)
		return l.put(ctx, item, item.Source, wanted, nil)
	}
	if current.text("accessor") != from.text("accessor") {
		return fault.New(fault.Exists, "another login method is enabled at this path").WithHint("disable it in SuperCluster")
	}
	if err := json.Unmarshal(current["config"], &currentConfig); err != nil {
		return fault.New(fault.Invalid, "the login method has no configuration in SuperCluster")
	}
	return l.put(ctx, item, item.Source+"/tune", config, currentConfig)
}

// read returns an object of Vault and its copy, either of which is nil if it does not exist.
func (l *loginImporter) read(ctx context.Context, path string) (from, current settings, err error) {
	if err := l.source.read(ctx, path, nil, &from); err != nil && !fault.Is(err, fault.NotFound) {
		return nil, nil, err
	}
	for _, key := range browserOnly {
		delete(from, key)
	}
	current, err = l.Logins.get(ctx, path)
	from.sortPolicies()
	current.sortPolicies()
	return from, current, err
}

func (l *loginImporter) copyConfig(ctx context.Context, item *Item, kind string) error {
	from, current, err := l.read(ctx, item.Source)
	switch {
	case err != nil:
		return err
	case from == nil && current != nil:
		return fault.New(fault.Exists, "the method is configured only in SuperCluster").WithHint("configure it in Vault, or disable it in SuperCluster and add --overwrite")
	case from == nil:
		item.skip("the method is not configured in Vault")
		return nil
	}
	usesOwnAccount := string(from["disable_local_ca_jwt"]) != "true"
	if kind == "kubernetes" && string(current["token_reviewer_jwt_set"]) != "true" && (string(from["token_reviewer_jwt_set"]) == "true" || usesOwnAccount) {
		item.note("Vault does not reveal the JWT of its reviewer: set token_reviewer_jwt, or give the clients the role system:auth-delegator")
	}
	delete(from, "token_reviewer_jwt_set")
	if from.text("kubernetes_ca_cert") == "" && current.text("kubernetes_ca_cert") != "" && usesOwnAccount { // it replaces that of Vault's pod
		from["kubernetes_ca_cert"] = current["kubernetes_ca_cert"]
	}
	return l.put(ctx, item, item.Source, from, current)
}

func (l *loginImporter) copyRole(ctx context.Context, item *Item, kind string) error {
	from, current, err := l.read(ctx, item.Source)
	switch {
	case err != nil:
		return err
	case from == nil:
		item.skip("it was deleted in Vault")
		return nil
	case from.text("role_type") == "oidc":
		item.skip("logins with a browser are not supported; use `supercluster login`")
		return nil
	}
	var policies []string
	_ = json.Unmarshal(from["policies"], &policies) // older versions have only this parameter
	_ = json.Unmarshal(from["token_policies"], &policies)
	if string(from["token_no_default_policy"]) != "true" {
		policies = append(policies, "default")
	}
	isNew := current == nil && l.states[item.Source] != stateCopied
	if i := slices.IndexFunc(policies, func(name string) bool { return l.failed[name] || isNew && l.deleted[name] }); i >= 0 {
		return fault.New(fault.Invalid, "its policy %q was not copied, and may deny what the others allow", policies[i])
	}
	if kind == "approle" {
		id, currentID, err := l.read(ctx, item.Source+"/role-id")
		if err != nil {
			return err
		}
		if from["role_id"] = id["role_id"]; current != nil {
			current["role_id"] = currentID["role_id"]
		} else if string(from["bind_secret_id"]) == "true" {
			item.note("Vault does not reveal secret IDs: create new ones, or register the old ones with custom-secret-id")
		}
	}
	return l.put(ctx, item, item.Source, from, current)
}
