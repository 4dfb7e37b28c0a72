package state_test

import (
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/testio"
)

var update = flag.Bool("update", false, "record what the corpus lacks; to record anew before the first release, remove the file first")

// The corpus has recorded entries, each with the hash of the state after it. Every version must compute the same
// hashes. Otherwise its replicas diverge from those that applied the entries with an older version. A line is `entry
// hash`, in hex.
func TestCorpus(t *testing.T) {
	recordings := map[string]func(*testing.T) []record.Entry{
		"level1-scripts.txt": scriptEntries,
		"level1-random.txt":  randomEntries,

		"level2-home.txt":     homeEntries,
		"level2-receiver.txt": receiverEntries,

		"level3-receiver.txt": receiverEntries,
		"level3-withdraw.txt": withdrawEntries,

		"level4-documents.txt": documentEntries,

		"level5-raise.txt":   raiseEntries,
		"level5-history.txt": func(t *testing.T) []record.Entry { return proposed(historyOfHome(t).kept) },
		"level5-copies.txt":  func(t *testing.T) []record.Entry { return proposed(historyOfPair(t).receiver.kept) },
		"level5-kinds.txt":   kindEntries,

		"level6-quota.txt":         func(t *testing.T) []record.Entry { return proposed(quotaHistory(t).kept) },
		"level6-alarm.txt":         func(t *testing.T) []record.Entry { return proposed(alarmHistory(t).kept) },
		"level6-alarm-imports.txt": func(t *testing.T) []record.Entry { return proposed(alarmImportHistory(t).kept) },
		"level6-leases.txt":        func(t *testing.T) []record.Entry { return proposed(leaseHistory(t).kept) },
		"level6-keys.txt":          func(t *testing.T) []record.Entry { return proposed(keyHistory(t).kept) },
		"level6-keys-random.txt":   randomKeyEntries,

		"level6-sessions.txt":        func(t *testing.T) []record.Entry { return proposed(sessionHistory(t).kept) },
		"level6-sessions-random.txt": randomSessionEntries,

		"level6-lost-home.txt": lostHomeEntries(6),
		"level7-lost-home.txt": lostHomeEntries(7),
		"level8-lost-home.txt": lostHomeEntries(8),
		"level6-healing.txt":   healingEntries(6),
		"level7-healing.txt":   healingEntries(7),
		"level8-healing.txt":   healingEntries(8),

		"level9-destroy.txt": func(t *testing.T) []record.Entry { return proposed(destroyHistory(t, record.LevelSafeDefaults).kept) },
	}
	if *update {
		for name, make := range recordings {
			path := filepath.Join("testdata", "corpus", name)
			if _, err := os.Stat(path); err != nil { // existing recordings must not change
				recordCorpus(t, path, make(t))
			}
		}
	}
	files, err := filepath.Glob("testdata/corpus/*.txt")
	if err != nil || len(files) < len(recordings) {
		t.Fatalf("%d recordings, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) { replay(t, file) })
	}
}

func replay(t *testing.T, file string) {
	text := testio.ReadFile(t, file)
	w, number := newWorld(t), 0
	for line := range strings.Lines(string(text)) {
		number++
		entry, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		b, err := hex.DecodeString(entry)
		if err != nil {
			t.Fatalf("line %d: %v", number, err)
		}
		e, err := record.DecodeEntry(b)
		if err != nil {
			t.Fatalf("line %d: %v", number, err)
		}
		w.index++
		if _, err := state.Apply(w.kv, w.index, e); err != nil {
			t.Fatalf("line %d: %v", number, err)
		}
		if got := fmt.Sprintf("%x", w.hash(t)); got != want {
			t.Fatalf("line %d leads to hash %s; it was recorded with %s", number, got, want)
		}
	}
	if number == 0 {
		t.Error("the recording is empty")
	}
}

func recordCorpus(t *testing.T, path string, entries []record.Entry) {
	t.Helper()
	w := newWorld(t)
	var text strings.Builder
	for i := range entries {
		b, err := record.AppendEntry(nil, &entries[i])
		if err != nil {
			t.Fatal(err)
		}
		w.apply(t, &entries[i])
		fmt.Fprintf(&text, "%x %x\n", b, w.hash(t))
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// scriptEntries returns one entry for each operation in the scripts, all for one region.
func scriptEntries(t *testing.T) (entries []record.Entry) {
	files, err := filepath.Glob("testdata/scripts/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text := testio.ReadFile(t, file)
		for line := range strings.Lines(string(text)) {
			op, err := parseOp(strings.TrimSpace(line))
			if err != nil || op.Txn != nil && len(op.Txn.Then)+len(op.Txn.Else) == 0 {
				continue // output, not an operation
			}
			n := uint64(len(entries))
			entries = append(entries, record.Entry{
				Level: 1, Replica: n%3 + 1, Boot: n/100 + 1, Sequence: n, Time: int64(n) * 1e9, Ops: []record.Op{op},
			})
		}
	}
	return entries
}

// randomEntries returns groups of random transactions, request ids, compactions and purges.
func randomEntries(t *testing.T) []record.Entry {
	entries := []record.Entry{{Level: 1, Ops: []record.Op{mustParse(t, "identity 7 dc1")}}}
	txns := rapid.Custom(func(t *rapid.T) *record.Txn { return drawTxn(t) })
	revision := 1
	for i := range 150 {
		e := record.Entry{Level: 1, Replica: uint64(i%3) + 1, Boot: 1, Sequence: uint64(i/6 + i%2), Time: int64(i) * 1e9}
		for j := range i%5 + 1 {
			op := record.Op{Type: record.OpTxn, Txn: txns.Example(i*10 + j)}
			switch {
			case (i+j)%7 == 0:
				op.RequestID, op.Seen = fmt.Sprintf("r%d", i%4), uint64(revision)
			case (i+j)%17 == 0:
				op = mustParse(t, fmt.Sprintf("compact 1 %d", revision/2+1))
			case (i+j)%13 == 0:
				op = mustParse(t, "purge 1 7")
			}
			e.Ops = append(e.Ops, op)
			revision++
		}
		entries = append(entries, e)
	}
	return entries
}
