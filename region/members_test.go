//go:build integration

package region

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/test/testutil/wait"
)

func TestMembers_OneToThreeAndBack(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1")
	verify := s.write()
	s.join("n2", "")
	s.join("n3", "")
	s.settle("n1", "n2", "n3")
	for range 2 {
		leader := s.leader()
		s.must(s.remove(leader))
		if !s.ended(s.node(leader)) || !s.ended(s.start(leader)) {
			t.Fatalf("%s does not say that it was removed", leader)
		}
		s.settle(s.names()...)
		s.must(s.remove(leader))
	}
	last := s.machines()[0]
	s.refused(s.remove(last.cfg.Node), "is the last voter")
	if others, majority := last.Connected(); len(others) > 0 || !majority || len(last.Alive()) != 1 {
		t.Errorf("connected to %v, majority %v, alive %v", others, majority, last.Alive())
	}
	for name := range s.configs {
		if _, has := last.parts.Load().nodeRecord(name); has != (name == last.cfg.Node) {
			t.Errorf("the record of %s: %v", name, has)
		}
	}
	verify()
}

func TestJoin_Tokens(t *testing.T) {
	t.Parallel()
	s, other := newSite(t, 1).found("n1"), newSite(t, 2).found("n1")
	cfg := s.newConfig("n2")
	foreign, revoked := other.invite("n2", ""), s.invite("n2", "")
	foreign.Ask = revoked.Ask
	s.refused(s.useToken(cfg, foreign), "the region ids differ")
	s.must(s.remove("n2"))
	s.refused(s.useToken(cfg, revoked), "unknown join token")

	old := s.invite("n2", "")
	var grant roster.Grant
	_, err := s.node("n1").parts.Load().readJSON(grantKey("n2"), &grant)
	if left := time.Until(time.Unix(grant.Expires, 0)); err != nil || left > 10*time.Minute || left < 9*time.Minute || bytes.Contains(encode(grant), []byte(old.Secret)) {
		t.Fatalf("stored: %+v, %v", grant, err)
	}
	grant.Expires -= roster.TokenSeconds
	_, err = s.node("n1").Propose(within(t, patience), record.Op{Type: record.OpTxn, Txn: &record.Txn{
		Then: []record.TxnOp{{Type: record.TxnPut, Key: grantKey("n2"), Value: encode(grant)}},
	}})
	s.must(err)
	s.refused(s.useToken(cfg, old), "tokens are valid for ten minutes")

	token := s.invite("n2", "")
	s.refused(s.useToken(s.newConfig("n3"), token), "the token is for node n2")
	taken := s.newConfig("n2")
	taken.Members["n2"] = token.Ask["n1"]
	s.refused(s.useToken(taken, token), "node n1 already uses the address")
	s.settle("n1")

	// The power fails between the region's answer and the identity: this folder gets its place again, and no other one does.
	s.must(s.useToken(cfg, token))
	s.must(os.Remove(filepath.Join(cfg.DataDir, "identity.json")))
	s.refused(run(t, cfg).wait(t, patience), "an incomplete join")
	s.refused(s.useToken(s.newConfig("n2"), token), "has already been used")
	s.must(s.useToken(cfg, token))
	s.start("n2")
	s.settle("n1", "n2")
	if _, err := os.Stat(filepath.Join(cfg.DataDir, "join-claim")); err == nil || s.node("n2").Status().Replica != 2 {
		t.Errorf("the claim is kept, or a second replica was made: %s", s.describe())
	}
}

// A replacement dies before it ever ran and is replaced itself. Neither it nor the first node gets back in, nor an empty folder.
func TestMembers_ReplacedNodesReturn(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1", "n2", "n3")
	verify := s.write()
	s.cutPower("n2")
	founder, failed, token := s.configs["n2"], s.newConfig("n2"), s.invite("n2", "n2")
	s.refused(s.useToken(founder, token), "joining requires an empty directory")
	s.must(s.useToken(failed, token))
	s.refused(s.ask(func(ctx context.Context, m *Members) error {
		_, err := m.Invite(ctx, "test", "n3", "n3", false)
		return err
	}), "only one node can be replaced at a time")
	s.join("n2", "n2")
	s.settle("n1", "n2", "n3")
	s.refused(run(t, founder).wait(t, patience), "was removed from region")
	s.refused(run(t, failed).wait(t, patience), "was removed from region")
	founder.DataDir = t.TempDir()
	s.refused(run(t, founder).wait(t, patience), "exists and has already seen node")
	verify()
}

func TestMembers_Standby(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1", "n2", "n3")
	verify := s.write()
	cfg := s.newConfig("n4")
	cfg.Standby, cfg.TakeOverAfter = true, 4*time.Second
	s.must(s.useToken(cfg, s.invite("n4", "")))
	s.start("n4")
	s.settle("n1", "n2", "n3", "n4:standby")
	dead, died := s.leader(), time.Now()
	s.cutPower(dead)
	s.settle(s.names()...)
	if took := time.Since(died); took < cfg.TakeOverAfter-time.Second || !s.ended(s.start(dead)) {
		t.Errorf("the standby took over after %v", took)
	}
	verify()
}

// A node with a low disk gets no vote and does not stop the region's writes; a voter with one can be removed although it does.
func TestMembers_LowDisk(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1")
	s.tune = func(r *Region) { r.cfg.Faults.(*machine).disk.Fill(128 << 20) }
	s.join("n2", "")
	n1, n2 := s.node("n1"), s.node("n2")
	s.await("the reason", func() bool {
		_, ready := n1.parts.Load().nodeRecord("n2")
		return ready && strings.Contains(n1.Members().Progress(t.Context())["n2"], "its disk space is low")
	})
	s.settle("n1", "n2:joining")
	n2.put(t, "a", "1")
	n2.disk.Empty()
	s.settle("n1", "n2")
	n2.disk.Fill(128 << 20)
	s.await("the alarm", func() bool { return len(n1.Status().Alarms) > 0 })
	s.must(s.remove("n2"))
	s.ended(n2)
	n1.put(t, "a", "2")
}

// A node that was lost before the upgrade holds the feature level back.
func TestMembers_LostBeforeTheUpgrade(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.tune = func(r *Region) {
		if r.cfg.Node == "n3" {
			r.level = before
		}
	}
	s.found("n1", "n2", "n3").cutPower("n3")
	s.leader()
	s.tune = nil
	finish := func(without ...string) error {
		return s.ask(func(ctx context.Context, m *Members) error { _, err := m.FinishUpgrade(ctx, without); return err })
	}
	s.await("n3 to count as dead", func() bool { return !s.node("n1").hears("n3") && !s.node("n2").hears("n3") })
	s.refused(finish(), "pending the upgrade of n3")
	s.refused(finish("n2", "n3"), `"n2" is not a dead member`)
	s.must(finish("n3"))
	s.join("n3", "n3")
	s.settle("n1", "n2", "n3")
}

// The members and tokens in a backup do not count in the restored region, which grows like any other.
func TestMembers_AfterRestore(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1")
	s.join("n2", "")
	s.settle("n1", "n2")
	token := s.invite("n3", "")
	s.node("n1").put(t, "a", "1")
	var file bytes.Buffer
	_, err := s.node("n1").Backup(t.Context(), &file, "test", time.Now())
	s.must(err)

	s = newSite(t, 2)
	s.tuning, s.configs["n1"] = Tuning{}, s.newConfig("n1")
	_, err = RestoreBackup(t.Context(), RestoreConfig{
		Open:    func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(file.Bytes())), nil },
		DataDir: s.configs["n1"].DataDir, Region: "dc1", Node: "n1", Members: []string{"n1"},
	})
	s.must(err)
	s.start("n1")
	s.settle("n1")
	token.Ask = s.configs["n1"].Members
	s.refused(s.useToken(s.newConfig("n3"), token), "unknown join token")
	s.join("n2", "")
	s.settle("n1", "n2")
	s.reboot("n1", "n2")
	s.write()()
	if got := s.node("n2").get(t, "a", record.LevelLinearizable); got != "1" {
		t.Errorf("a = %s", got)
	}
}

// slowLoad holds up the database that a received snapshot is loaded into.
type slowLoad struct {
	vfs.FS
	begins func()
}

func (f slowLoad) Lock(name string) (io.Closer, error) {
	f.begins()
	return f.FS.Lock(name)
}

// The log of the new node begins after the snapshot, and its state is still empty.
func TestJoin_PowerLossWhileTheSnapshotIsLoaded(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1")
	for range 100 {
		s.node("n1").put(t, "a", "1")
	}
	var loading atomic.Bool
	s.tune = func(r *Region) {
		r.cfg.State.FS = slowLoad{r.cfg.State.FS, func() {
			if _, open := r.parts.Load().store.Published(); open {
				loading.Store(true)
				m := r.cfg.Faults.(*machine)
				wait.Until(wait.NoTimeout, time.Millisecond, func() bool { return m.cut.Load() || t.Context().Err() != nil })
			}
		}}
	}
	s.join("n2", "")
	s.await("the snapshot", loading.Load)
	s.tune = nil
	s.reboot("n2")
	s.settle("n1", "n2")
	s.write()()
}
