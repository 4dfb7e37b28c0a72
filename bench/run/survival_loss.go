package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/measure"
	"supercluster/chaos/fleet"
	"supercluster/chaos/wan"
	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// regionLoss is one way to lose a region.
type regionLoss struct {
	name       string
	begin, end func(r *fleet.Region) error
}

func (s *stretched) losses(ctx context.Context) []regionLoss {
	each := func(fn func(*procs.Process) error) func(*fleet.Region) error {
		return func(r *fleet.Region) (err error) {
			for _, p := range r.Servers {
				err = errors.Join(err, fn(p))
			}
			return err
		}
	}
	cut := func(on bool) func(*fleet.Region) error {
		return func(r *fleet.Region) error {
			for _, other := range s.Regions {
				if other != r {
					s.WAN.Change(r.Name, other.Name, func(l *wan.Line) { l.Cut = on })
				}
			}
			return nil
		}
	}
	return []regionLoss{
		{"killed", each((*procs.Process).Kill), func(r *fleet.Region) error { return r.StartAll(ctx) }},
		{"stopped", each((*procs.Process).Pause), each((*procs.Process).Resume)},
		{"cut off", cut(true), cut(false)},
	}
}

// loseRegions loses the region that leads in each way, over a short and then a long and lossy link.
func (s *stretched) loseRegions(ctx context.Context, records int) (rows []measure.Row, err error) {
	for _, c := range []struct {
		roundTrip, bound time.Duration
		loss             float64
	}{{survivalRoundTrip, 5 * time.Second, 0}, {200 * time.Millisecond, 15 * time.Second, 0.01}} {
		s.shape(c.roundTrip, c.loss)
		for _, loss := range s.losses(ctx) {
			name := fmt.Sprintf("pause, leader %s, %v, %.0f%% lost, %d records", loss.name, c.roundTrip, 100*c.loss, records)
			pause, err := s.pauseOfLoss(ctx, s.Regions[len(rows)%2], loss, fmt.Sprint("loss", len(rows)))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			rows = append(rows, measure.Row{Name: name, Unit: "ms", Ours: ms(pause), Bound: ms(c.bound)})
		}
	}
	return rows, nil
}

// pauseOfLoss writes keys and config entries through every server of the other regions while a region is lost. It returns the
// longest time between two successes of a writer, and fails unless the region has every acknowledged write when it is back.
func (s *stretched) pauseOfLoss(ctx context.Context, lost *fleet.Region, loss regionLoss, prefix string) (time.Duration, error) {
	if err := s.Survive(ctx, lost); err != nil {
		return 0, err
	}
	var writers []*steadyWriter
	for _, r := range s.Regions {
		for i, conn := range r.Conns {
			if r != lost {
				name := fmt.Sprintf("%s/%s/%d/", prefix, r.Name, i)
				writers = append(writers, &steadyWriter{conn: conn, prefix: name}, &steadyWriter{conn: conn, prefix: name, config: true})
			}
		}
	}
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var running errgroup.Group
	gone := make(chan struct{})
	for _, w := range writers {
		running.Go(func() error { return w.run(limited, gone) })
	}
	lifecycle.Sleep(ctx, 2*time.Second)
	err := loss.begin(lost)
	close(gone)
	if err := errors.Join(err, running.Wait(), loss.end(lost)); err != nil {
		return 0, err
	}
	if _, _, err := lost.AwaitGroup(ctx, survivalVoters); err != nil {
		return 0, err
	}
	var longest time.Duration
	for _, w := range writers {
		if err := wait.Poll(ctx, time.Minute, 100*time.Millisecond, func() error { return w.verify(ctx, lost.Conns[0]) }); err != nil {
			return 0, err
		}
		longest = max(longest, w.longest)
	}
	return longest, nil
}

// steadyWriter writes one new key or config entry after another. Its calls have no deadline of their own.
type steadyWriter struct {
	conn    *grpc.ClientConn
	prefix  string
	config  bool
	written []string
	longest time.Duration
}

// run ends when three writes that began after the loss have succeeded.
func (w *steadyWriter) run(ctx context.Context, gone <-chan struct{}) (err error) {
	last := time.Now()
	for n, after := 0, 0; after < 3; n++ {
		if !lifecycle.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("the writes to %s have not resumed: %w", w.prefix, errors.Join(err, ctx.Err()))
		}
		name, counts := fmt.Sprint(w.prefix, n), 0
		select {
		case <-gone:
			counts = 1
		default:
		}
		if w.config {
			_, err = pb.NewConfigServiceClient(w.conn).PutConfig(ctx, &pb.PutConfigRequest{Config: &pb.Config{Name: name}})
		} else {
			_, err = pb.NewKVServiceClient(w.conn).PutKey(ctx, &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte(name)}})
		}
		if err == nil {
			w.written, w.longest, last, after = append(w.written, name), max(w.longest, time.Since(last)), time.Now(), after+counts
		}
	}
	return nil
}

func (w *steadyWriter) verify(ctx context.Context, conn *grpc.ClientConn) error {
	var reads errgroup.Group
	for _, name := range w.written {
		reads.Go(func() (err error) {
			if w.config {
				_, err = pb.NewConfigServiceClient(conn).GetConfig(ctx, &pb.GetConfigRequest{Name: name})
			} else {
				_, err = pb.NewKVServiceClient(conn).GetKey(ctx, &pb.GetKeyRequest{Key: []byte(name)})
			}
			return err
		})
	}
	return reads.Wait()
}
