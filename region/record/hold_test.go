package record

import (
	"math/rand/v2"
	"reflect"
	"testing"
)

func TestHold_RoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		h := &Hold{random.Uint32(), random.Uint32(), 1 + random.Uint64N(1<<63), random.IntN(2) == 0, Writer{Actor: "ada", Time: random.Int64()}}
		copied := &Transfer{h.Tenant, h.Namespace, h.Epoch, []Lineage{{random.Uint64(), random.Uint64()}}}
		put := &Txn{Shard: ShardData, Then: []TxnOp{{Type: TxnPut, Key: KVKey(h.Tenant, h.Namespace, "k"), Value: []byte("v")}}}
		ops := []Op{{Type: OpHold, Hold: h}, {Type: OpTransfer, Transfer: copied, Txn: put}}
		encoded, err := AppendEntry(nil, &Entry{Level: LevelSurvival, Ops: ops})
		if err != nil {
			t.Fatal(err)
		}
		if e, err := DecodeEntry(encoded); err != nil || !reflect.DeepEqual(e.Ops, ops) || LevelNeeded(ops) != LevelSurvival {
			t.Fatalf("%+v: %v", h, err)
		}
		n := Counters{Keys: random.Uint64(), Bytes: random.Uint64(), History: random.Uint64(), Hold: h.Epoch}
		if got, err := DecodeCounters(AppendCounters(nil, &n)); err != nil || got != n {
			t.Fatalf("%+v became %+v: %v", n, got, err)
		}
		if tenant, namespace, ok := HeldNamespace(HoldKey(h.Tenant, h.Namespace).Name); !ok || tenant != h.Tenant || namespace != h.Namespace {
			t.Fatalf("the setting of %+v names namespace %d of tenant %d", h, namespace, tenant)
		}
	}
}
