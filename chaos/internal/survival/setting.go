package survival

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/drive"
)

// addMoving creates a second surviving namespace, whose setting a nemesis changes.
func (w *world) addMoving(ctx context.Context) error {
	first := w.members[0]
	if err := w.command(ctx, first, "namespace", "create", movingStore); err != nil {
		return err
	}
	if err := w.command(ctx, first, "namespace", "federate", movingStore, "--home", first.Name); err != nil {
		return err
	}
	w.stores = append(w.stores, &store{w, movingStore})
	return w.setAt(ctx, first, pb.Survive_SURVIVE_REGION) // the others may not know its home yet
}

func (w *world) set(ctx context.Context, survive pb.Survive) error {
	return w.setAt(ctx, w.members[w.run.Plan.Seed%2], survive)
}

// setAt changes the setting of the second namespace. It repeats the command after an error, as the documentation says.
func (w *world) setAt(ctx context.Context, at *member, survive pb.Survive) error {
	req := &pb.SetSurvivalRequest{Namespace: movingStore, Survive: survive, Home: at.Name, AllowSurviveNode: true}
	return await(ctx, recoverWithin, survive.String(), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		resp, err := pb.NewMoveServiceClient(at.Conns[0]).SetSurvival(ctx, req)
		req.Id = resp.GetId()
		if err != nil || resp.GetProgress().GetDone() {
			return err
		}
		return fmt.Errorf("waiting: %s", resp.GetProgress().GetWaiting())
	})
}

// switchSetting turns the setting off and on again, and interrupts one of the two changes by the loss of a region.
func (s *strike) switchSetting(ctx context.Context) error {
	if s.Parameters["enabling"] == 1 {
		if err := s.set(ctx, pb.Survive_SURVIVE_NODE); err != nil {
			return err
		}
		return s.interrupt(ctx, pb.Survive_SURVIVE_REGION)
	}
	if err := s.interrupt(ctx, pb.Survive_SURVIVE_NODE); err != nil {
		return err
	}
	return s.set(ctx, pb.Survive_SURVIVE_REGION)
}

func (s *strike) interrupt(ctx context.Context, survive pb.Survive) error {
	began, done := time.Now(), make(chan error, 1)
	go func() { done <- s.set(ctx, survive) }()
	drive.Pause(ctx, time.Duration(s.Parameters["after_ms"])*time.Millisecond)
	s.note("the fault began during the change: %t", len(done) == 0)
	pause := func() error {
		drive.Pause(ctx, 2*s.Duration.Duration())
		return nil
	}
	var err error
	if s.Parameters["cut"] == 1 {
		err = s.dropping(func() error {
			s.isolate(s.hit, 0)
			return pause()
		})
	} else {
		err = s.whileDead(ctx, pause)
	}
	err = errors.Join(err, <-done)
	s.note("the change to %s took %v", survive, time.Since(began).Round(10*time.Millisecond))
	return err
}
