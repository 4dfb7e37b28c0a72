package soak

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func profileText(t *testing.T, name string) string {
	t.Helper()
	var text strings.Builder
	if err := pprof.Lookup(name).WriteTo(&text, 1); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestCountGoroutines(t *testing.T) {
	const profile = "goroutine profile: total 12\n" +
		"6 @ 0x1 0x2\n#\t0x1\tgithub.com/quic-go/quic-go.(*sendQueue).Run+0x1\tq.go:1\n#\t0x2\tgithub.com/quic-go/quic-go.(*Conn).run.func2+0x1\tc.go:1\n\n" +
		"4 @ 0x3 0x4\n#\t0x3\tgithub.com/quic-go/quic-go.(*Conn).run+0x1\tc.go:2\n#\t0x4\tgithub.com/quic-go/quic-go.(*Transport).doDial.func1+0x1\tt.go:1\n\n" +
		"2 @ 0x3\n#\t0x3\tgithub.com/quic-go/quic-go.(*Conn).run+0x1\tc.go:2\n\n"
	if goroutines, connections, err := countGoroutines(profile); goroutines != 12 || connections != 6 || err != nil {
		t.Errorf("got %d goroutines and %d connections (%v), want 12 and 6", goroutines, connections, err)
	}
	if goroutines, connections, err := countGoroutines(profileText(t, "goroutine")); goroutines < 2 || connections != 0 || err != nil {
		t.Errorf("this process has %d goroutines and %d connections (%v)", goroutines, connections, err)
	}
	if _, _, err := countGoroutines("not found"); err == nil {
		t.Error("text that is not a profile was accepted")
	}
}

// The profile is real, so this test notices if its format or the name of Pebble's allocator changes.
func TestUsage_ReadHeap(t *testing.T) {
	const memTable, others = 16 << 20, 128 << 20
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem(), MemTableSize: memTable, DisableWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for db.Metrics().MemTable.Size < memTable {
		if err := db.Set([]byte("key"), make([]byte, 16<<10), pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	small := make([][]byte, others>>10) // most of them are not sampled
	for i := range small {
		small[i] = make([]byte, 1<<10)
	}
	runtime.GC()
	var u usage
	err = u.readHeap(profileText(t, "heap"))
	runtime.KeepAlive(small)
	if rest := u.Heap - u.Database; err != nil || rest < others/2 || rest > 2*others {
		t.Errorf("the heap without the database is %d (%v), want about %d", rest, err, others)
	}
	info, _ := debug.ReadBuildInfo()
	onHeap := slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "0"})
	// Under the race detector, Pebble chooses its allocator at random.
	random := slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	if !random && onHeap != (u.Database >= memTable) {
		t.Errorf("the database has %d bytes of the heap, with a memtable of %d; built without cgo: %v", u.Database, memTable, onHeap)
	}
	if err := u.readHeap("heap profile: 0: 0 [0: 0] @ heap/1048576\n"); err == nil {
		t.Error("a profile without samples was accepted")
	}
}

func TestUsage_ReadHeap_Tail(t *testing.T) {
	const apply = "supercluster/region/store.(*Store).apply"
	profile := "heap profile: 0: 0 [0: 0] @ heap/2\n"
	for bytes, stack := range map[int][]string{
		100:    {"bytes.Clone", apply},
		2000:   {"supercluster/region/store.(*Tail).add", apply},
		30000:  {"bytes.Clone", "supercluster/region/state.(*Scratch).Apply", apply},
		400000: {apply},
	} {
		profile += fmt.Sprintf("1: %d [1: %[1]d] @ 0x1\n", bytes)
		for _, function := range stack {
			profile += "#\t0x1\t" + function + "+0x1\tfile.go:1\n"
		}
		profile += "\n"
	}
	var u usage
	if err := u.readHeap(profile); err != nil || u != (usage{Heap: 432100, Tail: 2100}) {
		t.Errorf("got %+v (%v), want a heap of 432100 bytes and a tail of 2100", u, err)
	}
}
