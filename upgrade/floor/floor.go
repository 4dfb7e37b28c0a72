// Package floor defines the lowest feature level at which this version serves, and the errors that tell an operator how
// to get there. Code outside upgrade, the state machine and the decoders can assume that its region has this level.
//
// The package is pure, and safe for concurrent use.
package floor

import (
	"fmt"
	"maps"
	"slices"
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

// CheckMembers returns an error if one of the running members of a region, whose levels are given by name, is too old to
// share the region with this version.
func CheckMembers(running map[string]uint32) error {
	for _, name := range slices.Sorted(maps.Keys(running)) {
		if level := running[name]; level < Level {
			return fault.New(fault.Unsupported, "node %q runs release %s, and this version can share a region only with %s",
				name, release(level), release(Level)).
				WithHint("run this node with the release of the others, upgrade every node to %s, and run `supercluster upgrade finish`. "+
					"Or stop every node, and then start them all with this version. %s", path(level), guide)
		}
	}
	return nil
}

// Held explains why a node does not serve while its region is at a lower level. behind lists the members that are down and
// last ran an older release, or have never started.
func Held(level uint32, behind []string, manual bool) *fault.Error {
	err := fault.New(fault.Unavailable, "the region is at feature level %d, and this version serves only from level %d", level, Level)
	switch {
	case len(behind) > 0:
		return err.WithHint("start %s with this version; for a node that is lost, run `supercluster upgrade finish --without %s`",
			strings.Join(behind, " and "), strings.Join(behind, ","))
	case manual:
		return err.WithHint("run `supercluster upgrade finish`, which cannot be undone")
	}
	return err.WithHint("the leader is about to raise it")
}

// CheckRegion returns an error if a region cannot begin a rolling upgrade to this version. level is that of the region,
// and oldest is that of the oldest release that a member runs.
func CheckRegion(level, oldest uint32) *fault.Error {
	if level >= Level {
		return nil
	}
	err := fault.New(fault.Conflict, "the region is at feature level %d, and a rolling upgrade requires level %d", level, Level)
	if oldest < Level {
		return err.WithHint("first upgrade every node to %s, and run `supercluster upgrade finish`. %s", path(oldest), guide)
	}
	return err.WithHint("first run `supercluster upgrade finish`, with `--without NODE` if a node is lost. %s", guide)
}
