package leaders

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
)

const (
	perTxn     = 100 // records of one transaction
	mostGrowth = 12  // of the time to catch up, for ten times the records
	mostMemory = 1e9 // bytes of one node
)

// CatchUpScene measures how the time in which a new node catches up grows with the records.
func CatchUpScene(f *flag.FlagSet) func(context.Context) error {
	r := &runner{}
	f.StringVar(&r.binary, "binary", "bin/supercluster", "the server to test")
	records := f.Int("records", 1_000_000, "of the larger region; the smaller one has a tenth")
	return func(ctx context.Context) error {
		few, err := r.catchUp(ctx, *records/10)
		if err != nil {
			return err
		}
		many, err := r.catchUp(ctx, *records)
		for i := range many {
			ratio := float64(many[i]) / float64(few[i])
			r.Check(ratio <= mostGrowth, "ten times the records take %.1f times as long %s", ratio, ways[i])
		}
		return r.End(err, "chaos catch-up:")
	}
}

// ways are how a node catches up. A young region has its whole log; one that was restored, or has written for long, sends a snapshot.
var ways = [...]string{"from the log", "from a snapshot"}

// catchUp gives the time from the token to the vote of a second node, for each of the ways.
func (r *runner) catchUp(ctx context.Context, records int) (took []time.Duration, err error) {
	if r.group, err = procs.NewGroup(); err != nil {
		return nil, err
	}
	defer r.group.Close()
	if r.region, err = r.group.StartRegion(ctx, r.binary, 2); err != nil {
		return nil, err
	}
	for i, prepare := range []func() error{func() error { return r.fill(ctx, records) }, func() error { return r.restore(ctx) }} {
		if err := prepare(); err != nil {
			return nil, err
		}
		if _, err := r.command(ctx, "members", "remove", "n2"); err != nil {
			return nil, err
		}
		r.region.Servers[1].Stop()
		began := time.Now()
		if err := r.join(ctx, 1, "add"); err != nil {
			return nil, err
		}
		took = append(took, time.Since(began))
		leader, joiner := r.region.Servers[0].PeakMemory(), r.region.Servers[1].PeakMemory()
		r.Check(min(leader, joiner) > 0 && max(leader, joiner) < mostMemory, "%d records %s in %v; the leader had %d MB at most, the new node %d MB",
			records, ways[i], took[i].Round(10*time.Millisecond), leader/1e6, joiner/1e6)
	}
	return took, nil
}

// fill writes config entries of some 100 random characters.
func (r *runner) fill(ctx context.Context, records int) error {
	conns, err := r.region.Connect(0, 1)
	if err != nil {
		return err
	}
	defer conns[0].Close()
	for done := 0; err == nil && done < records; done += perTxn {
		txn := &pb.TxnRequest{}
		for i := range perTxn {
			put := &pb.TxnOp_Put{Name: fmt.Sprint("many/", done+i), Value: []byte(rand.Text() + rand.Text() + rand.Text() + rand.Text()), Format: pb.Format_FORMAT_TEXT}
			txn.Then = append(txn.Then, &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: put}})
		}
		_, err = pb.NewConfigServiceClient(conns[0]).Txn(ctx, txn)
	}
	return err
}

// restore begins the region again from a backup of it.
func (r *runner) restore(ctx context.Context) error {
	folder := filepath.Join(r.group.Dir, "backups")
	if _, err := r.command(ctx, "backup", "create", "--plaintext", "--out", folder); err != nil {
		return err
	}
	files, _ := filepath.Glob(filepath.Join(folder, "dc1*"))
	if len(files) != 1 {
		return fmt.Errorf("one backup made the files %v", files)
	}
	for i, server := range r.region.Servers {
		server.Stop()
		if err := os.RemoveAll(r.region.Folders[i]); err != nil {
			return err
		}
		if _, err := r.command(ctx, "backup", "restore", files[0], "--config", r.region.Configs[i]); err != nil {
			return err
		}
	}
	for i := range r.region.Servers {
		if err := r.region.Restart(i); err != nil {
			return err
		}
	}
	_, err := r.command(ctx, "upgrade", "check", "--wait", "5m")
	return err
}
