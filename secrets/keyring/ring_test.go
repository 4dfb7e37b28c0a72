package keyring_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/secrets/keyring"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testring"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var dataKey, binding = []byte("the data key of a secret version"), []byte("here")

// wrap encrypts dataKey on a node, and returns a function that decrypts it on any node.
func wrap(t *testing.T, n *testring.Node) func(*testring.Node) error {
	t.Helper()
	version, wrapped, err := n.Wrap(t.Context(), "acme", dataKey, binding)
	must.NoError(t, err)
	return func(n *testring.Node) error {
		got, err := n.Unwrap(t.Context(), "acme", version, wrapped, binding)
		if err == nil && !bytes.Equal(got, dataKey) {
			t.Errorf("decrypted %q", got)
		}
		return err
	}
}

func TestWrap_BindsTenantAndPlace(t *testing.T) {
	r, key := testring.NewRegion(t), testring.NewKey()
	ring := keyring.New(keyring.Config{Region: r, Key: key})
	version, wrapped, err := ring.Wrap(t.Context(), "acme", dataKey, binding)
	must.NoError(t, err)
	_, _, err = ring.Wrap(t.Context(), "other", dataKey, binding)
	must.NoError(t, err)
	_, err = ring.Unwrap(t.Context(), "other", version, wrapped, binding)
	testring.WantError(t, err, fault.Corrupt, "damaged")
	_, err = ring.Unwrap(t.Context(), "acme", version, wrapped, []byte("there"))
	testring.WantError(t, err, fault.Corrupt, "damaged")
	_, err = ring.Unwrap(t.Context(), "acme", 7, wrapped, binding)
	testring.WantError(t, err, fault.Corrupt, "version 7")

	regionKey, err := ring.RegionKey(t.Context(), "replication")
	must.NoError(t, err)
	for _, rec := range r.Records(record.KindAuthority) {
		if bytes.Contains(rec.Value, regionKey) || bytes.Contains(rec.Value, key.Bytes()) {
			t.Errorf("the record %s has a key in clear text", rec.Key.Name)
		}
	}
}

func TestBeginMaster_ResumedWarnsOfAKeptReplicationKey(t *testing.T) {
	for _, kept := range []bool{true, false} {
		ring := keyring.New(keyring.Config{Region: testring.NewRegion(t), Key: testring.NewKey()})
		if !kept {
			_, err := ring.RegionKey(t.Context(), keyring.ReplicationKey)
			must.NoError(t, err)
		}
		_, err := ring.BeginMaster(t.Context())
		must.NoError(t, err)
		_, err = ring.RegionKey(t.Context(), keyring.ReplicationKey) // if it is new, the rotation has not written it
		must.NoError(t, err)
		_, _, err = ring.RewrapKeys(t.Context(), time.Now())
		must.NoError(t, err)
		begun, err := ring.BeginMaster(t.Context())
		must.NoError(t, err)
		if !begun.Resumed || (len(begun.Warnings) > 0) != kept {
			t.Errorf("kept %t: the rotation resumes with %+v", kept, begun)
		}
	}
}

func TestFirstWritesOfAllNodesAgree(t *testing.T) {
	r, keys := testring.NewRegion(t), keyring.Keys{Key: testring.NewKey()}
	nodes := []*testring.Node{r.Start("n1", keys), r.Start("n2", keys), r.Start("n3", keys)}
	got := make([][]byte, 12)
	var all sync.WaitGroup
	for i := range got {
		all.Go(func() { got[i], _ = nodes[i%3].RegionKey(t.Context(), "replication") })
	}
	all.Wait()
	for _, key := range got {
		if len(key) != 32 || !bytes.Equal(key, got[0]) {
			t.Fatal("the nodes have different keys")
		}
	}
}

func TestSealed_NamesTheCause(t *testing.T) {
	r, right, wrong := testring.NewRegion(t), testring.NewKey(), testring.NewKey()
	keyless := r.Start("n2", keyring.Keys{})
	_, _, err := keyless.Wrap(t.Context(), "acme", dataKey, binding)
	testring.WantError(t, err, fault.Sealed, "neither secrets.key nor secrets.kms is set")
	if keyless.Check(t.Context()); keyless.Status(t.Context()).Sealed != nil {
		t.Error("a region that does not use secrets reports a sealed node")
	}
	read := wrap(t, r.Start("n1", keyring.Keys{Key: right}))
	for cause, keys := range map[string]keyring.Keys{
		"secrets.key is not set":                 {},
		"secrets.key contains key " + wrong.ID(): {Key: wrong},
		"cannot read the file":                   {Problem: fault.New(fault.Invalid, "cannot read the file")},
	} {
		n := r.Start("n2", keys)
		testring.WantError(t, read(n), fault.Sealed, "key "+right.ID()+", but "+cause)
		_, _, err := n.Wrap(t.Context(), "new", dataKey, binding)
		testring.WantError(t, err, fault.Sealed, cause)
		_, err = n.Envelope().Seal("name", dataKey, keyring.Random)
		testring.WantError(t, err, fault.Sealed, cause)

		n.Check(t.Context())
		changes := n.Changes.Load()
		n.SetKeys(keyring.Keys{Key: right})
		n.Check(t.Context())
		must.NoError(t, read(n))
		if n.Status(t.Context()).Sealed != nil || n.Changes.Load() == changes {
			t.Errorf("after %q, the node did not report that it is unsealed", cause)
		}
	}
}

func TestCreation_ByANodeWithAnotherKey(t *testing.T) {
	old, next := testring.NewKey(), testring.NewKey()
	r := testring.NewRegion(t)
	n1, _ := r.Start("n1", keyring.Keys{Key: old}), r.Start("n2", keyring.Keys{Key: old})
	_, _, err := r.Start("n3", keyring.Keys{Key: next}).Wrap(t.Context(), "acme", dataKey, binding)
	testring.WantError(t, err, fault.Sealed, "is not the key of n1, n2")
	if len(r.Records(record.KindAuthority)) > 0 {
		t.Fatal("the node with the wrong key created the ring")
	}

	// The first node of a rolling change of the file uses the key that all nodes have.
	n3 := r.Start("n3", keyring.Keys{Key: next, Previous: old})
	must.NoError(t, wrap(t, n3)(n1))
	if n3.Check(t.Context()); !strings.Contains(n3.Status(t.Context()).Warning, "rekey --master") {
		t.Errorf("the status is %+v", n3.Status(t.Context()))
	}
}

func TestKMS_DownAtStartAndLater(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, kms := testring.NewRegion(t), &testring.KMS{}
		read := wrap(t, r.Start("n1", keyring.Keys{KMS: kms}))
		kms.Down.Store(true)
		var log bytes.Buffer
		n := r.Start("n1", keyring.Keys{KMS: kms}, func(c *keyring.Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- n.Run(ctx) }()
		<-n.Ready()
		withoutCalls := func(use func()) {
			calls := kms.Calls.Load()
			for range 100 {
				use()
			}
			if kms.Calls.Load() != calls {
				t.Error("requests called the KMS")
			}
		}
		time.Sleep(time.Minute + time.Second/2)
		withoutCalls(func() { testring.WantError(t, read(n), fault.Sealed, "node n1 is sealed: the KMS is down (start it)") })
		if !n.LocksData() {
			t.Error("a sealed node would keep leadership")
		}

		kms.Down.Store(false)
		time.Sleep(3 * time.Second)
		withoutCalls(func() { must.NoError(t, wrap(t, n)(n)) })

		kms.Down.Store(true)
		time.Sleep(time.Minute)
		withoutCalls(func() { must.NoError(t, read(n)) })
		if s := n.Status(ctx); s.Sealed != nil || !strings.Contains(s.Warning, "a restart would seal this node: the KMS is down") {
			t.Errorf("the status is %+v", s)
		}
		_, err := n.BeginMaster(ctx)
		testring.WantError(t, err, fault.Conflict, "the master key was not changed: the KMS is down")

		kms.Down.Store(false)
		time.Sleep(time.Minute)
		if s := n.Status(ctx); s.Warning != "" {
			t.Errorf("the warning stays: %s", s.Warning)
		}
		stop()
		must.NoError(t, <-done)
		for _, message := range []string{"this node is sealed;", "this node is unsealed", "the key needs attention"} {
			if n := strings.Count(log.String(), message); n != 1 {
				t.Errorf("%q was logged %d times", message, n)
			}
		}
	})
}

func TestKMS_DownBeforeTheRingExists(t *testing.T) {
	r, kms := testring.NewRegion(t), &testring.KMS{}
	kms.Down.Store(true)
	n := r.Start("n1", keyring.Keys{KMS: kms})
	for range 10 {
		_, _, err := n.Wrap(t.Context(), "acme", dataKey, binding)
		testring.WantError(t, err, fault.Sealed, "the KMS is down")
	}
	if kms.Calls.Load() != 1 || n.Status(t.Context()).Sealed == nil {
		t.Errorf("after %d calls the status is %+v", kms.Calls.Load(), n.Status(t.Context()))
	}
	kms.Down.Store(false)
	n.Check(t.Context())
	must.NoError(t, wrap(t, n)(n))
}

func TestBeginMaster_ChecksTheOtherNodes(t *testing.T) {
	r, old, kms := testring.NewRegion(t), testring.NewKey(), &testring.KMS{}
	n1, n2, n3 := r.Start("n1", keyring.Keys{Key: old}), r.Start("n2", keyring.Keys{Key: old}), r.Start("n3", keyring.Keys{Key: old})
	read := wrap(t, n1)
	n1.SetKeys(keyring.Keys{Key: old, KMS: kms})
	_, err := n1.BeginMaster(t.Context())
	testring.WantError(t, err, fault.Conflict, "node n2 could not decrypt the new one")
	if key, _ := n1.MasterKey(t.Context()); key.GetVersion() != 1 {
		t.Fatalf("the master key is %v", key)
	}

	n2.SetKeys(keyring.Keys{Key: old, KMS: kms})
	n3.Down.Store(true)
	begun, err := n1.BeginMaster(t.Context())
	must.NoError(t, err)
	if len(begun.Warnings) != 1 || !strings.Contains(begun.Warnings[0], "n3") {
		t.Errorf("the warnings are %q", begun.Warnings)
	}
	kms.Down.Store(true) // n2 has kept the key that it checked
	must.NoError(t, read(n2))
	testring.WantError(t, read(n3), fault.Sealed, "secrets.kms is not set")
}

func TestLocksData_RequiresSomethingEncrypted(t *testing.T) {
	r, right := testring.NewRegion(t), keyring.Keys{Key: testring.NewKey()}
	n1, n2 := r.Start("n1", keyring.Keys{}), r.Start("n2", right)
	if n1.Check(t.Context()); n1.LocksData() {
		t.Error("nothing is encrypted yet")
	}
	wrap(t, n2)
	r.Start("n3", keyring.Keys{Key: testring.NewKey()})
	if n1.Check(t.Context()); !n1.LocksData() || n2.LocksData() {
		t.Error("only n1 is sealed")
	}
	if peers := n1.UnsealedPeers(t.Context()); len(peers) != 1 || peers[0] != "n2" {
		t.Errorf("the unsealed peers are %q", peers)
	}
}
