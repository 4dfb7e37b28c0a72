package adoption

import (
	"bytes"
	"encoding/hex"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/normalize"
)

// A placement can be adopted several times while a region is away. Each adoption therefore carries
// the steps that led to it, so that the region can go from the home that it knows to the last one.

// maxSteps bounds the history of a placement.
const maxSteps = 32

// current returns the adoption behind this region's placement of a prefix, or nil.
func (s *space) current(prefix string) *pb.StoredAdoption {
	p := s.Home(prefix)
	if c := s.find(state.AliasSelf, p.Home, p.Prefix); c != nil {
		return c.stored
	}
	return nil
}

// stepsTo returns the history of an adoption that this region starts.
func (s *space) stepsTo(c *claim) ([]*pb.AdoptionStep, error) {
	home, from, before := s.id(c.home), s.id(c.from), s.history(c.prefix)
	steps := slices.Clone(normalize.AdoptionSteps(before, from))
	step := &pb.AdoptionStep{
		From: from[:], Home: home[:], Time: c.stored.GetTime(), Principal: c.stored.GetPrincipal(), Adopted: map[uint32]*pb.AdoptedPosition{},
	}
	steps = append(steps[max(0, len(steps)+1-maxSteps):], step)
	if selector, err := state.ImportSelector(s.rows, c.from); err != nil || len(selector) > 0 {
		return steps, err // only a part of what was imported is adopted
	}
	if slices.ContainsFunc(s.claims, func(o claim) bool { return o.by == c.from && o.home != c.from && o.prefix == s.Home(c.prefix).Prefix }) {
		return steps, nil // the former home had handed the records over, so its channels no longer have them
	}
	return steps, state.EachFeedState(s.rows, c.from, func(channel uint32, f *record.FeedState) error {
		step.Adopted[channel] = &pb.AdoptedPosition{Incarnation: f.Position.Incarnation, Revision: f.Revision}
		return nil
	})
}

// stepFrom returns the last step of an adoption that took the records from a region, or nil.
func stepFrom(adoption *pb.StoredAdoption, region [16]byte) *pb.AdoptionStep {
	for _, step := range slices.Backward(adoption.GetSteps()) {
		if bytes.Equal(step.GetFrom(), region[:]) {
			return step
		}
	}
	return nil
}

func hasStep(adoption *pb.StoredAdoption, time int64) bool {
	return slices.ContainsFunc(adoption.GetSteps(), func(step *pb.AdoptionStep) bool { return step.GetTime() == time })
}

// succeeds reports whether a claim takes the names from the home that they have here, directly or
// through other adoptions.
func (s *space) succeeds(c *claim) bool {
	home, current := s.Home(c.prefix).Home, s.current(c.prefix)
	switch theirs := s.governing(home, c.prefix); {
	case home == c.home || hasStep(current, c.stored.GetTime()):
		return false
	case theirs.home == home && hasStep(theirs.stored, c.stored.GetTime()): // the home has regained the names since
		return false
	case ordered(c.stored) || ordered(current):
		return s.replaces(c) || s.followedBy(home, c) != nil
	case home == c.from:
		return !s.overtaken(c)
	case s.find(home, c.home, c.prefix) != nil: // the home has given way, as after two concurrent adoptions
		return s.followedBy(home, c) != nil
	default:
		return stepFrom(c.stored, s.id(home)) != nil && (current == nil || hasStep(c.stored, current.GetTime()))
	}
}

// followedBy returns the claim with which a region has followed an adoption, or nil.
func (s *space) followedBy(region uint32, c *claim) *claim {
	if theirs := s.find(region, c.home, c.prefix); theirs != nil && theirs.stored.GetTime() == c.stored.GetTime() {
		return theirs
	}
	return nil
}

// authorized reports whether this region may follow a claim: one of its operators has ordered it, or
// the home has followed it, or a region has to which the home or one of its operators had given the names.
func (a *Adopter) authorized(s *space, c *claim) bool {
	home := s.Home(c.prefix).Home
	if s.find(home, c.home, c.prefix) != nil || a.operator(s, c.by, c.stored.GetPrincipal()) {
		return true
	}
	if release := s.governing(home, c.prefix).release(); hasStep(c.stored, release.GetTime()) && s.followedBy(s.aliasOf(release.GetHome()), c) != nil {
		return true
	}
	// The claimant could invent its history, so the step counts only as the region in between signed it.
	between := s.alias(hex.EncodeToString(stepFrom(c.stored, s.id(home)).GetHome()))
	theirs := s.followedBy(between, c)
	return theirs != nil && a.operator(s, between, stepFrom(theirs.stored, s.id(home)).GetPrincipal())
}

// operator reports whether an operator of a peer may change the homes of a namespace here.
func (a *Adopter) operator(s *space, peer uint32, principal string) bool {
	return a.cfg.TenantOperator(s.id(peer), principal, s.Space.Tenant)
}
