package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/measure"
	"supercluster/chaos/fleet"
	"supercluster/internal/base/lifecycle"
)

const (
	movedPrefix = "moved/"
	// movesPerSize is odd, so that the median is one of the pauses.
	movesPerSize = 5
)

// benchMoves moves a prefix between dc1 and dc2, and reports the longest wait of a writer in each of them.
func benchMoves(ctx context.Context, opt options) (rows []measure.Row, err error) {
	lines, err := newLines()
	if err != nil {
		return nil, err
	}
	defer lines.Close()
	f, err := fleet.StartSites(ctx, lines, opt.binary, fleet.Trusting(sitesOf()[:2], 1))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := f.Join(ctx); err != nil {
		return nil, err
	}
	sizes, roundTrip := []int{1000, 10_000, 100_000}, 2*delayOf("dc1", "dc2")
	if opt.quick {
		sizes = sizes[:1]
	}
	home, target, filled := f.Regions[0], f.Regions[1], 0
	for _, size := range sizes {
		if err := cmp.Or(fillPrefix(ctx, home, filled, size), target.Equal(ctx, 5*time.Minute)); err != nil {
			return nil, err
		}
		var pauses []time.Duration
		for range movesPerSize {
			pause, err := pauseOfMove(ctx, home, target)
			if err != nil {
				return nil, fmt.Errorf("moving %d records: %w", size, err)
			}
			pauses, home, target = append(pauses, pause), target, home
		}
		slices.Sort(pauses)
		row := measure.Row{Name: fmt.Sprintf("pause of a move, %d records", size), Unit: "ms p50", Ours: ms(pauses[movesPerSize/2]), Floor: ms(roundTrip), FloorName: "round trip"}
		if filled = size; size == 1000 {
			row.Bound = ms(4*roundTrip + 200*time.Millisecond)
		}
		rows = append(rows, row)
		row.Unit, row.Ours = "ms max", ms(pauses[movesPerSize-1])
		rows = append(rows, row)
	}
	return rows, nil
}

func fillPrefix(ctx context.Context, home *fleet.Region, from, to int) (err error) {
	for from < to && err == nil {
		txn := &pb.TxnRequest{}
		for ; from < to && len(txn.GetThen()) < 50; from++ {
			txn.Then = append(txn.Then, &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: fmt.Sprint(movedPrefix, from), Value: fmt.Appendf(nil, "%0100d", from)}}})
		}
		_, err = pb.NewConfigServiceClient(home.Conns[0]).Txn(ctx, txn)
	}
	return err
}

// pauseOfMove returns the longest time that a write took during a move, including its forwarding.
func pauseOfMove(ctx context.Context, home, target *fleet.Region) (longest time.Duration, err error) {
	type result struct {
		longest time.Duration
		err     error
	}
	writing, stop := context.WithCancel(ctx)
	results := make(chan result)
	for _, r := range []*fleet.Region{home, target} {
		go func() {
			var out result
			for out.err == nil && lifecycle.Sleep(writing, 5*time.Millisecond) {
				began := time.Now()
				_, out.err = pb.NewConfigServiceClient(r.Conns[0]).PutConfig(ctx, &pb.PutConfigRequest{Config: &pb.Config{Name: movedPrefix + r.Name}})
				out.longest = max(out.longest, time.Since(began))
			}
			results <- out
		}()
	}
	err = home.Move(ctx, movedPrefix, target.Name)
	stop()
	for range 2 {
		r := <-results
		longest, err = max(longest, r.longest), cmp.Or(err, r.err)
	}
	return longest, cmp.Or(err, target.Equal(ctx, 5*time.Minute))
}
