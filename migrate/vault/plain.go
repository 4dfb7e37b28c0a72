package vault

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"supercluster/internal/base/fault"
)

// An import without Options.Logins cannot read the policies and roles here. It compares those of Vault with what the ledger
// says of their copies, and leaves out the values that Vault may have closed to them since.

// scopePrefix and a path follow ledgerPrefix in a key that has a JSON list: the policies of a role, or the starts of the
// paths on which a policy allows something. An old import has not recorded it.
const scopePrefix = originPrefix + "scope/"

func (l *loginImporter) recordScope(ctx context.Context, path string, scope []string) error {
	text, _ := json.Marshal(slices.Compact(slices.Sorted(slices.Values(scope)))) // strings always have an encoding
	return l.record(ctx, scopePrefix+path, string(text))
}

func (p policy) starts() (all []string) {
	for i := range p.rules {
		if !p.rules[i].denies() {
			all = append(all, p.rules[i].start())
		}
	}
	return all
}

// drift has Vault's present versions of the imported policies and roles, by path. Those that it has deleted are nil.
type drift struct {
	*loginImporter
	objects map[string]settings
	// inVault has the policies by name, and added the names of those that entities and groups add to roles.
	inVault map[string]policy
	added   []string
	// unread says which entities and groups could not be read.
	unread string
}

// protectPlain sets mayWrite. Nothing is read unless a value has to be written.
func (im *importer) protectPlain(ctx context.Context) {
	load := sync.OnceValues(func() (*drift, error) {
		d := &drift{loginImporter: &loginImporter{importer: im}, objects: map[string]settings{}, inVault: map[string]policy{}}
		err := d.load(ctx)
		if fault.Is(err, fault.Denied) {
			return nil, im.acceptUnverified(textOf(err))
		}
		if len(d.states) == 0 {
			return nil, err
		}
		if err == nil && d.unread != "" {
			err = im.acceptUnverified(d.unread)
		}
		return d, err
	})
	im.mayWrite = func(e entry) error {
		d, err := load()
		if d == nil || err != nil {
			return err
		}
		if path := d.exposing(e); path != "" {
			return fault.New(fault.Conflict, "Vault may deny it to tokens that could read it here, because of %s", path).
				WithHint("add --logins-to URL, which compares the imported policies and roles")
		}
		return nil
	}
}

// acceptUnverified returns the error for values whose readers could not be compared. With Force, it only warns.
func (im *importer) acceptUnverified(why string) error {
	if !im.Force {
		return errUnverified(why)
	}
	im.warn("unverified: imported roles may read secrets that Vault denies them: %s", why)
	return nil
}

func errUnverified(why string) error {
	return fault.New(fault.Denied, "cannot verify that imported roles gain no access: %s", why).
		WithHint("use tokens that can read that, or accept the risk with --force")
}

func (d *drift) load(ctx context.Context) error {
	states, err := d.target.loadLedger(ctx)
	if err != nil || len(states) == 0 {
		return err
	}
	d.states = states
	var methods map[string]settings
	if err := d.source.read(ctx, "sys/auth", nil, &methods); err != nil {
		return err
	}
	var names, accessors []string
	for path, state := range states {
		name, isPolicy := strings.CutPrefix(path, policyPrefix)
		end := strings.LastIndex(path, "/role/")
		isRole := strings.HasPrefix(path, "auth/") && end > len("auth") && state != stateRemoved
		if server, _ := d.origin(path); !isPolicy && !isRole || server != "" && server != methods["token/"].text("accessor") {
			continue
		}
		if d.objects[path], err = d.readObject(ctx, path); err != nil {
			return err
		}
		if isPolicy {
			delete(d.objects[path], "name")
			d.inVault[name] = parsePolicy(name, d.objects[path])
		} else if d.objects[path] != nil {
			d.objects[path].normalizeRole()
			names = append(names, d.objects[path].policies()...)
			accessors = append(accessors, methods[path[len("auth/"):end+1]].text("accessor"))
		}
	}
	if err := d.loadHolders(ctx, accessors); err != nil {
		return err
	}
	for _, name := range append(names, d.added...) {
		if _, known := d.inVault[name]; !known && name != rootPolicy {
			text, err := d.readObject(ctx, policyPrefix+name)
			if err != nil {
				return err
			}
			d.inVault[name] = parsePolicy(name, text)
		}
	}
	return nil
}

func (d *drift) readObject(ctx context.Context, path string) (o settings, err error) {
	if err = d.source.read(ctx, path, nil, &o); fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	return o, err
}

// loadHolders finds the policies of the groups, and of the entities of some login methods.
func (d *drift) loadHolders(ctx context.Context, accessors []string) error {
	if len(accessors) == 0 {
		return nil
	}
	var unverified []string
	for _, path := range []string{"identity/entity/id", "identity/group/id"} {
		all, err := readAll(ctx, d.importer, path, &unverified, func(h holder) bool {
			return len(h.Aliases) == 0 || slices.ContainsFunc(h.Aliases, func(a alias) bool { return slices.Contains(accessors, a.Accessor) })
		})
		if err != nil {
			return err
		}
		for _, h := range all {
			d.added = append(d.added, h.Policies...)
		}
	}
	slices.Sort(d.added)
	d.added = slices.Compact(d.added)
	if len(unverified) > 0 {
		d.unread = strings.Join(unverified, ", and ")
	}
	return nil
}

// exposing returns the path of a policy or a role because of which tokens might read a secret only here, or "".
func (d *drift) exposing(e entry) string {
	path, reached := e.mount.apiPath("data", e.key), false
	reaches := func(name string) bool {
		starts := d.inVault[name].starts()
		if recorded := d.states[scopePrefix+policyPrefix+name]; recorded != "" {
			starts = decoded[[]string](json.RawMessage(recorded))
		}
		return slices.ContainsFunc(starts, func(start string) bool { return strings.HasPrefix(path, start) })
	}
	for _, at := range slices.Sorted(maps.Keys(d.objects)) {
		o, scope := d.objects[at], d.states[scopePrefix+at]
		if name, isPolicy := strings.CutPrefix(at, policyPrefix); isPolicy {
			_, digest := d.origin(at)
			allowed, restricted := d.decide(path, name)
			if digest != o.digest() && (restricted || digest != "" && !allowed && (reaches(name) || scope == "")) {
				return at
			}
			continue
		}
		var inVault []string
		if o != nil {
			inVault = slices.Compact(slices.Sorted(slices.Values(o.policies())))
		}
		held := inVault
		if scope != "" {
			held = decoded[[]string](json.RawMessage(scope))
		}
		if !slices.ContainsFunc(held, reaches) && (o != nil || scope != "") {
			continue
		}
		reached = true
		allowed, restricted := d.decide(path, inVault...)
		if !allowed && (o == nil || !slices.Equal(held, inVault)) || restricted && scope == "" {
			return at
		}
	}
	for _, name := range d.added {
		if _, restricted := d.decide(path, name); restricted && reached {
			return policyPrefix + name
		}
	}
	return ""
}

// decide reports whether some policies of Vault allow every holder to read a path, or have a rule that may prevent it.
func (d *drift) decide(path string, names ...string) (allowed, restricted bool) {
	var rules []rule
	for _, name := range names {
		rules = append(rules, d.inVault[name].rules...)
	}
	v := newACL(rules, nil).decide(capRead, path)
	restricted = v.limited || !v.allowed && len(v.policies) > 0 ||
		slices.ContainsFunc(rules, func(r rule) bool { return r.isTemplate() && r.denies() && strings.HasPrefix(path, r.start()) })
	return v.allowed && !restricted, restricted
}

// start returns the text before the first wildcard or template.
func (r *rule) start() string {
	text, _, _ := strings.Cut(r.literal(), "{{")
	return text
}
