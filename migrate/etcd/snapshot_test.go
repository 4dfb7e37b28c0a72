package etcd

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.uber.org/goleak"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testio"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture returns a file that testdata/generate.sh has made with a version of etcd.
func fixture(t *testing.T, version string) []byte {
	t.Helper()
	return testio.ReadFile(t, filepath.Join("testdata", version+".db"))
}

func save(t *testing.T, path string, data []byte) string {
	t.Helper()
	testio.WriteFile(t, path, data)
	return path
}

func contents(t *testing.T, path string) (*Snapshot, map[string]string, error) {
	s, err := OpenSnapshot(t.Context(), path)
	if err != nil {
		return nil, nil, err
	}
	defer s.Close()
	keys := map[string]string{}
	return s, keys, s.scan(t.Context(), "", 0, func(kv *mvccpb.KeyValue) error {
		keys[string(kv.GetKey())] = fmt.Sprintf("%s %x", kv.GetValue(), kv.GetLease())
		return nil
	})
}

func TestSnapshot_Contents(t *testing.T) {
	want := map[string]string{
		"/large": fmt.Sprintf("%09000d 0", 7), "/app/changed": "new 0", "/app/again": "new 0", "/app/empty": " 0", "/app/\xff": "\x00\xff\r\n 0",
		"/lock/a1": " a1", "/lock/a2": " a2", "/lock/a3": " a3",
	}
	for i := 10; i < 50; i++ {
		want[fmt.Sprint("/many/", i)] = fmt.Sprintf("%0100d 0", i)
	}
	for _, version := range []string{"3.4.16", "3.7.3"} {
		data := fixture(t, version)
		for warnings, file := range [][]byte{data, data[:len(data)-32]} { // a member's database has no checksum
			s, keys, err := contents(t, save(t, filepath.Join(t.TempDir(), "db"), file))
			if err != nil || !maps.Equal(keys, want) {
				t.Fatalf("%s: %.60q (error %v)", version, keys, err)
			}
			got := fmt.Sprint(s.latest, s.ttls, s.about.users, s.about.roles, len(s.about.warnings))
			if want := fmt.Sprint("56 map[161:1610 162:1620 163:1630 164:1640] [alice] [reader] ", warnings); got != want {
				t.Errorf("%s: got %s, want %s", version, got, want)
			}
		}
	}
}

func TestSnapshot_Rejected(t *testing.T) {
	data, path := fixture(t, "3.7.3"), filepath.Join(t.TempDir(), "db")
	rejects := func(file []byte, want string) {
		t.Helper()
		if _, _, err := contents(t, save(t, path, file)); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%d bytes: got %v, want %q", len(file), err, want)
		}
	}
	for size := 0; size < len(data)-32; size += 2048 {
		rejects(data[:size], "truncated")
		rejects(data[:size+32], "truncated")
	}
	rejects(data[:len(data)-1], "truncated")
	rejects(slices.Concat(data, []byte("\n")), "its size")
	rejects(bytes.ReplaceAll(data, []byte("\n"), []byte("\r\n")), "corrupt")
	rejects(bytes.Replace(data, []byte("0007"), []byte("0008"), 1), "checksum does not match")
	rejects([]byte("\x1f\x8b\x08"), "gzip")
	rejects([]byte(`{"kvs": []}`), "is not a snapshot")
	rejects(bytes.ReplaceAll(data[:len(data)-32], []byte("lease"), []byte("least")), `no bucket "lease"`)

	running, err := os.Open(save(t, path, data))
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	if err := syscall.Flock(int(running.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if _, _, err := contents(t, path); !fault.Is(err, fault.Conflict) {
		t.Errorf("the database of a running member: %v", err)
	}
}

// Without a checksum, damage to the structure is rejected or harmless. etcd's own tools panic on it.
func TestSnapshot_DamagedPages(t *testing.T) {
	data, path := fixture(t, "3.4.16"), filepath.Join(t.TempDir(), "db")
	data = data[:len(data)-32]
	_, want, _ := contents(t, save(t, path, data))
	random, rejected := rand.New(rand.NewPCG(1, 2)), 0
	for range 250 {
		damaged, at := bytes.Clone(data), random.IntN(len(data)/4096)*4096+random.IntN(96)
		damaged[at] ^= 1 << random.IntN(8)
		switch _, keys, err := contents(t, save(t, path, damaged)); {
		case fault.Is(err, fault.Invalid):
			rejected++
		case err != nil || len(keys) != len(want):
			t.Errorf("damage at %d: %d of %d keys (error %v)", at, len(keys), len(want), err)
		}
	}
	if rejected < 25 {
		t.Errorf("only %d files were rejected", rejected)
	}
}

func TestSorter_SpillsAndKeepsOrder(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	random, s := rand.New(rand.NewPCG(3, 4)), sorter{limit: 4 << 10}
	defer s.close()
	var want []pair
	for i := range uint32(3000) {
		p := pair{fmt.Append(nil, random.IntN(200)), binary.BigEndian.AppendUint32(nil, i)[:4*min(i%7, 1)]}
		if want = append(want, p); s.add(p.key, p.value) != nil || s.bytes >= s.limit {
			t.Fatalf("the sorter holds %d bytes, or has failed", s.bytes)
		}
	}
	slices.SortStableFunc(want, func(a, b pair) int { return cmp.Compare(string(a.key), string(b.key)) })
	for range 2 {
		var got []pair
		if err := s.each(func(p pair) error { got = append(got, p); return nil }); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("got %d pairs, or in the wrong order (error %v)", len(got), err)
		}
	}
	if left, _ := os.ReadDir(os.TempDir()); len(left) > 0 {
		t.Errorf("the temporary file has a name: %v", left)
	}
}
