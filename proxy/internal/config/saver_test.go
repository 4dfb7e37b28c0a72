package config

import (
	"bytes"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/test/testutil/testio"
	"supercluster/xds/resources"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func openSaver(t testing.TB, dir, id string) *saver {
	s, err := newSaver(dir, resources.EnvoyBootstrapOptions{ID: id, Token: &resources.Token{Value: "hunter2"}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	return s
}

// save writes a host of a size, or removes it if that is 0. It returns the content of the journal.
func save(t testing.TB, s *saver, name string, size int) []byte {
	var r *resource
	if size > 0 {
		r = &resource{Name: name, Resource: &anypb.Any{TypeUrl: resources.VirtualHost.URL(), Value: bytes.Repeat([]byte("x"), size)}}
	}
	s.add(resourceSet{{resources.VirtualHost, name}: r})
	if err := s.flush(); err != nil {
		t.Fatal(err)
	}
	return testio.ReadFile(t, s.path)
}

func requireSaved(t *testing.T, data []byte, want string) {
	t.Helper()
	_, set, err := parseJournal(data)
	var names []string
	for k := range set {
		names = append(names, k.name)
	}
	if slices.Sort(names); err != nil || strings.Join(names, " ") != want {
		t.Fatalf("saved %v, want %s; %v", names, want, err)
	}
}

func TestSaver_AppendsAndCompacts(t *testing.T) {
	dir := t.TempDir()
	s := openSaver(t, dir, "edge")
	first, second := save(t, s, "a", minAppended), save(t, s, "b", 10)
	if !bytes.HasPrefix(second, first) || len(second)-len(first) > 200 {
		t.Error("a small change was not appended")
	}
	requireSaved(t, save(t, s, "b", 0), "a")
	for range 4 {
		if size := len(save(t, s, "a", minAppended)); size > 2*len(second) {
			t.Fatalf("the journal has grown to %d bytes", size)
		}
	}
	if info, err := os.Stat(s.path); err != nil || info.Mode().Perm() != 0o600 || bytes.Contains(first, []byte("hunter2")) {
		t.Error("the journal is readable by others, or has the token", err)
	}
	if o, ok := Saved(dir); !ok || o.ID != "edge" || len(s.load()) != 1 || openSaver(t, dir, "other").load() != nil {
		t.Error("the copy must be loaded by its own proxy, and by no other")
	}
}

func TestSaver_YieldsToANewerProcessWhileItLives(t *testing.T) {
	dir := t.TempDir()
	old, next := openSaver(t, dir, "edge"), openSaver(t, dir, "edge")
	save(t, old, "a", 1)
	save(t, next, "new", 1)
	requireSaved(t, save(t, old, "b", 2*minAppended), "new")
	next.close()
	requireSaved(t, save(t, old, "c", 1), "a b c")
}

func TestJournal_ToleratesACrashButNoCorruption(t *testing.T) {
	s := openSaver(t, t.TempDir(), "edge")
	first, data := save(t, s, "a", 10), save(t, s, "b", 10)
	for n := range data {
		if n >= len(first) {
			requireSaved(t, data[:n], "a")
		} else if _, _, err := parseJournal(data[:n]); err == nil {
			t.Fatalf("%d bytes of the first write are accepted", n)
		}
		damaged := slices.Clone(data)
		damaged[n] ^= 1
		if _, _, err := parseJournal(damaged); err == nil {
			t.Fatalf("damage to byte %d is not noticed", n)
		}
	}
}

func FuzzJournal(f *testing.F) {
	f.Add(save(f, openSaver(f, f.TempDir(), "edge"), "a", 10))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, set, err := parseJournal(data); (err == nil) != (set != nil) {
			t.Errorf("resources %v with error %v", set, err)
		}
	})
}

func TestSaver_KeepsTheJournalOfAnotherRunningProxy(t *testing.T) {
	dir := t.TempDir()
	running, mistyped := openSaver(t, dir, "edge"), openSaver(t, dir, "other")
	save(t, running, "a", 10)
	requireSaved(t, save(t, mistyped, "b", 10), "a")
	running.close()
	requireSaved(t, save(t, mistyped, "c", 10), "b c")
}
