package subscribe

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"supercluster/federation/outdated"
)

// healingMark distinguishes the epochs that a healing region issues from those of the data that it has lost.
func (s *Service) healingMark() string {
	if homes, ok := s.cfg.Homes.(interface{ HealingSince() (int64, bool) }); ok {
		if since, healing := homes.HealingSince(); healing {
			return fmt.Sprintf("-%x", since)
		}
	}
	return ""
}

// findSafeStart is findStart, but fails if the client may have newer data than the region.
func (s *subscription) findSafeStart(ctx context.Context) (start, error) {
	gate := outdated.GateOf(s.cfg.Region)
	phase, _ := gate.Phase()
	if slices.ContainsFunc(s.targets, func(t *target) bool { return t.GetEpoch() != "" }) {
		phase = outdated.Checked(ctx, gate)
	}
	st, err := s.findStart(ctx)
	if err != nil || phase == outdated.Current {
		return st, err
	}
	history, _, _ := strings.Cut(st.history, ".")
	if phase != outdated.New { // a new region changes its incarnation when it gets its first peer
		history = st.history
	}
	foreign := slices.ContainsFunc(s.targets, func(t *target) bool {
		return t.GetEpoch() != "" && !strings.HasPrefix(t.GetEpoch(), history)
	})
	ahead := st.linearized && slices.ContainsFunc(s.targets, func(t *target) bool {
		return strings.HasPrefix(t.GetEpoch(), history) && t.GetRevision() > st.at.Data
	})
	// An unconfirmed region serves the clients of other regions, whose epochs prove nothing about it.
	if ahead || foreign && phase != outdated.Unconfirmed {
		gate.Suspect(ctx)
		return st, outdated.Refusal()
	}
	if phase == outdated.Empty { // a client without a position may have a cache file
		return st, outdated.Refusal()
	}
	return st, nil
}
