package survival

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"supercluster/chaos/drive"
	"supercluster/chaos/schedule"
)

// strike is one nemesis in flight.
type strike struct {
	*world
	*schedule.Nemesis
	// hit is the first target.
	hit      *member
	evidence []string
}

var strikes = map[string]func(*strike, context.Context) error{
	killRegion: (*strike).killRegion, stopRegion: (*strike).stopRegion, pauseRegion: (*strike).pauseRegion,
	cutOff: (*strike).cutOff, cutLink: (*strike).cutLink, cutOneWay: (*strike).cutOneWay, flap: (*strike).flap, weather: (*strike).weather,
	restoreRegion: (*strike).restoreRegion, emptyRegion: (*strike).emptyRegion, loseReplicas: (*strike).loseReplicas,
	replaceVoter: (*strike).replaceVoter, regainSpare: (*strike).regainSpare, switchSetting: (*strike).switchSetting,
}

// overlapping are the faults that begin while the group still recovers from the previous one.
var overlapping = []string{cutOneWay, flap, weather, pauseRegion}

// Strike runs one nemesis, and waits for the group to recover from it.
func (w *world) Strike(ctx context.Context, n *schedule.Nemesis) drive.Effect {
	s := &strike{world: w, Nemesis: n}
	err := s.run(ctx)
	evidence := strings.Join(s.evidence, "; ")
	switch {
	case errors.As(err, &stuck{}):
		return drive.Effect{Seen: true, Evidence: evidence, Stuck: err.Error()}
	case err != nil:
		return drive.Effect{Evidence: evidence + ": " + err.Error()}
	}
	return drive.Effect{Seen: true, Evidence: evidence}
}

func (s *strike) run(ctx context.Context) (err error) {
	s.struck++
	if !s.settled && !slices.Contains(overlapping, s.Kind) {
		return errors.New("the group has not recovered from an earlier fault")
	}
	if s.hit, err = s.target(ctx, s.Targets[0]); err != nil {
		return err
	}
	err = strikes[s.Kind](s, ctx)
	s.settled = false
	s.heal()
	if rest := s.world.run.Plan.Nemeses[s.struck:]; err != nil || len(rest) > 0 && slices.Contains(overlapping, rest[0].Kind) {
		return err
	}
	began := time.Now()
	err = s.settle(ctx)
	s.note("settled after %v", time.Since(began).Round(10*time.Millisecond))
	return err
}

func (s *strike) note(format string, args ...any) {
	s.evidence = append(s.evidence, fmt.Sprintf(format, args...))
}

// endure lets a fault last until some servers write again, and then for its planned time. A group that was still recovering
// from the previous fault may have no majority, so it need not write.
func (s *strike) endure(ctx context.Context, servers []*server) error {
	if s.settled {
		began := time.Now()
		within := resumeWithin
		if len(servers) == len(s.servers) { // the leader must move, and the voters may change first
			within = recoverWithin
		}
		if err := s.awaitWrites(ctx, within, servers); err != nil {
			return err
		}
		s.note("%d servers wrote after %v", len(servers), time.Since(began).Round(10*time.Millisecond))
	}
	drive.Pause(ctx, s.Duration.Duration())
	return nil
}
