// Package floor defines the lowest feature level at which this version serves, and the errors that tell an operator how
// to get there. Code outside upgrade, the state machine and the decoders can assume that its region has this level.
//
// The package is pure, and safe for concurrent use.
package floor

import (
	"fmt"
	"strings"

	"supercluster/internal/base/fault"
)

const (
	// Level is the feature level of the previous release.
	Level uint32 = 8
	// Unreported is the level of a node that does not report one, and of a region that has never raised its own.
	Unreported uint32 = 4
)

const guide = "See docs/operations/upgrade.md"

// release returns the name of the release that introduced a level between Unreported and Level.
func release(level uint32) string {
	return fmt.Sprintf("0.%d.0", max(level, Unreported)-Unreported+1)
}

// path lists the releases through which a server of the given level rolls to reach Level.
func path(level uint32) string {
	var steps []string
	for next := max(level, Unreported) + 1; next <= Level; next++ {
		steps = append(steps, release(next))
	}
	return strings.Join(steps, ", then to ")
}

// CheckPeer returns an error if a server of another region, which has announced the given level, is too old for a link.
// The message includes the steps, because that server shows only the message.
func CheckPeer(level uint32) error {
	if level >= Level {
		return nil
	}
	return fault.New(fault.Unsupported, "a region on release %s cannot federate with releases after %s: upgrade it to %s, "+
		"and run `supercluster upgrade finish` there", release(level), release(Level), path(level)).
		WithHint(guide).WithReason(fault.PeerTooOld, nil)
}

// CheckMember returns an error if a running member of this region, which has reported the given level, is too old to
// share the region with this version.
func CheckMember(name string, level uint32) error {
	if level >= Level {
		return nil
	}
	return fault.New(fault.Unsupported, "node %q runs release %s, and this version can share a region only with %s",
		name, release(level), release(Level)).
		WithHint("this node's data is unchanged. Start its previous binary, upgrade every node to %s, and run "+
			"`supercluster upgrade finish`. Or stop every node, and then start them all with this version. %s", path(level), guide)
}
