package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"supercluster/region/record"
)

func TestGetRequest_EqualsGet(t *testing.T) {
	db := start(t, testConfig(vfs.NewMem())).live
	random, stored, gaps := rand.New(rand.NewPCG(1, 1)), map[string][]byte{}, 0
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	for now := range 600 {
		key := func() []byte {
			tenant, at := uint32(100+random.IntN(9)/8), now+random.IntN(5)
			if random.IntN(3) == 0 {
				return record.AppendRequestAgeKey(nil, tenant, uint64(at))
			}
			return record.AppendRequestKey(nil, tenant, fmt.Sprintf("%08d%d", at*7, random.IntN(2))[:9-random.IntN(3)])
		}
		for range 3 {
			if k := key(); random.IntN(3) == 0 {
				delete(stored, string(k))
				must(db.Delete(k, pebble.NoSync))
			} else {
				stored[string(k)] = k
				must(db.Set(k, k, pebble.NoSync))
			}
		}
		if now%50 == 0 {
			must(db.Flush())
		}
		r := &reader{rows: db}
		for range 30 {
			k := key()
			value, found, err := r.getRequest(k)
			if want, exists := stored[string(k)]; err != nil || found != exists || !bytes.Equal(value, want) {
				t.Errorf("%q: got %q, %v, %v; want %q", k, value, found, err, want)
			}
		}
		if r.requests.empty {
			gaps++
		}
		must(r.close())
	}
	if gaps < 100 {
		t.Errorf("only %d readers found an empty range", gaps)
	}
}
