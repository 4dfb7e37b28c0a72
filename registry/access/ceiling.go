package access

import pb "supercluster/api/gen/supercluster/v1"

// Ceiling compiles every combination of some verbs and kinds. The default verbs are all except reveal
// and assume, and the default kinds all except access control and the audit log.
func Ceiling(verbNames, kinds []string) *RuleSet {
	rule := &pb.RoleRule{Verbs: verbNames, Kinds: kinds}
	for _, verb := range verbs {
		if len(verbNames) == 0 && verb != VerbReveal && verb != VerbAssume {
			rule.Verbs = append(rule.Verbs, string(verb))
		}
	}
	if len(kinds) == 0 {
		rule.Kinds = kindsWhere(func(t Thing) bool { return !guardsAccess(t) })
	}
	return CompileRules([]*pb.RoleRule{rule}, "")
}

// Within returns the permissions that a ceiling allows for all names.
func (set *RuleSet) Within(ceiling *RuleSet) *RuleSet {
	if ceiling.Full() {
		return set
	}
	out, allNames := &RuleSet{}, &Request{Match: MatchPrefix}
	for _, p := range set.permissions {
		kinds, allVerbs := grantable, verbs[:]
		if p.kind != nil {
			kinds = []Thing{p.kind}
		}
		if p.verb != Wildcard {
			allVerbs = []Verb{p.verb}
		}
		for _, p.kind = range kinds {
			for _, p.verb = range allVerbs {
				if p.slot, _ = slotOf(p.verb, p.kind); ceiling.table.find(allNames, p.slot) != nil {
					out.permissions = append(out.permissions, p)
				}
			}
		}
	}
	return out.compile(nil)
}

// AllowsAll reports whether the rules allow a verb on all resources of a kind.
func (set *RuleSet) AllowsAll(verb Verb, kind Thing) bool {
	s, known := slotOf(verb, kind)
	return known && set.allows(&Request{Match: MatchPrefix}, s)
}

// Exceeds reports whether a ceiling allows anything that another one does not.
func (set *RuleSet) Exceeds(other *RuleSet) bool {
	for _, kind := range grantable {
		for _, verb := range verbs {
			if set.AllowsAll(verb, kind) && !other.AllowsAll(verb, kind) {
				return true
			}
		}
	}
	return false
}
