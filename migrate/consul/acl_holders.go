package consul

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/api/consul/consulacl"
)

// A rule can restrict what another policy of the same token allows. This file keeps the tokens from gaining access
// when an import takes a policy or a role away.

// denialsPrefix and the ID of a disabled role are the name of the policy with its denials.
const denialsPrefix = "denials-of-"

// holds reports whether a token or role has a policy or a role, directly or through a role.
func (s aclSide) holds(o *aclObject, held subject) bool {
	if held.Kind == KindRole {
		return slices.Contains(o.Roles, struct{ ID string }{held.Name})
	}
	_, policies := s.linked(o)
	return slices.Contains(policies, held.Name)
}

// widened returns what each token here would gain if a policy or a role became next, which can be nil.
func (a *aclState) widened(s subject, next *aclObject) map[string][]string {
	after := &aclState{here: maps.Clone(a.here), settings: a.settings, region: a.region}
	after.here[s.Kind] = maps.Clone(a.here[s.Kind])
	after.here[s.Kind][s.Name] = next
	byToken, byLinks := map[string][]string{}, map[string][]string{}
	for id, token := range a.here[KindToken] {
		if !a.here.holds(token, s) {
			continue
		}
		key := digest(token.links())
		gains, known := byLinks[key]
		if !known {
			rules, _ := a.rulesOf(a.here, token, a.region) // it only adds names to ask about
			old, now := a.predict(token), after.predict(token)
			for _, q := range a.questions(rules) {
				had, _ := q.Allowed(old, predictedTenant, predictedTenant) // the questions are valid
				if has, _ := q.Allowed(now, predictedTenant, predictedTenant); has && !had && len(gains) < maxGains {
					gains = append(gains, describeAccess(q))
				}
			}
			byLinks[key] = gains
		}
		if len(gains) > 0 {
			byToken[id] = gains
		}
	}
	return byToken
}

// denials returns a policy with only the rules of a role here that deny, or nil if there are none.
func (a *aclState) denials(role *aclObject) *aclObject {
	document := map[string]any{}
	_, policies := a.here.linked(role)
	for _, id := range policies {
		p := a.here[KindPolicy][id]
		if p == nil || !appliesIn(a.region, p.Datacenters) {
			continue
		}
		parsed, err := consulacl.Parse(p.Rules)
		if err != nil {
			continue
		}
		for _, r := range parsed.Rules {
			word := r.Resource + map[bool]string{true: "_prefix"}[r.Prefix]
			switch {
			case r.Level != consulacl.Deny:
			case !slices.Contains(namedResources, r.Resource):
				document[r.Resource] = mayNot
			default:
				if document[word] == nil {
					document[word] = map[string]any{}
				}
				document[word].(map[string]any)[r.Name] = map[string]string{"policy": mayNot}
			}
		}
	}
	if len(document) == 0 {
		return nil
	}
	rules, _ := json.Marshal(document) // it has only strings
	return &aclObject{
		ID: denialsID(role.ID), Name: denialsPrefix + role.ID, Rules: string(rules),
		Description: "What the role " + role.Name + " denied when an import disabled it",
	}
}

func denialsID(role string) string {
	h := digest(denialsPrefix, role) + digest(role)
	return strings.Join([]string{h[:8], h[8:12], h[12:16], h[16:20], h[20:32]}, "-")
}

// keepRestrictions gives the disabled version of a role its denials. It disables the tokens that would still gain, as
// does one for which the role makes a part of what it may write read-only.
func (m *importer) keepRestrictions(ctx context.Context, a *aclState, s subject, disabled *aclObject) error {
	if p := a.denials(a.here[KindRole][s.Name]); p != nil {
		if err := m.writeACL(ctx, a, kindNamed(KindPolicy), p.ID, p); err == nil {
			disabled.Policies = []struct{ ID string }{{p.ID}}
		} else if rejection(err) == "" {
			return err
		}
	}
	widened := a.widened(s, disabled)
	var changes []disabling
	for _, id := range slices.Sorted(maps.Keys(widened)) {
		token := a.here[KindToken][id]
		changes = append(changes, disabling{subject{Kind: KindToken, Name: id}, token.withoutLinks(), len(m.report.Gains)})
		reason := "it would lose a restriction of the role " + disabled.Name + ", which is disabled"
		m.report.Gains = append(m.report.Gains, Gain{Kind: KindToken, Name: token.label(id), Access: widened[id], Reason: reason})
	}
	return m.disable(ctx, a, changes...)
}

// removeUnusedDenials deletes the policies of keepRestrictions that nothing has any more.
func (m *importer) removeUnusedDenials(ctx context.Context, a *aclState) error {
	for id, p := range a.here[KindPolicy] {
		if id != denialsID(strings.TrimPrefix(p.Name, denialsPrefix)) || a.there[KindPolicy][id] != nil {
			continue
		}
		holders := slices.AppendSeq(slices.Collect(maps.Values(a.here[KindRole])), maps.Values(a.here[KindToken]))
		if slices.ContainsFunc(holders, func(o *aclObject) bool { return a.here.holds(o, subject{Kind: KindPolicy, Name: id}) }) {
			continue
		}
		if err := m.writeACL(ctx, a, kindNamed(KindPolicy), id, nil); err != nil {
			return err
		}
	}
	return nil
}

// stillNeeded returns why a policy or a role that Consul has removed cannot be deleted here, or "".
func (m *importer) stillNeeded(a *aclState, s subject) string {
	if s.Kind != KindPolicy && s.Kind != KindRole {
		return ""
	}
	var names []string
	name := func(kind, id string) { names = append(names, kind+" "+a.here[kind][id].label(id)) }
	o, widened := a.here[s.Kind][s.Name], a.widened(s, nil)
	asRole := o
	if s.Kind == KindPolicy {
		asRole = &aclObject{Policies: []struct{ ID string }{{s.Name}}}
	}
	denies := a.denials(asRole) != nil
	for _, kind := range []string{KindRole, KindToken} {
		for id, holder := range a.here[kind] {
			if !a.here.holds(holder, s) {
				continue
			}
			// The update of an imported holder has failed, so it lacks what replaces the object in Consul.
			outdated := a.there[kind][id] != nil && holder.version() == m.recorded(subject{Kind: kind, Name: id})
			if outdated || widened[id] != nil || kind == KindRole && denies {
				name(kind, id)
			}
		}
	}
	for id, rule := range a.here[KindBindingRule] {
		if denies && a.there[KindBindingRule][id] == nil && boundKinds[rule.BindType] == s.Kind && bindable(rule.BindName).MatchString(o.Name) {
			name(KindBindingRule, id)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	if len(names) > maxGains {
		names = append(names[:maxGains], fmt.Sprintf("and %d more", len(names)-maxGains))
	}
	return "it was removed from Consul, but these depend on it here: " + strings.Join(names, ", ")
}

// unlink follows the servers, which no longer show the links to a deleted policy or role.
func (s aclSide) unlink(id string) {
	matches := func(l struct{ ID string }) bool { return l.ID == id }
	for _, kind := range []string{KindRole, KindToken} {
		for holder, o := range s[kind] {
			if slices.ContainsFunc(o.Policies, matches) || slices.ContainsFunc(o.Roles, matches) {
				next := *o
				next.Policies, next.Roles = slices.DeleteFunc(slices.Clone(o.Policies), matches), slices.DeleteFunc(slices.Clone(o.Roles), matches)
				s[kind][holder] = &next
			}
		}
	}
}
