package audit

import (
	"bytes"
	"context"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

// leaveSpace makes the disk accept only some more bytes.
func (n *node) leaveSpace(free int) {
	_, err := onWriter(n.t.Context(), n.Log, func() bool {
		n.writer.appendTo = func(f *os.File, b []byte) (int, error) {
			if len(b) <= free {
				free -= len(b)
				return f.Write(b)
			}
			written, _ := f.Write(b[:free])
			free = 0
			return written, &fs.PathError{Op: "write", Path: f.Name(), Err: syscall.ENOSPC}
		}
		return true
	})
	must(n.t, err)
}

func TestFullDisk_LosesNothingAndHeals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1", func(c *Config) { c.Buffer = 4 << 10 })
		n.leaveSpace(1000)
		var want []string
		fill := func(p Priority) (err error) {
			for i := 0; i < 1000 && err == nil; i++ {
				if err = n.Admit(t.Context(), p); err == nil {
					want = append(want, n.record(len(want), len(want))...)
				}
			}
			return err
		}
		err := fill(Ordinary)
		if !fault.Is(err, fault.Exhausted) || !strings.Contains(err.Error(), `node "n1" cannot write its audit log: no space left on device`) {
			t.Fatalf("a write on a full disk: %v", err)
		}
		ordinary := len(want)
		if err := fill(Essential); err == nil || len(want) < 2*ordinary {
			t.Errorf("essential calls: %d after %d others, then %v", len(want)-ordinary, ordinary, err)
		}
		must(t, n.Admit(t.Context(), Recovery))
		if n.AllowRead(put("read")) || n.AllowFailure(put("denied")) || n.RecordSync(t.Context(), put("secret")) == nil {
			t.Error("a full buffer accepts optional entries")
		}
		time.Sleep(3 * signEvery)
		got := n.region.list(t, &pb.ListAuditEntriesRequest{})
		if wantNames(t, got, want); len(got.warnings) != 1 || !strings.Contains(got.warnings[0].GetMessage(), "no space left") {
			t.Errorf("warnings: %v", got.warnings)
		}
		if problems := n.online() + n.offline(); problems != "" {
			t.Error(problems)
		}

		n.leaveSpace(1 << 30)
		time.Sleep(3 * signEvery)
		must(t, n.Admit(t.Context(), Ordinary))
		n.stop()
		n.start()
		got = n.region.list(t, &pb.ListAuditEntriesRequest{})
		if wantNames(t, got, want); n.online() != "" || got.entries[len(got.entries)-1].GetDropped() != 2 {
			t.Errorf("problems %q, last entry %v", n.online(), got.entries[len(got.entries)-1])
		}
	})
}

func TestFullDisk_ShutdownPrintsWaitingEntries(t *testing.T) {
	var logged bytes.Buffer
	n := newNode(t, newFakeRegion(t), "n1", func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&logged, nil)) })
	n.leaveSpace(0)
	n.record(1, 2)
	if err := n.RecordSync(t.Context(), put("secret")); !fault.Is(err, fault.Exhausted) {
		t.Errorf("RecordSync on a full disk: %v", err)
	}
	if n.stop(); !strings.Contains(logged.String(), "key-1") || !strings.Contains(logged.String(), "key-2") {
		t.Errorf("the server log lacks the entries: %s", &logged)
	}
	if n.start(); n.online() != "" {
		t.Error(n.online())
	}
}

func TestAdmit_WaitsForASlowDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1", func(c *Config) { c.Buffer = 1 << 10 })
		for stall, want := range map[time.Duration]bool{slowDiskWait / 2: true, slowDiskWait * 2: false} {
			n.requests <- func() { time.Sleep(stall) }
			n.record(1, 20)
			if err := n.Admit(t.Context(), Ordinary); (err == nil) != want {
				t.Errorf("after a stall of %v: %v", stall, err)
			}
			time.Sleep(stall)
		}
	})
}

func TestRecordSync_WritesBeforeItReturns(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1")
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			if n.record(1, 100); n.RecordSync(t.Context(), put("secret")) != nil {
				t.Error("RecordSync failed")
			}
		})
	}
	callers.Wait()
	data, err := os.ReadFile(n.files()[0])
	if must(t, err); bytes.Count(data, []byte("\n")) != 808 || n.online() != "" {
		t.Errorf("%d lines, problems %q", bytes.Count(data, []byte("\n")), n.online())
	}
}

func TestWriter_DoesNotAppendToADeletedFile(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1")
	must(t, n.RecordSync(t.Context(), put("gone")))
	must(t, os.RemoveAll(n.config.Dir))
	want := n.record(1, 2)
	n.stop()
	n.start()
	if wantNames(t, n.region.list(t, &pb.ListAuditEntriesRequest{}), want); !strings.Contains(n.online(), "entry 1 was removed") {
		t.Errorf("problems: %q", n.online())
	}
}

func TestRun_RejectsAnotherNodesDirectory(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1")
	run := func(dir, want string) {
		cfg := n.config
		cfg.Node, cfg.Dir = "n2", dir
		l, err := New(cfg)
		must(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := l.Run(ctx); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	run(n.config.Dir, "in use by another process")
	n.stop()
	run(n.config.Dir, `belongs to node "n1"`)
	run(filepath.Join(n.config.Dir, headName), "cannot use audit directory")
}

func TestRetention_BySize(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1", fiveToAFile, func(c *Config) { c.MaxSize = 3 * c.FileSize })
		all := n.record(1, 42)
		_, err := n.checkpoint(t.Context())
		must(t, err)
		oldest := n.files()[0]
		data, err := os.ReadFile(oldest)
		must(t, err)
		time.Sleep(2 * signEvery)
		wantNames(t, n.region.list(t, &pb.ListAuditEntriesRequest{}), all[30:])
		must(t, os.WriteFile(oldest, data, 0o600)) // as if a crash had interrupted the deletion
		n.stop()
		if n.start(); n.online()+n.offline() != "" {
			t.Errorf("retention is reported as damage: %s", n.online())
		}
		edit(t, n.files()[1], func(l [][]byte) [][]byte { l[0] = rename(l[0]); return l })
		if !strings.Contains(n.offline(), "entry 31 was changed") {
			t.Errorf("the oldest entry is not protected: %q", n.offline())
		}
	})
}

func TestRetention_ByAge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1", func(c *Config) { c.FileAge, c.Retention = time.Minute, 5*time.Minute })
		n.record(1, 3)
		time.Sleep(3 * time.Minute)
		later := n.record(4, 6)
		if problems := n.online(); problems != "" || len(n.files()) != 2 {
			t.Errorf("files %v, problems %q", n.files(), problems)
		}
		time.Sleep(4 * time.Minute)
		wantNames(t, n.region.list(t, &pb.ListAuditEntriesRequest{}), later)
		time.Sleep(3 * time.Minute)
		if n.stop(); len(n.files()) != 0 || n.offline() != "" {
			t.Errorf("files %v, problems %q", n.files(), n.offline())
		}
		n.start()
		n.record(7, 7)
		if got := n.region.list(t, &pb.ListAuditEntriesRequest{}).entries; n.online() != "" || got[0].GetSequence() != 7 {
			t.Errorf("entries %v, problems %q", got, n.online())
		}
	})
}

func TestRetention_FileWithoutEntriesExpiresByItsAge(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1", fiveToAFile, func(c *Config) { c.Retention = time.Hour })
	n.record(1, 12)
	_, err := n.checkpoint(t.Context())
	must(t, err)
	files := n.files()
	must(t, os.Truncate(files[0], 0))
	for _, c := range []struct {
		age  time.Duration
		kept []string
	}{{time.Minute, files}, {2 * time.Hour, files[1:]}} {
		must(t, os.Chtimes(files[0], time.Time{}, time.Now().Add(-c.age)))
		if must(t, n.expire(t.Context())); !slices.Equal(n.files(), c.kept) {
			t.Fatalf("at the age of %v, the files are %v", c.age, n.files())
		}
	}
}

func TestClockSetBack(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1")
	n.mu.Lock()
	n.clock = time.Now().Add(time.Hour).UnixNano()
	n.mu.Unlock()
	want := n.record(1, 1)
	n.stop()
	n.start()
	want = append(want, n.record(2, 3)...)
	got := n.region.list(t, &pb.ListAuditEntriesRequest{PageSize: 1})
	if wantNames(t, got, want); got.entries[2].GetClock().AsTime().After(time.Now()) || got.entries[2].GetClock() == nil {
		t.Errorf("the entry lacks the time of the clock: %v", got.entries[2])
	}
}

func TestFlood_IsBoundedAndCounted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1", func(c *Config) { c.Buffer = 1 << 30 })
		flood := func(calls int, entry func(i int) *Entry) (allowed int) {
			for i := range calls {
				if n.AllowFailure(entry(i)) {
					allowed++
				}
			}
			return allowed
		}
		one := flood(5000, func(int) *Entry { return &Entry{Actor: "token:noisy", Denied: true} })
		many := flood(50_000, func(i int) *Entry {
			return &Entry{Client: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8 % 8), byte(i)}), 1), Denied: true}
		})
		if one != sourceBurst || many != totalBurst || len(n.limiter.sources) > maxSources {
			t.Errorf("allowed %d of one caller and %d of many; %d sources", one, many, len(n.limiter.sources))
		}
		time.Sleep(2 * signEvery)
		if !n.AllowFailure(&Entry{Actor: "token:quiet"}) || !n.AllowFailure(&Entry{Actor: "token:noisy"}) {
			t.Error("a flood hides later denials")
		}
		summaries, dropped := n.region.list(t, &pb.ListAuditEntriesRequest{Denied: true}).entries, 0
		for _, e := range summaries {
			dropped += int(e.GetDropped())
		}
		if dropped != 55_000-one-many || len(summaries) != namedSources+1 || summaries[0].GetActor() != "token:noisy" {
			t.Errorf("%d dropped in %d summaries, the first %v", dropped, len(summaries), summaries[0])
		}
	})
}
