package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"supercluster/region/record"
	"supercluster/test/testutil/cputime"
)

// benchStore is on a real disk, with n records.
func benchStore(b *testing.B, n int) *replica {
	b.Helper()
	cfg := testConfig(nil)
	cfg.Dir = b.TempDir() + "/state"
	r := start(b, cfg)
	for i := 0; i < n; i += 500 {
		var ops []record.Op
		for j := i; j < min(i+500, n); j++ {
			ops = append(ops, benchPut(j))
		}
		r.must(ops...)
	}
	return r
}

var benchValue = make([]byte, 128)

func benchPut(i int) record.Op {
	return record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{
		Shard:  record.ShardData,
		Then:   []record.TxnOp{{Type: record.TxnPut, Key: benchKey(i), Value: benchValue}},
		Writer: record.Writer{Time: 1, Actor: "bench"},
	}}
}

func benchKey(i int) record.Key { return testKey(fmt.Sprintf("bench/key-%08d", i)) }

// encoded makes entries of some puts each, over n records, to be applied in a loop with new indexes and names.
func encoded(b *testing.B, entries, puts, n int) [][]byte {
	all := make([][]byte, entries)
	for i := range all {
		e := record.Entry{Level: 1, Time: 1} // no replica: no window, so that an entry can be applied again
		for j := range puts {
			e.Ops = append(e.Ops, benchPut((i*puts*7919+j*31)%n))
		}
		var err error
		if all[i], err = record.AppendEntry(nil, &e); err != nil {
			b.Fatal(err)
		}
	}
	return all
}

func benchmarkUpdate(b *testing.B, entriesPerUpdate, putsPerEntry, records int) {
	r := benchStore(b, records)
	cmds := encoded(b, 256, putsPerEntry, records)
	batch := make([]sm.Entry, entriesPerUpdate)
	cpu := cputime.Used()
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		for j := range batch {
			r.index++
			batch[j] = sm.Entry{Index: r.index, Cmd: cmds[(i*len(batch)+j)%len(cmds)]}
		}
		if _, err := r.Update(batch); err != nil {
			b.Fatal(err)
		}
	}
	puts := float64(b.N * entriesPerUpdate * putsPerEntry)
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/puts, "ns/put")
	b.ReportMetric(float64(cputime.Used()-cpu)/puts, "cpu-ns/put")
}

// BenchmarkUpdatePut applies entries of some puts of 128 bytes to 10,000 known records.
func BenchmarkUpdatePut(b *testing.B) {
	for _, puts := range []int{1, 64, 256, 512} {
		b.Run(fmt.Sprint(puts), func(b *testing.B) { benchmarkUpdate(b, 1, puts, 10_000) })
	}
	b.Run("64x8", func(b *testing.B) { benchmarkUpdate(b, 64, 8, 10_000) })
}

// BenchmarkUpdatePutUnknown has more records than the cache holds.
func BenchmarkUpdatePutUnknown(b *testing.B) { benchmarkUpdate(b, 1, 256, 300_000) }

// BenchmarkGetLocal reads 10,000 records from the cache, in random order.
func BenchmarkGetLocal(b *testing.B) {
	r := benchStore(b, 10_000)
	keys := make([]record.Key, 10_000)
	for i := range keys {
		keys[i] = benchKey(i * 7919 % len(keys))
	}
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		if _, found, _, err := r.Get(keys[i%len(keys)], 0); err != nil || !found {
			b.Fatal(found, err)
		}
	}
}

// BenchmarkGetDisk reads records that the cache does not hold.
func BenchmarkGetDisk(b *testing.B) {
	r := benchStore(b, 10_000)
	at := r.position().Data
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		if _, found, _, err := r.Get(benchKey(i*7919%10_000), at); err != nil || !found {
			b.Fatal(found, err)
		}
	}
}

// BenchmarkFollow gives the commits of one put to some followers.
func BenchmarkFollow(b *testing.B) {
	for _, followers := range []int{0, 1, 100} {
		b.Run(fmt.Sprint(followers), func(b *testing.B) {
			r := benchStore(b, 1000)
			cmds := encoded(b, 256, 1, 1000)
			from := r.position()
			for range followers {
				go func() {
					_ = r.Follow(b.Context(), from, 0, func([]record.Commit, record.Positions) error { return nil })
				}()
			}
			b.ReportAllocs()
			b.ResetTimer()
			for i := range b.N {
				r.index++
				if _, err := r.Update([]sm.Entry{{Index: r.index, Cmd: cmds[i%len(cmds)]}}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkUpdateRequests applies puts as the Go client sends them, 20 in each millisecond, to a tenant whose table of
// request IDs is full. Use -benchtime=4000x or more, so that Pebble compacts several times.
func BenchmarkUpdateRequests(b *testing.B) {
	const puts, digits = 100, "234567ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	r, random, count := benchStore(b, 0), rand.New(rand.NewPCG(1, 1)), 0
	entry := func() sm.Entry {
		r.index++
		e := record.Entry{Level: record.FeatureLevel, Replica: 2, Boot: 1, Sequence: r.index, Time: 1}
		for range puts {
			count++
			var id [26]byte
			for i := range id {
				if id[i] = digits[random.IntN(32)]; i < 8 {
					id[i] = digits[count/20>>(5*(7-i))%32]
				}
			}
			op := benchPut(random.IntN(10_000))
			op.RequestID, op.Seen = string(id[:]), uint64(count)
			op.Txn.Then[0].Key.Kind, op.Txn.Writer.Time = record.KindConfig, 1<<60+int64(count)*50_021
			e.Ops = append(e.Ops, op)
		}
		cmd, err := record.AppendEntry(nil, &e)
		if err != nil {
			b.Fatal(err)
		}
		return sm.Entry{Index: r.index, Cmd: cmd}
	}
	entries := make([]sm.Entry, record.MaxRequests/puts+b.N)
	for i := range entries {
		entries[i] = entry()
	}
	var cpu time.Duration
	b.ReportAllocs()
	for i := range entries {
		if i == len(entries)-b.N {
			cpu = cputime.Used()
			b.ResetTimer()
		}
		if _, err := r.Update(entries[i : i+1]); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(cputime.Used()-cpu)/float64(b.N*puts), "cpu-ns/put")
}
