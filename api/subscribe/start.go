package subscribe

import (
	"context"
	"fmt"
	"strings"
	"time"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// leaderWait is how long a new subscription waits for an election before it uses the local state.
const leaderWait = time.Second

// start is the state of the region in which a subscription begins.
type start struct {
	at record.Positions
	// linearized is false if the node has no leader, and may be behind.
	linearized bool
	// history is the part of the epoch that all namespaces share. It ends with a dot.
	history string
	epoch   string
	// identified is false if the node does not know its history ID. Its epoch then proves nothing.
	identified bool
	// epochEnded is closed when the next incarnation begins.
	epochEnded <-chan struct{}
}

// findStart waits until the store and the view of this node are as current as they can be.
func (s *Service) findStart(ctx context.Context) (st start, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Limits.ReadTimeout)
	defer cancel()
	if st.at, st.linearized, err = s.linearize(ctx); err != nil {
		return st, err
	}
	var incarnation uint64
	if s.cfg.Homes != nil {
		if incarnation, st.epochEnded, err = s.cfg.Homes.Incarnation(ctx); err != nil {
			return st, err
		}
	}
	var history string
	if r, ok := s.cfg.Region.(interface{ HistoryID() string }); ok {
		history = r.HistoryID()
	}
	st.history, st.identified = fmt.Sprintf("%s.%d%s.", history, incarnation, s.healingMark()), history != ""
	if !st.linearized && !st.identified {
		return st, noLeader("has not loaded the state of the region")
	}
	return st, s.cfg.Views.Wait(ctx, st.at)
}

// linearize returns a position that covers every acknowledged write, or the local position if the
// node has no leader.
func (s *Service) linearize(ctx context.Context) (at record.Positions, linearized bool, err error) {
	for s.cfg.Region.Leaderless() < leaderWait {
		attempt, cancel := context.WithTimeout(ctx, election.Of(s.cfg.Region).Extend(leaderWait, 0.5))
		at, err = s.cfg.Region.Linearize(attempt)
		timedOut := attempt.Err() != nil
		cancel()
		if err != nil && ctx.Err() == nil && s.cfg.Region.Leaderless() > 0 {
			break
		}
		if err == nil || !timedOut || ctx.Err() != nil {
			return at, err == nil, err
		}
	}
	return s.cfg.Region.Freshness().Positions, false, nil
}

// judge returns why a target needs its whole state, or "" if it can resume. History begins at floor.
func (st *start) judge(t *target, floor uint64) (cause, error) {
	sameEpoch := st.identified && t.GetEpoch() == st.epoch
	switch {
	case t.GetEpoch() == "":
		return causeNew, nil
	case !st.linearized && !sameEpoch:
		return "", noLeader("cannot tell whether its state is newer than that of the client")
	case !st.linearized && t.GetRevision() > st.at.Data:
		return "", noLeader("is behind the client")
	case !sameEpoch && st.identified && strings.HasPrefix(t.GetEpoch(), st.history):
		return causeNamespace, nil
	case !sameEpoch || t.GetRevision() > st.at.Data:
		return causeRestored, nil
	case t.GetRevision() == 0:
		return causeNew, nil
	case t.GetRevision()+1 < floor:
		return causeCompacted, nil
	}
	return "", nil
}

func noLeader(problem string) error {
	return fault.New(fault.Unavailable, "this node has no leader, and %s", problem).WithHint("subscribe on another node, or try again later")
}
