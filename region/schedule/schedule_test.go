//go:build integration

package schedule

//lint:file-ignore SA1019 Users have X25519 keys.

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"filippo.io/age"
	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testnode"
	"supercluster/test/testutil/wait"
)

// scene is a region of one node with a schedule into a folder.
type scene struct {
	*testing.T
	region  *region.Region
	runner  *Runner
	stop    func() // of the runner
	dir     string
	archive *archive.Archive
}

func newScene(t *testing.T, every, changes time.Duration) *scene {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	s := &scene{T: t, dir: t.TempDir()}
	s.archive = must.Value(archive.Open(s.dir, archive.Access{}))
	s.region = testnode.Start(t, region.Config{Region: "eu"}).Region
	s.runner = must.Value(New(Config{
		Region: s.region, Node: "n1", Check: region.CheckBackup, Made: func(time.Time, uint64, time.Duration) {}, Log: slog.New(slog.DiscardHandler), Meter: noop.Meter{},
	}))
	s.stop = testnode.Run(t, s.runner.Run)
	s.schedule(every, changes)
	return s
}

// schedule writes the schedule, and waits until a worker for it has a backup.
func (s *scene) schedule(every, changes time.Duration, recipients ...string) {
	want := &pb.BackupSchedule{Name: "main", To: s.dir, Every: durationpb.New(every), ChangesEvery: durationpb.New(changes), Keep: 2, Recipients: recipients}
	value := must.Value(proto.Marshal(want))
	s.await("the feature level", func() bool {
		_, err := s.put(record.Key{Kind: record.KindBackupSchedule, Scope: record.ScopeRegion, Name: "main"}, value)
		return err == nil
	})
	s.await("the first backup", func() bool {
		w := s.runner.running()[job{schedule: "main"}]
		return w != nil && proto.Equal(w.schedule, want) && s.state() == "ok"
	})
}

func (s *scene) put(k record.Key, value []byte) (record.Result, error) {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	return s.region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: k.Shard, Then: []record.TxnOp{{Type: record.TxnPut, Key: k, Value: value}}}})
}

func (s *scene) write(size int) uint64 {
	key := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindConfig, Name: "x"}
	return must.Value(s.put(key, make([]byte, size))).Revision
}

func (s *scene) state() string {
	if w := s.runner.running()[job{schedule: "main"}]; w != nil {
		return w.now().status(w.schedule).GetState()
	}
	return ""
}

func (s *scene) await(what string, ok func() bool) {
	s.Helper()
	if !wait.Until(time.Minute, 20*time.Millisecond, ok) {
		s.Fatalf("waiting for %s: state %s, files %+v", what, s.state(), s.files())
	}
}

func (s *scene) files() []archive.File { return must.Value(s.archive.List(s.Context())) }

func (s *scene) restorable(revision uint64) (span archive.Span) {
	s.Helper()
	s.await("a revision", func() bool {
		var err error
		span, err = archive.Plan(s.files(), backup.Moment{})
		return err == nil && span.End().Revision >= revision
	})
	return span
}

func TestSchedule_KeepsSoMany(t *testing.T) {
	s := newScene(t, 500*time.Millisecond, tick)
	first := s.files()[0]
	otherSchedule, otherRegion := first, first
	otherSchedule.Schedule, otherRegion.RegionID = "other", "00000000"
	for _, f := range []archive.File{otherSchedule, otherRegion} {
		must.Value(0, os.WriteFile(s.dir+"/"+f.Name(), nil, 0o600))
	}
	s.await("two backups, and those of others", func() bool {
		s.write(1)
		full := slices.DeleteFunc(s.files(), func(f archive.File) bool { return !f.Full() })
		return len(full) == 4 && !slices.Contains(full, first) && full[1].Time.Equal(first.Time)
	})
}

func TestSchedule_LostFile(t *testing.T) {
	s := newScene(t, time.Hour, tick)
	lost := s.restorable(s.write(1)).End()
	must.Value(0, s.archive.Remove(t.Context(), lost))
	if span := s.restorable(s.write(1)); lost.Full() || span.End().Chain == lost.Chain {
		t.Errorf("after the loss of %+v: %+v", lost, span)
	}
}

// TestSchedule_Outage: writes go on. After a short outage the chain continues, after one that overflows the tail a new one begins.
func TestVerify_FindsALossBeforeTheNextAudit(t *testing.T) {
	s := newScene(t, time.Hour, time.Hour)
	lost := s.files()[0]
	must.Value(0, s.archive.Remove(t.Context(), lost))
	verifying := func(request string) bool {
		status := &pb.ListScheduleStatusResponse{}
		must.Value(0, proto.Unmarshal(must.Value(s.runner.HandleStatus(t.Context(), "n1", []byte(request))), status))
		return status.GetSchedules()[0].GetVerifying()
	}
	verifying(verifyRequest)
	s.await("the audit", func() bool { return !verifying("") })
	if files := s.files(); len(files) != 1 || files[0].Chain == lost.Chain {
		t.Errorf("after the loss of %+v: %+v", lost, files)
	}
}

func TestSchedule_Outage(t *testing.T) {
	s := newScene(t, time.Hour, tick)
	chain := s.files()[0].Chain
	for _, writes := range []int{1, tailBytes>>20 + 1} {
		must.Value(0, os.Rename(s.dir, s.dir+"-away"))
		last := s.write(1)
		s.await("the failure", func() bool { return s.state() == "failing" })
		for range writes {
			last = s.write(1 << 20)
		}
		must.Value(0, os.Rename(s.dir+"-away", s.dir))
		if end := s.restorable(last).End(); (end.Chain == chain) != (writes == 1) {
			t.Errorf("after %d MiB: chain %s, before %s", writes, end.Chain, chain)
		}
		s.await("the recovery", func() bool { return s.state() == "ok" })
	}
}

// idleScene stores nothing more by itself.
func idleScene(t *testing.T) *scene {
	s := newScene(t, time.Hour, time.Hour)
	s.await("the first look for changes", func() bool {
		p := s.runner.running()[job{schedule: "main"}].now()
		return p.covered.After(p.full.Time)
	})
	return s
}

func TestSchedule_StoresTheLastChangesAtAStop(t *testing.T) {
	s := idleScene(t)
	last := s.write(1)
	s.stop()
	s.restorable(last)
}

// A worker ends between a full backup and the changes that lead up to it. The next one stores those.
func TestSchedule_ResumesWithoutAHole(t *testing.T) {
	s := idleScene(t)
	s.write(1)
	s.schedule(2*time.Hour, time.Hour) // a file of changes
	w := s.runner.running()[job{schedule: "main"}]
	s.await("the changes", func() bool { return w.now().covered.After(w.now().began) })
	between := s.write(1)
	s.write(1)
	must.Value(0, w.addFull(t.Context(), s.archive))
	s.schedule(time.Hour, tick)
	s.restorable(s.write(1))
	if _, err := archive.Plan(s.files(), backup.Moment{Revision: between}); err != nil {
		t.Error(err)
	}
}

func TestSchedule_OtherRecipientsBeginAChain(t *testing.T) {
	s := newScene(t, time.Hour, tick)
	s.restorable(s.write(1))
	s.schedule(time.Hour, tick, must.Value(age.GenerateX25519Identity()).Recipient().String())
	if span := s.restorable(s.write(1)); !span.Files[0].Encrypted || !span.End().Encrypted {
		t.Errorf("%+v", span)
	}
}

// Without changes a recent full backup is enough, unless the region was restored to before it.
func TestSchedule_FullBackupsOnly(t *testing.T) {
	s := newScene(t, time.Hour, 0)
	s.schedule(2*time.Hour, 0)
	files := s.files()
	if len(files) != 1 {
		t.Fatalf("%+v", files)
	}
	ahead := files[0]
	ahead.Revision += 100
	must.Value(0, os.Rename(s.dir+"/"+files[0].Name(), s.dir+"/"+ahead.Name()))
	s.schedule(time.Hour, 0)
	if newest := s.restorable(0).End(); newest == ahead {
		t.Errorf("a restore would bring back %+v", newest)
	}
}

func TestStatus_StorageHangs(t *testing.T) {
	s := &pb.BackupSchedule{Every: durationpb.New(24 * time.Hour), ChangesEvery: durationpb.New(time.Minute)}
	now, before := time.Now(), time.Now().Add(-time.Hour)
	for _, c := range []struct {
		began, covered time.Time
		want           string
	}{{before, now, "ok"}, {now, before, "ok"}, {before, before, "failing"}} {
		full := archive.File{Time: before}
		if got := (progress{full: full, audited: full, chained: true, began: c.began, covered: c.covered}).status(s); got.GetState() != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
