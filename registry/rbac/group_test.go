package rbac

import (
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// version stores the next version of an item of dc2. A nil message ends the item.
func (s *store) version(itemType string, m proto.Message) {
	h, txn := Homed{Item{shop, itemType, "ci"}, 2}, NewTxn()
	value, _ := proto.Marshal(m)
	current := s.Version(h)
	current.Replace(txn, h.VersionKey(), current.Next(h.Item, value, idOf(2), record.Writer{}))
	s.commit(txn)
}

func TestGroup_VersionReplacesTheReplica(t *testing.T) {
	s := newFederatedStore(t)
	s.accept(2, "{'accept': true}")
	s.version(ItemToken, tokenFrom(2, idOf(1)))
	s.version(ItemBinding, sharedBinding("shop", "reader", 1))
	s.receive(2, "token/ci", tokenFrom(2, idOf(1)))
	s.receive(2, "binding/ci", sharedBinding("shop", "admin", 1))
	id := s.Identity(s.Lookup(sharedSecret))
	s.expect(id, "get config shop", "!put config shop")
	s.version(ItemBinding, nil)
	s.expect(id, "!get config shop")
	s.version(ItemToken, nil)
	if s.Lookup(sharedSecret) != nil {
		t.Error("the replica of a revoked token applies")
	}
}

func TestGroup_CeilingOfAnEditor(t *testing.T) {
	s := newFederatedStore(t)
	s.accept(2, "{'accept': true}")
	s.version(ItemToken, tokenFrom(2, idOf(1)))
	edited := sharedBinding("shop", "admin", 1)
	edited.Meta = &pb.Meta{Region: idOf(3)}
	s.version(ItemBinding, edited)
	id := s.Identity(s.Lookup(sharedSecret))
	s.expect(id, "!get config shop")
	s.accept(3, "{'accept': true, 'ceilingVerbs': ['get']}")
	s.expect(id, "get config shop", "!put config shop")

	txn, err := s.Derive()
	if err != nil {
		t.Fatal(err)
	}
	s.commit(txn)
	if txn, _ = s.Derive(); len(txn.Then) > 0 || !s.IsCopy(Item{shop, ItemBinding, "ci@dc2"}) {
		t.Errorf("the copy is not in step: %v", txn.Then)
	}
	forget, _ := s.ForgetLinkOp(&record.Link{RegionID: [16]byte{3}, Tenant: shop})
	s.commit(forget.Txn)
	s.expect(id, "get config shop", "!put config shop")
	s.accept(3, "{'accept': false}")
	s.expect(id, "!get config shop")
}
