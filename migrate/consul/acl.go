package consul

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

const (
	// builtinIDs starts the IDs of the policies that both sides have.
	builtinIDs     = "00000000-0000-0000-0000-0000000000"
	anonymousToken = "00000000-0000-0000-0000-000000000002"
	hiddenSecret   = "<hidden>"
)

// aclKind is a type of ACL object, with the paths below /v1/acl/ of its list and of one object.
type aclKind struct{ kind, list, path string }

// aclKinds is ordered so that each object follows those that it refers to.
var aclKinds = []aclKind{
	{KindPolicy, "policies", "policy"},
	{KindRole, "roles", "role"},
	{KindAuthMethod, "auth-methods", "auth-method"},
	{KindBindingRule, "binding-rules", "binding-rule"},
	{KindToken, "tokens", "token"},
}

// aclObject has the fields of all types that are copied. Its encoding is its version, so it must not change.
type aclObject struct {
	ID, AccessorID, SecretID, Name, Description, Rules string                `json:",omitempty"`
	Datacenters                                        []string              `json:",omitempty"`
	Policies, Roles                                    []struct{ ID string } `json:",omitempty"`
	ServiceIdentities, NodeIdentities                  []any                 `json:",omitempty"`
	TemplatedPolicies, NamespaceRules                  []any                 `json:",omitempty"`
	Local, Legacy                                      bool                  `json:",omitempty"`
	ExpirationTime                                     time.Time             `json:",omitzero"`
	Type, DisplayName, TokenLocality, TokenNameFormat  string                `json:",omitempty"`
	MaxTokenTTL                                        wire.Duration         `json:",omitempty"`
	Config                                             map[string]any        `json:",omitempty"`
	AuthMethod, Selector, BindType, BindName           string                `json:",omitempty"`
	BindVars                                           any                   `json:",omitempty"`

	// created is the CreateIndex, which tells an auth method from an earlier one with its name.
	created uint64
}

// version is empty for nil. It does not depend on the secret of a token.
func (o *aclObject) version() string {
	if o == nil {
		return ""
	}
	public := *o
	public.SecretID, public.ExpirationTime = "", o.ExpirationTime.UTC()
	return digest(public)
}

// label names an object in the report.
func (o *aclObject) label(id string) string {
	if o.ID == "" && o.AccessorID == "" || o.ID != "" && o.Name != "" {
		return o.Name
	}
	return strings.TrimSuffix(id+" ("+o.Description+")", " ()")
}

// readACLs returns the objects of a type by their IDs, without those that are built in and unchanged.
func (a *API) readACLs(ctx context.Context, k aclKind) (map[string]*aclObject, error) {
	var list []struct {
		aclObject
		CreateIndex uint64
	}
	if _, err := a.get(ctx, "acl/"+k.list, &list); err != nil {
		return nil, err
	}
	all := map[string]*aclObject{}
	for i := range list {
		o := &list[i].aclObject
		o.created = list[i].CreateIndex
		id := strings.ToLower(cmp.Or(o.ID, o.AccessorID, o.Name))
		links := len(o.Policies) + len(o.Roles) + len(o.ServiceIdentities) + len(o.NodeIdentities) + len(o.TemplatedPolicies)
		if strings.HasPrefix(id, builtinIDs) && links == 0 || !o.ExpirationTime.IsZero() && time.Until(o.ExpirationTime) < time.Second {
			continue
		}
		if k.kind == KindPolicy || k.kind == KindAuthMethod { // their lists omit the content
			if _, err := a.get(ctx, "acl/"+k.path+"/"+url.PathEscape(cmp.Or(o.ID, o.Name)), o); err != nil {
				return nil, err
			}
		}
		all[id] = o
	}
	return all, nil
}

func kindNamed(kind string) aclKind {
	return aclKinds[slices.IndexFunc(aclKinds, func(k aclKind) bool { return k.kind == kind })]
}

// readBothSides reads all objects. It is an error if Consul hides some, because the others may depend on them.
func (m *importer) readBothSides(ctx context.Context) (a *aclState, err error) {
	a = &aclState{there: aclSide{}, here: aclSide{}, parsed: map[string]ruleTable{}, gains: map[string][]string{}}
	for _, k := range aclKinds {
		if a.there[k.kind], err = m.source.readACLs(ctx, k); fault.Is(err, fault.Denied) {
			m.report.unverified("all tokens and roles", "the token may not read Consul's "+Plural(k.kind))
		}
		if err != nil {
			return nil, err
		}
		if a.here[k.kind], err = m.target.readACLs(ctx, k); err != nil {
			return nil, err
		}
	}
	if err := m.readCatalogNames(ctx, a); err != nil {
		return nil, err
	}
	return a, m.keepSettings(ctx, a)
}

func (m *importer) copyACLs(ctx context.Context) error {
	a, err := m.readBothSides(ctx)
	if err != nil {
		return err
	}
	if err := m.rejectUnverified("no ACL was copied"); err != nil { // a trial cannot tell whether the settings are accepted
		return err
	}
	if err := m.announceACLs(ctx, a); err != nil {
		return err
	}
	var deletions []func() error
	for _, k := range aclKinds {
		there := a.there[k.kind]
		ids := slices.Collect(maps.Keys(there))
		for _, s := range m.imported(k.kind) {
			ids = append(ids, s.Name)
		}
		slices.Sort(ids)
		for _, id := range slices.Compact(ids) {
			item := func() error { return m.copyACL(ctx, a, k, id) }
			if there[id] == nil {
				deletions = append(deletions, item)
			} else if err := item(); err != nil {
				return err
			}
		}
	}
	// A policy that denies goes only after the tokens that had it.
	for _, remove := range slices.Backward(deletions) {
		if err := remove(); err != nil {
			return err
		}
	}
	if err := m.checkImported(ctx, a); err != nil {
		return err
	}
	for _, k := range aclKinds {
		m.dropPending(k.kind)
	}
	return m.removeUnusedDenials(ctx, a)
}

// refuseGain reports a token or role that would have more access here than in Consul, so that it is not written.
func (m *importer) refuseGain(ctx context.Context, a *aclState, s subject, o *aclObject) (refused bool, _ error) {
	if o == nil || s.Kind != KindToken && s.Kind != KindRole {
		return false, nil
	}
	gains, err := m.gained(ctx, a, s, o, o, "")
	if rejection(err) != "" { // the write fails for the same reason, and reports it
		return false, nil
	}
	if err != nil || len(gains) == 0 {
		return false, err
	}
	if s.Kind == KindRole {
		m.unsupported[s.Name], m.lacksPolicy = true, true
	}
	m.note(s, Failed, "it would gain access: "+strings.Join(gains, ", "))
	if a.here[s.Kind][s.Name] == nil { // otherwise, checkImported decides on the version that is here
		g := Gain{Kind: s.Kind, Name: m.labels[s], Access: gains, Disabled: true, Reason: "it is not copied"}
		m.report.Gains = append(m.report.Gains, g)
	}
	return true, nil
}

// copyACL makes one object equal to Consul's.
func (m *importer) copyACL(ctx context.Context, a *aclState, k aclKind, id string) error {
	s, there, here := subject{Kind: k.kind, Name: id}, a.there[k.kind][id], a.here[k.kind][id]
	if known := cmp.Or(there, here); known != nil {
		m.labels[s] = known.label(id)
	}
	if there != nil {
		if result, reason := m.checkACL(k, id, there); result != "" {
			m.note(s, result, reason)
			return nil
		}
	}
	result := m.decide(state{subject: s, inConsul: there != nil, version: here.version(), equal: there.version() == here.version()})
	if !isWrite(result) {
		return nil
	}
	if result == Deleted {
		if reason := m.stillNeeded(a, s); reason != "" {
			m.note(s, Kept, reason)
			return nil
		}
	}
	if k.kind == KindToken && result == Created && there.SecretID == "" { // before 1.10, lists have no secrets
		if _, err := m.source.get(ctx, "acl/token/"+id, there); err != nil {
			return err
		}
	}
	if result == Created && there.SecretID == hiddenSecret {
		m.note(s, Skipped, `Consul shows its secret only to a token with acl = "write"`)
		m.report.unverified(k.kind+" "+m.labels[s], "Consul hides its secret, so it is not copied")
		return nil
	}
	if refused, err := m.refuseGain(ctx, a, s, there); refused || err != nil {
		return err
	}
	if result == Created {
		if err := m.beginCreation(ctx, s); err != nil {
			return err
		}
	}
	err := m.writeNamed(ctx, a, k, id, there)
	if err != nil && there != nil && (k.kind == KindPolicy || k.kind == KindRole) {
		m.unsupported[id], m.lacksPolicy = true, true
	}
	if _, inUse := responded(err, http.StatusConflict); inUse && k.kind == KindToken {
		m.note(s, Skipped, "its secret is in use in this region; a token belongs to one namespace")
	} else if e, refused := responded(err, http.StatusForbidden, http.StatusNotFound); refused {
		m.note(s, Failed, e.Error())
	} else if reason := rejection(err); reason != "" {
		m.note(s, Failed, reason)
	} else if err != nil {
		return err
	} else {
		m.done(s, result, there.version())
	}
	m.cancelCreation(s)
	return nil
}

// checkACL returns the result and the reason for an object that cannot be copied, and warns of what changes its meaning.
func (m *importer) checkACL(k aclKind, id string, o *aclObject) (result, reason string) {
	switch {
	case k.kind == KindPolicy:
		parsed, err := consulacl.Parse(o.Rules)
		if e, ok := fault.As(err); ok {
			m.unsupported[id], m.lacksPolicy = true, true
			return Failed, e.Text()
		}
		for _, part := range slices.Concat(parsed.Narrowed, parsed.Ignored) {
			m.report.warn("a part of the ACL policy %s has no effect: %s", o.Name, part)
		}
	case k.kind == KindAuthMethod && o.Type != "jwt" && o.Type != "kubernetes":
		m.unsupported[id] = true
		return Skipped, "only the types jwt and kubernetes are supported"
	case m.unsupported[strings.ToLower(o.AuthMethod)]:
		return Skipped, "its auth method is not supported"
	case k.kind == KindBindingRule && m.lacksPolicy: // rules find their roles by name, and skip those that are missing
		return Failed, "a policy or a role cannot be copied, and logins may depend on what it denies"
	case o.Legacy || k.kind == KindToken && o.Rules != "":
		return Failed, "it is a legacy token; give it policies with `consul acl token update -upgrade-legacy`"
	case slices.ContainsFunc(slices.Concat(o.Policies, o.Roles), func(l struct{ ID string }) bool { return m.unsupported[l.ID] }):
		m.unsupported[id] = true
		return Failed, "one of its policies cannot be copied, and may deny something"
	case id == anonymousToken && m.native.Namespace != registry.NamespaceOf("", ""):
		return Skipped, "only the namespace default of the tenant default has an anonymous token"
	case id == anonymousToken && !m.AnonymousToken:
		return Skipped, "its permissions would apply to every request without a credential; add --anonymous-token to copy it"
	case id == anonymousToken:
		m.report.warn("as in Consul, requests without a credential have the permissions of the anonymous token")
	}
	return "", ""
}

// writeACL deletes the object if o is nil.
func (m *importer) writeACL(ctx context.Context, a *aclState, k aclKind, id string, o *aclObject) (err error) {
	path, query := "acl/"+k.path+"/"+url.PathEscape(id), url.Values{"import": {""}}
	switch {
	case !m.writes():
	case o != nil:
		_, err = m.target.call(ctx, http.MethodPut, path, query, o, nil)
	case id == anonymousToken:
		_, err = m.target.call(ctx, http.MethodPut, path, query, aclObject{}, nil)
	default:
		_, err = m.target.call(ctx, http.MethodDelete, path, nil, nil, nil)
	}
	if err == nil && o == nil {
		delete(a.here[k.kind], id)
		if k.kind == KindPolicy || k.kind == KindRole {
			a.here.unlink(id)
		}
	} else if err == nil {
		a.here[k.kind][id] = o
	}
	return err
}

// hasAnyACL reports whether Consul still has one of some imported objects of one type.
func (m *importer) hasAnyACL(ctx context.Context, imported []subject) (bool, error) {
	there, err := m.source.readACLs(ctx, kindNamed(imported[0].Kind))
	return slices.ContainsFunc(imported, func(s subject) bool { return s.Name != anonymousToken && there[s.Name] != nil }), err
}
