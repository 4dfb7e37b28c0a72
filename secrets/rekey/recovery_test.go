package rekey

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/keyring"
	"supercluster/test/testutil/testring"
)

func TestMaster_RecoversALostFileBeforeTheRingExists(t *testing.T) {
	for _, reloaded := range []int{0, 1, 3} {
		t.Run(fmt.Sprint(reloaded, " reloaded"), func(t *testing.T) {
			lost, next := fileKeys(), fileKeys()
			w := emptyWorld(t, lost)
			w.putSealed()
			old, _ := w.View().Certificate(registry.NamespaceOf("", ""), "shop")
			nodes := []*testring.Node{w.node, w.Start("n2", lost), w.Start("n3", lost)}
			for _, n := range nodes {
				n.SetKeys(keyring.Keys{Problem: fault.New(fault.Invalid, "the file is missing")})
			}
			_, err := w.node.RegionKey(t.Context(), "replication")
			testring.WantError(t, err, fault.Sealed, "the file is missing")
			for i, n := range nodes {
				if n.SetKeys(next); i < reloaded {
					n.Reload()
				}
				n.Check(t.Context())
				if s := n.Status(t.Context()); s.Sealed != nil || !strings.Contains(s.Warning, lost.Key.ID()) {
					t.Errorf("the status is %+v", s)
				}
			}
			w.verify()
			if resp := w.rekey(true); len(resp.GetWarnings()) > 0 {
				t.Errorf("the response is %v", resp)
			}
			for _, w.node = range append(nodes, w.Start("n1", next)) {
				w.verify()
				_, err := registry.OpenKey(w.node.Envelope(), registry.NamespaceOf("", ""), old.Message)
				w.must(err)
				if w.node.Check(t.Context()); w.node.Status(t.Context()).Warning != "" {
					t.Errorf("the status is %+v", w.node.Status(t.Context()))
				}
			}
		})
	}
}

func TestRing_CreatedUnderTheOldFileDoesNotContainTheNewOne(t *testing.T) {
	old, next := fileKeys(), fileKeys()
	both := keyring.Keys{Key: next.Key, Previous: old.Key}
	w := emptyWorld(t, old)
	w.putSealed()
	n2 := w.Start("n2", old)
	w.restart(both)
	w.fill()
	if by := w.ring()["master"].GetKeys()[0].GetWrapper(); by != "file:"+old.Key.ID() {
		t.Fatalf("the master key is encrypted by %s", by)
	}
	for _, k := range w.ring()["envelope"].GetKeys() {
		if string(k.GetPublic()) == next.Key.ID() {
			t.Error("the old file reveals the new one")
		}
	}
	n2.SetKeys(both)
	w.rekey(true)
	w.restart(next)
	w.verify()
}

func TestWrongKey_EncryptsNothingBeforeTheRingExists(t *testing.T) {
	right := fileKeys()
	w := emptyWorld(t, right)
	w.putSealed()
	other := fileKeys()
	w.restart(other)
	refused := func(name string) {
		t.Helper()
		c := proto.CloneOf(certificate())
		c.Name = name
		_, _, err := registry.PutResourceOp(w.View(), registry.ResourceOf(record.KindCertificate, c), registry.Condition{},
			registry.Write{Secrets: w.node.Envelope(), NewID: keyring.Random})
		testring.WantError(t, err, fault.Sealed, right.Key.ID())
	}
	refused("new")
	n2 := w.Start("n2", right)
	refused("shop")
	n2.Down.Store(true)
	refused("shop")

	// When no node has the key any more, the existing records can be written again.
	w.Start("n2", other).Check(t.Context())
	w.putSealed()
	w.verify()
}

func TestTenant_KeepsItsUIDAndItsKey(t *testing.T) {
	w := emptyWorld(t, fileKeys())
	withOld := w.View()
	op, err := registry.DeleteTenantOp("acme", registry.Write{})
	w.Must(op, err)
	without := w.View()
	op, _, err = registry.CreateTenantOp(&pb.Tenant{Name: "acme"}, keyring.Random(), registry.Write{})
	w.Must(op, err)
	w.fill()
	tenant, _ := w.View().Tenant("acme")
	update := func(v *registry.View, expect uint64) error {
		in := registry.ResourceOf(record.KindTenant, &pb.Tenant{Name: "acme", Description: "new"})
		op, _, err = registry.PutResourceOp(v, in, registry.Condition{ExpectRevision: expect}, registry.Write{})
		w.must(err)
		res, err := w.Propose(t.Context(), op)
		w.must(err)
		return registry.Outcome(op, res)
	}
	testring.WantError(t, update(withOld, 0), fault.Conflict, "was recreated")
	testring.WantError(t, update(withOld, tenant.GetMeta().GetModifyRevision()), fault.Conflict, "was recreated")
	testring.WantError(t, update(without, tenant.GetMeta().GetModifyRevision()), fault.Exists, "already exists")
	v := w.View()
	w.must(update(v, 0))
	w.must(update(v, 0)) // another update is no conflict
	w.verify()

	// Even if the UID changes, the key stays, so that restoring the UID restores the secrets.
	put := &op.Txn.Then[0]
	right := put.Value
	put.Value, err = proto.Marshal(&pb.Tenant{Name: "acme"})
	w.Must(op, err)
	w.must(w.rotator.sweep(t.Context()))
	put.Value = right
	w.Do(op)
	if len(w.tenantKeys("acme")) != 1 {
		t.Error("the key of an existing tenant was removed")
	}
	w.verify()
}
