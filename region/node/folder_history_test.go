package node

import (
	"os"
	"path/filepath"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/roster"
	"supercluster/test/testutil/testio"
)

// startOnce opens a folder and closes it again, after its node has been ready or not.
func startOnce(t *testing.T, dir string, ready bool) roster.History {
	t.Helper()
	cfg := folderConfig(dir)
	cfg.Bootstrap = true
	f, err := OpenFolder(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if ready {
		if err := f.History().CaughtUp(roster.HistoryID{ID: "a"}); err != nil {
			t.Fatal(err)
		}
	}
	return f.History().Describe()
}

func TestHistoryFile_OldCopyIsRecognizedAfterManyStarts(t *testing.T) {
	dir, old := t.TempDir(), t.TempDir()
	startOnce(t, dir, true)
	if err := os.CopyFS(old, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	witness := roster.History{Met: startOnce(t, dir, true).Starts[1:]}
	for i := range keptStarts + 2 {
		if h := startOnce(t, old, false); !h.Forgot(&witness) {
			t.Fatalf("start %d of the old copy passes: %+v", i, h)
		}
		if h := startOnce(t, dir, true); h.Forgot(&witness) || len(h.Starts) > keptStarts {
			t.Fatalf("start %d of the real folder: %+v", i, h)
		}
	}
}

func TestHistoryFile_EveryChangedByteIsNoticed(t *testing.T) {
	dir := t.TempDir()
	startOnce(t, dir, true)
	path := filepath.Join(dir, historyName)
	data := testio.ReadFile(t, path)
	for i := range data {
		data[i] ^= 1
		testio.WriteFile(t, path, data)
		if _, err := (&HistoryFile{dir: dir}).load(&identity{}); !fault.Is(err, fault.Corrupt) {
			t.Errorf("%s: %v", data, err)
		}
		data[i] ^= 1
	}
}
