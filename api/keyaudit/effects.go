package keyaudit

import (
	"fmt"
	"slices"
	"strings"

	"supercluster/api/core"
	"supercluster/registry/access"
)

// MaxNames bounds the keys that are listed for each verb of a call.
const MaxNames = 256

// Group is the effects that share an entry.
type Group struct {
	core.Effect
	Names   []string
	omitted int
}

// Reason returns the note of the effects, and the number of those that are not listed.
func (g *Group) Reason() string {
	if g.omitted == 0 {
		return g.Note
	}
	return strings.TrimPrefix(fmt.Sprintf("%s; %d more keys are not listed", g.Note, g.omitted), "; ")
}

// Groups combines the effects of a call that differ only in their keys.
func Groups(effects []core.Effect) (groups []Group) {
	for i := range effects {
		e := &effects[i]
		at := slices.IndexFunc(groups, func(g Group) bool { return g.Verb == e.Verb && g.Kind == e.Kind && g.Revision == e.Revision })
		if at < 0 {
			at, groups = len(groups), append(groups, Group{Effect: *e})
		}
		if g := &groups[at]; len(g.Names) < MaxNames {
			g.Names = append(g.Names, Name(&e.Request))
		} else {
			g.omitted++
		}
	}
	return groups
}

// Printable returns the requests of a call with the result of Name as their names.
func Printable(decided []core.Decided) []core.Decided {
	if !slices.ContainsFunc(decided, func(d core.Decided) bool { return d.Kind == access.KindKV }) {
		return decided
	}
	decided = slices.Clone(decided)
	for i := range decided {
		d := &decided[i]
		cut := max(len(d.Name), len(d.End))
		if d.Name = Name(&d.Request); d.Shortened { // the full length is not known
			d.Name = strings.ReplaceAll(d.Name, fmt.Sprintf(lengthMark, cut), fmt.Sprintf(`\...(at least %d bytes)`, cut))
		}
	}
	return decided
}
