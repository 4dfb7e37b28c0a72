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

func TestRequestCache_EqualsTheDatabase(t *testing.T) {
	r := start(t, testConfig(vfs.NewMem()))
	random, stored, filtered := rand.New(rand.NewPCG(1, 1)), map[string][]byte{}, 0
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	crowded := func(i int) []byte { return record.AppendRequestKey(nil, 100, fmt.Sprint("crowded", i)) }
	for i := range 2 * maxSecondRows {
		stored[string(crowded(i))] = []byte{1}
		must(r.live.Set(crowded(i), []byte{1}, pebble.NoSync))
	}
	for now := range 1000 {
		key := func() []byte {
			tenant, at := uint32(100+random.IntN(9)/8), now+random.IntN(5)
			switch n := random.IntN(10); {
			case n < 3:
				return record.AppendRequestAgeKey(nil, tenant, uint64(at))
			case n == 3:
				return record.AppendRequestHeadKey(nil, tenant)
			case n == 4:
				return crowded(random.IntN(3 * maxSecondRows))
			}
			return record.AppendRequestKey(nil, tenant, fmt.Sprintf("%06d%d", at/2, random.IntN(4))[:7-random.IntN(9)/4])
		}
		base, published := &reader{rows: r.live}, r.view.Load().Published
		r.overlay.begin(base, published.Positions, r.Store.sequence)
		for i := range 40 {
			switch k := key(); random.IntN(10) {
			case 0:
				delete(stored, string(k))
				must(r.overlay.Delete(k))
			case 1, 2:
				stored[string(k)] = fmt.Append(nil, now, i)
				must(r.overlay.Set(k, stored[string(k)]))
			default:
				value, found, err := r.overlay.Get(k)
				if want, exists := stored[string(k)]; err != nil || found != exists || !bytes.Equal(value, want) {
					t.Fatalf("%q: got %q, %v, %v; want %q", k, value, found, err, want)
				}
				if isRequest(k) && r.rowCache.requests.seconds[string(k[:requestIDAt+requestSecond])] {
					filtered++
				}
			}
		}
		must(base.close())
		must(r.commit(published, batch{}))
		if now%400 == 399 {
			r.restart()
		}
	}
	if filtered < 3000 {
		t.Errorf("only %d reads used the filter", filtered)
	}
}

// A replica that catches up from a snapshot must find the IDs that it has not applied itself.
func TestRequestCache_AfterSnapshot(t *testing.T) {
	request := func(id string) record.Op {
		op := put("a", id)
		op.RequestID = "second" + id
		return op
	}
	ahead, behind := start(t, testConfig(vfs.NewMem())), start(t, testConfig(vfs.NewMem()))
	ahead.must(request("1"), request("2"))
	behind.must(request("1"), request("2"))
	ahead.must(request("3"))
	pinned, err := ahead.PrepareSnapshot()
	if err != nil {
		t.Fatal(err)
	}
	var snapshot bytes.Buffer
	if err := ahead.SaveSnapshot(pinned, &snapshot, nil); err != nil {
		t.Fatal(err)
	}
	if err := behind.RecoverFromSnapshot(&snapshot, nil); err != nil {
		t.Fatal(err)
	}
	behind.index, behind.sequence = ahead.index, ahead.sequence
	for _, r := range []*replica{ahead, behind} {
		if results := r.apply(request("3"), request("4")); !results[0].Duplicate || results[1].Duplicate {
			t.Errorf("a repeated and a new request: %+v", results)
		}
	}
	if ahead.hash() != behind.hash() {
		t.Error("the replicas differ")
	}
}
