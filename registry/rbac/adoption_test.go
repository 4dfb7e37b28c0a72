package rbac

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// receiveAdopted imports a record of dc2 as dc3 sends it after an adoption.
func (s *store) receiveAdopted(itemType string, m proto.Message) record.Key {
	value, err := proto.Marshal(m)
	replica, ok := DecodeReplica(Item{shop, itemType, "ci"}, value)
	txn, key := NewTxn(), replicaKey(3, Item{shop, itemType, "ci@dc2"}.String())
	if err != nil || !ok || replica.Adopt(txn, "dc2") != nil || !s.PutShared(&record.Record{Key: key, Value: txn.Then[0].Value}) {
		s.t.Fatal("cannot adopt the", itemType)
	}
	return key
}

func TestAdoption(t *testing.T) {
	s := newFederatedStore(t)
	const ceiling = "{'accept': true, 'ceilingKinds': ['config']}"
	s.accept(2, ceiling)
	s.accept(3, "{'accept': true, 'ceilingVerbs': ['get', 'put']}")
	s.receive(2, "token/ci", tokenFrom(2, idOf(1)))
	s.receive(3, "binding/ci", sharedBinding("shop", "admin", 1))
	token, binding := s.receiveAdopted(ItemToken, tokenFrom(2, idOf(1))), s.receiveAdopted(ItemBinding, sharedBinding("shop", "admin", 1))
	id := s.Identity(s.Lookup(sharedSecret))
	s.expect(id, "!get config shop")
	if len(s.EndsWith(idOf(2), time.Time{})) != 1 {
		t.Error("the token does not depend on its origin before the adoption")
	}

	txn := NewTxn()
	PutAdoption(txn, &Adoption{Item: Item{shop, ItemAdoption, "dc2"}, AccessAdoption: &pb.AccessAdoption{
		Homes: []string{idOf(2), idOf(3)}, Accessors: []string{Accessor(sharedSecret)},
		Ceilings: map[string]*pb.LinkAccess{idOf(2): parse(&pb.LinkAccess{}, ceiling)},
	}})
	s.commit(txn)
	s.RemoveShared(token)
	if s.Lookup(sharedSecret) != nil {
		t.Error("the record of the origin outlives a revocation in the new home")
	}

	s.receiveAdopted(ItemToken, tokenFrom(2, idOf(1)))
	s.SetRegions([]Region{{1, idOf(1), "dc1"}, {3, idOf(3), "dc3"}})
	s.Remove(Item{shop, ItemLink, idOf(2)}.Key())
	s.expect(id, "put config shop", "!delete config shop", "!get flag shop")
	if !proto.Equal(id, s.Identity(s.Lookup(sharedSecret))) || !s.Restricts(shop, id.GetShared()) {
		t.Error("the removal of the origin changed the identity, or lifted the limits of forwarded calls")
	}
	s.RemoveShared(binding)
	s.expect(id, "!get config shop")
}
