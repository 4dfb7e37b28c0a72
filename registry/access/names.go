package access

import (
	"slices"

	"supercluster/region/record"
)

// AllowedNames returns the prefixes and the exact names for which stored bindings allow a request,
// ignoring its own name. Both are sorted, and no entry covers another. Ranges of keys that are
// neither a prefix nor a single key are omitted.
func (r *Rights) AllowedNames(req Request) (prefixes, exact []string) {
	s, ok := req.slot()
	if r == nil || !ok {
		return nil, nil
	}
	all, matching := table{s: &names{}}, s.matching()
	for _, in := range r.covering(&req) {
		for i := 0; in != nil && i < len(in.roles); i++ {
			for _, p := range in.roles[i].Rules.permissions {
				switch {
				case !slices.Contains(matching[:], p.slot):
				case p.match == MatchPrefix || p.match == MatchRange && p.end == record.PrefixEnd(p.name):
					all.add(&permission{slot: s, name: p.name, match: MatchPrefix}, granted)
				case p.match == MatchName || p.end == p.name+"\x00":
					exact = append(exact, p.name)
				}
			}
		}
	}
	all.seal()
	for _, p := range all[s].prefixes {
		prefixes = append(prefixes, p.text)
	}
	exact = slices.DeleteFunc(exact, func(name string) bool { return all[s].prefixOf(name) != nil })
	slices.Sort(exact)
	return prefixes, slices.Compact(exact)
}

// ForAnyName returns the pre-check of a list that the caller filters with ForName.
func (r Request) ForAnyName() Request {
	r.Match = MatchAny
	return r
}

// ForName returns the same request for one name.
func (r Request) ForName(name string) Request {
	r.Name, r.Match = name, MatchName
	return r
}
