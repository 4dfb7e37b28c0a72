package operator

import (
	"fmt"
	"slices"
	"strings"
)

// dataRegions are the regions of every plan of data. The first one is the first home.
var dataRegions = []string{"eu", "us", "ap"}

func membersBesides(witness string) []string {
	return slices.DeleteFunc(slices.Clone(dataRegions), func(r string) bool { return r == witness })
}

// Setting describes where the namespace is: in a group with these members and this witness or, without members, in its home.
func Setting(home string, members []string, witness string) string {
	if len(members) == 0 {
		return "survive: node, home: " + home
	}
	return fmt.Sprintf("survive: region, regions: [%s], witness: %q", strings.Join(slices.Sorted(slices.Values(members)), ", "), witness)
}

// layout is where the data is. The generator and the checker both follow it.
type layout struct {
	surviving bool
	// home is the home of the namespace, or the preferred region of the group.
	home, witness string
	// holder has the stored items while the namespace does not survive. A move of the home leaves them there.
	holder string
	// moves counts how often the stored items have moved into or out of the group.
	moves int
}

func firstLayout() layout { return layout{home: dataRegions[0], holder: dataRegions[0]} }

func (l layout) setting() string {
	if !l.surviving {
		return Setting(l.home, nil, "")
	}
	return Setting("", membersBesides(l.witness), l.witness)
}

// document returns the document of the namespace.
func (l layout) document() string {
	if !l.surviving {
		return "{kind: namespace, name: default, survive: node}"
	}
	return "{kind: namespace, name: default, " + l.setting() + "}"
}

// servers returns the regions that serve an item.
func (l layout) servers(item Item) []string {
	switch {
	case item.scope() == regional:
		return dataRegions[:1]
	case item.scope() == stored && !l.surviving:
		return []string{l.holder}
	case item.scope() == stored && item.Kind != KindKey:
		return membersBesides(l.witness)
	default:
		return dataRegions
	}
}

// writer returns the region through which an item is written: the wanted one, if it can.
func (l layout) writer(item Item, wanted string) string {
	servers := l.servers(item)
	if item.Kind == KindInstance || !slices.Contains(servers, wanted) {
		return servers[0]
	}
	return wanted
}

// allows reports whether an action applies. then is the layout at the time of the backup, image or documents that it uses.
//
// A region is not restored to a time before the data moved to it, or from it to another region. The first would lose all
// of the data, and the second would leave two stores, between which the operator would have to choose.
func (l layout) allows(a Action, then layout) bool {
	switch a.Verb {
	case EndSurvival, BackupGroup:
		return l.surviving && a.Region != l.witness
	case Survive: // the region that has the secrets, and so passes on their keys, cannot become the witness
		return a.Region != a.Peer && a.Region != l.witness && (l.surviving || a.Peer != l.holder)
	case Apply:
		return l.surviving || then.witness != l.holder
	case MoveHome:
		return !l.surviving && a.Peer != l.home
	case Restore, RestoreImage:
		return then.moves == l.moves || l.surviving || a.Region != l.holder && a.Region != then.holder
	case RestoreGroup:
		return l.surviving && then.moves == l.moves && a.Region != l.witness
	case RollBack:
		return l.surviving && then == l && a.Region != l.witness
	default:
		return true
	}
}

// after returns the layout after an action has succeeded.
func (l layout) after(a Action, then layout) layout {
	switch {
	case a.Verb == Survive && l.surviving:
		l.home, l.witness = a.Region, a.Peer
	case a.Verb == Survive:
		return layout{surviving: true, home: a.Region, witness: a.Peer, moves: l.moves + 1}
	case a.Verb == Apply && then.surviving && !l.surviving:
		return layout{surviving: true, home: then.home, witness: then.witness, moves: l.moves + 1}
	case a.Verb == EndSurvival:
		return layout{home: a.Region, holder: a.Region, moves: l.moves + 1}
	case a.Verb == MoveHome:
		l.home = a.Peer
	}
	return l
}
