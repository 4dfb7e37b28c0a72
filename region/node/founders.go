package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/region/roster"
)

// OtherRegionError is the error of a probe of a member that has other founders than this node, or
// was restored from another backup. The two will never form one region.
type OtherRegionError struct {
	// Theirs has no founders if the member does not tell them.
	Theirs roster.History
}

// Error says how the member differs.
func (e *OtherRegionError) Error() string {
	if len(e.Theirs.Founders) == 0 {
		return "the member belongs to a region with different members"
	}
	return fmt.Sprintf("the member belongs to a region founded by %s", strings.Join(e.Theirs.Founders, ", "))
}

// checkFounders looks for members that belong to another region of the same name. It returns an
// error if that region exists, and wait if it may still come to exist. A member whose own founders
// cannot reach a majority is left out like one that is down: one wrong file stops only its node.
func checkFounders(cfg FolderConfig, own roster.History, answers []probed) (wait bool, err error) {
	agreeing := []string{cfg.Node}
	for _, a := range answers {
		if a.result != ProbeFailed {
			agreeing = append(agreeing, a.member)
		}
	}
	for _, a := range answers {
		other, ok := errors.AsType[*OtherRegionError](a.err)
		if !ok {
			continue
		}
		theirs := &other.Theirs
		rivals := slices.DeleteFunc(slices.Clone(theirs.Founders), func(name string) bool { return slices.Contains(agreeing, name) })
		// Two restores with the same founders cannot both have a majority.
		mayServe := own.OtherFounders(theirs) && 2*len(rivals) > len(theirs.Founders)
		if theirs.Stage != roster.StageNew || mayServe && theirs.Replica != 0 {
			return false, otherRegionFault(cfg, own, a.member, theirs)
		}
		wait = wait || mayServe
	}
	return wait, nil
}

func otherRegionFault(cfg FolderConfig, own roster.History, member string, theirs *roster.History) error {
	const restore = "restore every member from the same backup and with the same members; "
	const join = "to add this node to the region, start with an empty data directory and `supercluster join`: " +
		"create the token with `supercluster members add %s`"
	if slices.Equal(own.Founders, theirs.Founders) {
		return fault.New(fault.Conflict, "node %q of region %q was not restored from the same backup as this node", member, cfg.Region).
			WithHint(restore+join, cfg.Node)
	}
	founders, first := "", "all founders must have the same members setting; "
	if len(theirs.Founders) > 0 {
		founders = " (" + strings.Join(theirs.Founders, ", ") + ")"
	}
	if own.Origin > 1 {
		first = restore
	}
	return fault.New(fault.Conflict, "node %q reports that region %q exists, and its founders%s differ from this node's members (%s)",
		member, cfg.Region, founders, strings.Join(own.Founders, ", ")).WithHint(first+join, cfg.Node)
}
