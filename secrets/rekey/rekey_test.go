package rekey

import (
	"bytes"
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/keyring"
	"supercluster/test/testutil/testring"
)

func fileKeys() keyring.Keys { return keyring.Keys{Key: testring.NewKey()} }

func TestTenant_ChangesOnlyTheDataKeys(t *testing.T) {
	w := newWorld(t, fileKeys())
	for i := range 3 { // together they exceed the size of a log entry
		w.put("", "", fmt.Sprint("large/", i), strings.Repeat("x", 1<<20))
	}
	w.rotator.batchRecords = 512
	metadata := w.Records(record.KindSecret)
	resp := w.rekey(false)
	if resp.GetTarget() != 2 || resp.GetDone() != 13 || resp.GetTotal() != 13 || resp.GetResumed() || w.keyVersions()[2] != 13 {
		t.Errorf("the response is %v, and the key versions are %v", resp, w.keyVersions())
	}
	if !reflect.DeepEqual(metadata, w.Records(record.KindSecret)) || len(w.tenantKeys("acme")) != 1 {
		t.Error("the metadata or another tenant changed")
	}
	w.verify()
}

// killAt makes a proposal fail, before or after it is applied. It reports whether that happened.
func (w *world) killAt(step int, applied bool, run func() error) (killed bool) {
	w.Intercept(func(_ record.Op, apply applyFunc) (record.Result, error) {
		if step--; step >= 0 {
			return apply()
		}
		if killed = true; applied {
			_, err := apply()
			w.must(err)
		}
		return record.Result{}, fault.New(fault.OutcomeUnknown, "the node was killed")
	})
	defer w.Intercept(nil)
	if err := run(); killed != fault.Is(err, fault.Unavailable) || !killed && err != nil {
		w.t.Fatalf("killed: %v, error: %v", killed, err)
	}
	return killed
}

// TestKilledAtEveryStep covers what k3s-io/k3s#13763 reports: a crash during a rotation must leave
// keys and data consistent.
func TestKilledAtEveryStep(t *testing.T) {
	for _, master := range []bool{false, true} {
		steps := 0
		for ; killedAtStep(t, master, steps/2, steps%2 == 1); steps++ {
		}
		if steps < 10 {
			t.Errorf("master %v: only %d interruptions were tried", master, steps)
		}
	}
}

func killedAtStep(t *testing.T, master bool, step int, applied bool) bool {
	keys := fileKeys()
	w := emptyWorld(t, keys)
	w.putSealed()
	w.fill()
	regionKey, err := w.node.RegionKey(t.Context(), "other")
	w.must(err)
	replication, err := w.node.RegionKey(t.Context(), keyring.ReplicationKey)
	w.must(err)
	if master {
		keys = keyring.Keys{Key: testring.NewKey(), Previous: keys.Key}
		w.restart(keys)
	}
	if !w.killAt(step, applied, func() error { _, err := w.run(master); return err }) {
		return false
	}
	started, unfinished := step > 0 || applied, false
	for _, set := range w.ring() {
		unfinished = unfinished || set.GetRekeying()
	}
	if started {
		keys.Previous = nil // the first transaction makes the old file unnecessary
	}
	w.restart(keys)
	w.verify()
	w.put("", "", "after/crash", "four")
	if unfinished || !started {
		if resp := w.rekey(master); resp.GetTarget() != 2 || resp.GetResumed() != started {
			t.Fatalf("step %d: the second command reports %v", step, resp)
		}
	}
	w.restart(keyring.Keys{Key: keys.Key})
	w.verify()
	if got, err := w.node.RegionKey(t.Context(), "other"); err != nil || !bytes.Equal(got, regionKey) {
		t.Fatalf("step %d: the region key changed: %v", step, err)
	}
	current, err := w.node.RegionKey(t.Context(), keyring.ReplicationKey)
	w.must(err)
	former, err := w.node.FormerRegionKeys(t.Context(), keyring.ReplicationKey)
	w.must(err)
	if bytes.Equal(current, replication) == master || master != (len(former) == 1 && bytes.Equal(former[0], replication)) {
		t.Fatalf("step %d: only a master rotation must replace the replication key, once; there are %d former keys", step, len(former))
	}
	for name, set := range w.ring() {
		for _, k := range set.GetKeys() {
			if set.GetRekeying() || master && k.GetMasterVersion() != 2 && name != "master" || master && name == "master" && k.GetVersion() != 2 {
				t.Fatalf("step %d: version %d of %s is left behind", step, k.GetVersion(), name)
			}
		}
	}
	if !master && w.keyVersions()[1] > 0 {
		t.Fatalf("step %d: the key versions are %v", step, w.keyVersions())
	}
	return true
}

// delayed returns a function that applies a write which was encrypted now.
func (w *world) delayed(name string) func() {
	ref := registry.RefTo(record.KindSecret, "", "", name)
	var held record.Op
	change := w.change(ref, "late")
	change.Propose = func(_ context.Context, op record.Op) (record.Result, error) {
		held = op
		return record.Result{}, nil
	}
	_, _, err := w.store.Update(w.t.Context(), change)
	w.must(err)
	return func() {
		w.Do(held)
		w.values[ref] = "late"
	}
}

func TestTenant_WritesWithTheOldKey(t *testing.T) {
	keys := fileKeys()
	w := newWorld(t, keys)
	behind, after := w.delayed("a"), w.delayed("b")
	batches := 0
	w.Intercept(func(op record.Op, apply applyFunc) (record.Result, error) {
		if op.Txn.Shard == record.ShardData {
			switch batches++; batches {
			case 1: // a record of this batch is removed
				w.remove(registry.RefTo(record.KindSecret, "", "", "db/0"))
			case 3: // a write arrives behind the position of the pass
				behind()
			}
		}
		return apply()
	})
	w.rekey(false)
	if got := w.keyVersions(); got[1] != 0 || got[2] != 10 {
		t.Errorf("the key versions are %v", got)
	}
	after()
	w.restart(keys)
	w.verify()

	w.rekey(false)
	if len(w.tenantKeys("default")) != 3 {
		t.Error("a key was removed soon after it was retired")
	}
	w.rotator.now = func() time.Time { return time.Now().Add(25 * time.Hour) }
	w.rekey(false)
	if left := w.tenantKeys("default"); len(left) != 2 || left[0].GetVersion() != 3 {
		t.Errorf("%d keys remain", len(left))
	}
	w.restart(keys)
	w.verify()
}

func TestConcurrentRotationsAndWrites(t *testing.T) {
	keys := fileKeys()
	w := newWorld(t, keys)
	w.putSealed()
	var all sync.WaitGroup
	for i := range 4 {
		other := *w
		other.node = w.Start(fmt.Sprint("m", i), keys)
		other.rotator = New(w.Region, w.Region, other.node.Ring)
		other.rotator.stepTime, other.rotator.batchRecords = 0, 2
		all.Go(func() {
			for range 10 {
				if _, err := other.run(i%2 == 0); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for i := range 100 {
		w.put("", "", fmt.Sprint("db/", i%7), fmt.Sprint(i))
		_, err := w.node.RegionKey(t.Context(), fmt.Sprint(i))
		w.must(err)
		w.verify()
	}
	all.Wait()
	w.restart(keys)
	w.verify()
	for i := range 100 {
		_, err := w.node.RegionKey(t.Context(), fmt.Sprint(i))
		w.must(err)
	}
}

func TestTenant_DamagedValueAndBadRequests(t *testing.T) {
	w := newWorld(t, fileKeys())
	w.rekey(false)
	rec, stored := w.Records(record.KindSecretValue)[0], &pb.StoredSecretValue{}
	w.must(proto.Unmarshal(rec.Value, stored))
	stored.DataKey[0]++
	rec.Value, _ = proto.Marshal(stored)
	_, err := w.rotator.replace(t.Context(), []record.Record{rec}, record.Writer{})
	w.must(err)
	w.rotator.now = func() time.Time { return time.Now().Add(25 * time.Hour) }
	resp := w.rekey(false)
	if resp.GetDone() != 9 || !strings.Contains(fmt.Sprint(resp.GetWarnings()), "default/db/0 is damaged") || len(w.tenantKeys("default")) != 3 {
		t.Errorf("the response is %v, and %d keys remain", resp, len(w.tenantKeys("default")))
	}

	step := func(req *pb.RekeyRequest) (*pb.RekeyResponse, error) {
		return w.rotator.Step(t.Context(), req, record.Writer{})
	}
	first, err := step(&pb.RekeyRequest{})
	w.must(err)
	_, err = step(&pb.RekeyRequest{Target: first.GetTarget(), Cursor: []byte(`{"Namespace":"zzz"}`)})
	testring.WantError(t, err, fault.Invalid, "does not belong to this rotation")
	_, err = step(&pb.RekeyRequest{Target: 99})
	testring.WantError(t, err, fault.Invalid, "the key is at version 4")
	_, err = step(&pb.RekeyRequest{Tenant: "nobody"})
	testring.WantError(t, err, fault.NotFound, "nobody")
	if old, err := step(&pb.RekeyRequest{Target: 2}); err != nil || !old.GetFinished() {
		t.Errorf("an earlier rotation reports %v, %v", old, err)
	}
}

func TestMaster_FromFileToKMSAndBack(t *testing.T) {
	first, second, kms := testring.NewKey(), testring.NewKey(), &testring.KMS{}
	w := emptyWorld(t, keyring.Keys{Key: first})
	var history []*pb.TLSCertificate
	for _, move := range [][2]keyring.Keys{
		{{Key: first, KMS: kms}, {KMS: kms}},
		{{Key: second, KMS: kms, DecryptOnly: true}, {Key: second}},
		{{Key: second}, {Key: second}},
	} {
		w.putSealed()
		c, _ := w.View().Certificate(registry.NamespaceOf("", ""), "shop")
		history = append(history, c.Message)
		written, _ := w.View().Webhook(registry.NamespaceOf("", ""), "ci")
		w.restart(move[0])
		if resp := w.rekey(true); len(resp.GetWarnings()) > 0 || resp.GetDone() != resp.GetTotal() {
			t.Errorf("the response is %v", resp)
		}
		w.restart(move[1])
		w.verify()
		w.fill()
		for _, s := range registry.SealedRecords(w.View()) {
			if s.KeyID == c.Message.GetSealed().GetKey() {
				t.Errorf("%s still has its old key", s.Ref)
			}
		}
		for _, old := range history {
			_, err := registry.OpenKey(w.node.Envelope(), registry.NamespaceOf("", ""), old)
			w.must(err)
		}
		if hook, _ := w.View().Webhook(registry.NamespaceOf("", ""), "ci"); !hook.TenantBound || hook.Written != written.ModifyRevision {
			t.Error("the webhook is no longer bound to its tenant, or counts as written again")
		}
	}
	for _, k := range w.ring()["envelope"].GetKeys() {
		if string(k.GetPublic()) == second.ID() {
			t.Error("the ring contains the key file that encrypts it")
		}
	}
	w.restart(keyring.Keys{Key: first, KMS: kms})
	testring.WantError(t, w.node.Status(t.Context()).Sealed, fault.Sealed, second.ID())
}

func TestMaster_RunningNodeSurvivesTheLossOfItsFile(t *testing.T) {
	w := emptyWorld(t, fileKeys())
	w.putSealed()
	w.fill()
	next := fileKeys()
	w.node.SetKeys(next)
	w.node.Check(t.Context())
	w.verify()
	w.rekey(true)
	w.restart(next)
	w.verify()
}

func TestMaster_ReplacesALostRingOnlyIfNothingNeedsIt(t *testing.T) {
	right, other := fileKeys(), fileKeys()
	w := newWorld(t, right)
	w.putSealed()
	w.restart(other)
	refused := func(obstacles ...string) {
		t.Helper()
		_, err := w.run(true)
		testring.WantError(t, err, fault.Sealed, right.Key.ID())
		for _, obstacle := range obstacles {
			testring.WantError(t, err, fault.Sealed, obstacle)
		}
	}
	refused("secrets in these tenants: acme, default", `certificate "shop"`)
	for ref := range w.values {
		w.remove(ref)
	}
	refused(`because it encrypts certificate "shop" in default/default, webhook "ci" in default/default`)
	for _, s := range registry.SealedRecords(w.View()) {
		w.remove(s.Ref)
	}
	n2 := w.Start("n2", right)
	refused("node n2 is unsealed")
	n2.Down.Store(true)
	refused("node n2 is down")
	w.Start("n2", other)
	if resp := w.rekey(true); len(resp.GetWarnings()) != 1 {
		t.Errorf("the response is %v", resp)
	}
	w.fill()
	w.putSealed()
	w.verify()
}

func TestMaster_WrongKeyForStoredCertificates(t *testing.T) {
	w := emptyWorld(t, fileKeys())
	w.putSealed()
	w.restart(fileKeys())
	_, err := w.run(true)
	testring.WantError(t, err, fault.Sealed, "the stored certificates and webhooks are encrypted with key")
	if len(w.ring()) > 0 {
		t.Error("the wrong key created the ring")
	}
}

func TestSweep_RemovesTheKeysOfDeletedTenants(t *testing.T) {
	w := newWorld(t, fileKeys())
	w.must(w.rotator.sweep(t.Context()))
	before := len(w.ring())
	w.remove(registry.RefTo(record.KindSecret, "acme", "", "db/0"))
	op, err := registry.DeleteTenantOp("acme", registry.Write{})
	w.Must(op, err)
	op, _, err = registry.CreateTenantOp(&pb.Tenant{Name: "acme"}, keyring.Random(), registry.Write{})
	w.Must(op, err)
	w.must(w.rotator.sweep(t.Context()))
	if before != 4 || len(w.ring()) != 3 {
		t.Errorf("the ring had %d records and has %d", before, len(w.ring()))
	}
	w.verify()
}
