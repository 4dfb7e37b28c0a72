package flagspec

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
)

// Warnings returns the rules of a valid flag that can never match.
func Warnings(def *pb.Flag) (all []string) {
	rules := def.GetRules()
	for i, r := range rules {
		if j := slices.IndexFunc(rules[:i], func(earlier *pb.FlagRule) bool { return shadows(earlier, r) }); j >= 0 {
			all = append(all, fmt.Sprintf("rules[%d] is unreachable: rules[%d] matches all of its contexts first; reorder or remove it", i, j))
		}
		for j, c := range r.GetWhen() {
			if why := contradiction(c); why != "" {
				all = append(all, fmt.Sprintf("rules[%d].when[%d] is never true: %s", i, j, why))
			}
		}
	}
	return all
}

// shadows reports whether a rule matches every context that a later rule matches. A split does not
// match contexts without its key, so it only shadows splits by the same key.
func shadows(earlier, later *pb.FlagRule) bool {
	if len(earlier.GetSplit()) > 0 && splitKey(earlier) != splitKey(later) {
		return false
	}
	for _, c := range earlier.GetWhen() {
		if !slices.ContainsFunc(later.GetWhen(), func(other *pb.FlagCondition) bool { return proto.Equal(c, other) }) {
			return false
		}
	}
	return true
}

func splitKey(r *pb.FlagRule) string {
	if len(r.GetSplit()) == 0 {
		return ""
	}
	return cmp.Or(r.GetSplitBy(), flags.TargetingKey)
}

// contradiction returns the reason why the operators of a condition exclude each other, if they do.
func contradiction(c *pb.FlagCondition) string {
	switch {
	case c.Exists != nil && !c.GetExists() && !proto.Equal(c, &pb.FlagCondition{Attribute: c.GetAttribute(), Exists: c.Exists}):
		return "`exists: false` excludes every other operator; use two rules"
	case c.AtLeast != nil && c.LessThan != nil && c.GetAtLeast() >= c.GetLessThan():
		return fmt.Sprintf("no number is at least %v and less than %v", c.GetAtLeast(), c.GetLessThan())
	}
	return ""
}
