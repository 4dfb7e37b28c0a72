package survival

import (
	"context"
	"errors"
	"time"

	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/chaos/wan"
)

var cut = wan.Line{Cut: true}

// The values of the parameter `direction`, apart from 0 for both.
const (
	onlyOutgoing = 1
	onlyIncoming = 2
)

func (w *world) eachDirection(do func(from, to string)) {
	for _, from := range w.run.Plan.Regions {
		for _, to := range w.run.Plan.Regions {
			if from.Name != to.Name {
				do(from.Name, to.Name)
			}
		}
	}
}

func (w *world) heal() { w.eachDirection(func(from, to string) { w.wan.Shape(from, to, healthy) }) }

func (w *world) isolate(m *member, direction int64) {
	w.eachDirection(func(from, to string) {
		if from == m.Name && direction != onlyIncoming || to == m.Name && direction != onlyOutgoing {
			w.wan.Shape(from, to, cut)
		}
	})
}

func (w *world) dropped() (n int64) {
	w.eachDirection(func(from, to string) {
		stats := w.wan.Stats(from, to)
		n += stats.CutOff + stats.Lost
	})
	return n
}

// dropping runs a fault that must lose packets, and heals the network afterwards.
func (s *strike) dropping(fault func() error) error {
	before := s.dropped()
	err := fault()
	s.heal()
	lost := s.dropped() - before
	s.note("%d packets were lost", lost)
	if err == nil && lost == 0 {
		return errors.New("no packet was lost")
	}
	return err
}

// inMinority cuts a region off while a function runs, and tells the checkers.
func (s *strike) inMinority(meanwhile func() error) error {
	return s.dropping(func() error {
		s.isolate(s.hit, s.Parameters["direction"])
		s.note("%s was cut off", s.hit.Name)
		s.world.run.Log.Add(history.Line{Type: history.Marked, Region: s.hit.Name, Text: history.MarkMinority})
		defer s.world.run.Log.Mark(history.MarkRejoining)
		return meanwhile()
	})
}

func (s *strike) cutOff(ctx context.Context) error {
	return s.inMinority(func() error { return s.endure(ctx, s.outside(s.hit)) })
}

// cutLink requires that all regions write, because the third one reaches both.
func (s *strike) cutLink(ctx context.Context) error {
	return s.dropping(func() error {
		s.wan.Both(s.Targets[0], s.Targets[1], cut)
		return s.endure(ctx, s.servers)
	})
}

func (s *strike) cutOneWay(ctx context.Context) error {
	return s.dropping(func() error {
		s.wan.Shape(s.Targets[0], s.Targets[1], cut)
		return s.endure(ctx, s.servers)
	})
}

func (s *strike) weather(ctx context.Context) error {
	return s.dropping(func() error {
		for _, m := range s.members {
			if m != s.hit {
				s.wan.Both(s.hit.Name, m.Name, wan.Line{Delay: 100 * time.Millisecond, Loss: 0.05, Reorder: 0.2})
			}
		}
		return s.endure(ctx, s.servers)
	})
}

// flap cuts and heals one link, or all links of a region, for twice the planned time.
func (s *strike) flap(ctx context.Context) error {
	period := time.Duration(s.Parameters["period_ms"]) * time.Millisecond
	return s.dropping(func() error {
		cuts := 0
		for end := time.Now().Add(2 * s.Duration.Duration()); ctx.Err() == nil && (cuts < 2 || time.Now().Before(end)); cuts++ {
			s.wan.Both(s.Targets[0], s.Targets[1], cut)
			if s.Parameters["whole"] == 1 {
				s.isolate(s.hit, 0)
			}
			drive.Pause(ctx, period)
			s.heal()
			drive.Pause(ctx, period/2)
		}
		s.note("%d cuts", cuts)
		return ctx.Err()
	})
}
