package node

import (
	"math/rand/v2"
	"slices"
	"testing"

	"supercluster/test/testutil/testio"
)

// compactedLog is a termLog that begins after an index.
type compactedLog struct {
	termLog
	after uint64
}

func (l compactedLog) GetRange() (uint64, uint64) { return l.after + 1, uint64(len(l.terms)) }

func (l compactedLog) Term(index uint64) (uint64, error) {
	if index < l.after {
		index = 0
	}
	return l.termLog.Term(index)
}

// marksAfter returns the marks of a replica that has compacted its log and restarted after every few entries.
func marksAfter(t *testing.T, entries []uint64) (marks []mark) {
	t.Helper()
	dir := t.TempDir()
	for after := 0; after < len(entries); after += 7 {
		var known terms
		known.load(dir)
		end := min(after+7, len(entries))
		marks = known.update(compactedLog{termLog{terms: entries[:end]}, uint64(after)}, uint64(end))
		if err := known.save(); err != nil {
			t.Fatal(err)
		}
	}
	return marks
}

func TestTerms_ContradictOnlyAfterAFork(t *testing.T) {
	differ := func(a, b []mark) bool {
		return slices.ContainsFunc(a, func(m mark) bool { return slices.ContainsFunc(b, m.contradicts) })
	}
	random, entries := rand.New(rand.NewPCG(1, 2)), []uint64{1}
	for i := range 29 {
		entries = append(entries, entries[i]+uint64(random.IntN(5)/3))
	}
	leader := marksAfter(t, entries)
	for end := 1; end < len(entries); end++ {
		if differ(marksAfter(t, entries[:end]), leader) {
			t.Errorf("a follower that has %d of the entries %v is accused", end, entries)
		}
		for _, term := range []uint64{entries[end-1], entries[end] + 1} {
			if fork := append(slices.Clone(entries[:end]), term); term != entries[end] && !differ(marksAfter(t, fork), leader) {
				t.Errorf("the entries %v pass for a prefix of %v", fork, entries)
			}
		}
	}
}

func TestTerms_DamagedFileHasNoMarks(t *testing.T) {
	var known terms
	dir := t.TempDir()
	known.load(dir)
	testio.WriteFile(t, known.path, `{"marks":[{"index":1,"term":9}],"crc32c":1}`)
	known.load(dir)
	if len(known.marks) > 0 {
		t.Errorf("got %v", known.marks)
	}
}
