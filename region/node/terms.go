package node

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

// A snapshot replaces the state without any comparison of entries, and its sender no longer has the entries. So each replica remembers
// where the terms of its log began, and compares that with the sender before it accepts the first chunk of a snapshot.

const (
	termsName = "terms.json"
	// keptMarks is enough for 1,024 elections.
	keptMarks = 2048
	// termsWithin bounds the question to the sender of a snapshot.
	termsWithin = 5 * time.Second
)

// mark is the position of a committed entry.
type mark struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// contradicts reports whether no log can have both entries, given that its terms never decrease. Replicas that have lost nothing
// share all committed entries, so their marks never contradict each other, however far apart they are.
func (m mark) contradicts(other mark) bool {
	return m.Index >= other.Index && m.Term < other.Term || m.Index <= other.Index && m.Term > other.Term
}

// terms has the marks on both sides of each change of the term. They outlive the entries.
type terms struct {
	path string

	mu      sync.Mutex
	marks   []mark
	unsaved bool
}

// checkedMarks is the content of the file.
type checkedMarks struct {
	Marks    json.RawMessage `json:"marks"`
	Checksum uint32          `json:"crc32c"`
}

// load reads the file of a data directory. If that is missing or damaged, the marks begin with the retained entries.
func (t *terms) load(dir string) {
	t.path = filepath.Join(dir, termsName)
	var file checkedMarks
	data, err := os.ReadFile(t.path)
	if err != nil || json.Unmarshal(data, &file) != nil || historySum(file.Marks) != file.Checksum ||
		json.Unmarshal(file.Marks, &t.marks) != nil {
		t.marks = nil
	}
}

// save writes the file if it lacks some marks.
func (t *terms) save() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.unsaved {
		return nil
	}
	content, _ := json.Marshal(t.marks) // only numbers
	data, _ := json.Marshal(checkedMarks{Marks: content, Checksum: historySum(content)})
	err := atomicfile.Write(t.path, append(data, '\n'))
	t.unsaved = err != nil
	return err
}

// update adds the terms that have begun up to a committed index. It returns all marks, followed by that of the last committed entry.
func (t *terms) update(log dragonboat.ReadonlyLogReader, committed uint64) []mark {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := func(index uint64) mark {
		term, _ := log.Term(index) // 0 for an entry that has just been compacted
		return mark{index, term}
	}
	first, last := log.GetRange()
	end := at(max(min(committed, last), first-1)) // the log knows the term of the last compacted entry
	for known := t.last(); end.Term > known.Term && end.Index > known.Index; known = t.last() {
		from := max(known.Index+1, first-1)
		next := at(from + uint64(sort.Search(int(end.Index-from), func(i int) bool { return at(from+uint64(i)).Term > known.Term })))
		if next.Term <= known.Term {
			break
		}
		if before := at(next.Index - 1); before.Term != 0 {
			t.marks = append(t.marks, before)
		}
		t.marks, t.unsaved = append(t.marks, next), true
	}
	t.marks = t.marks[max(0, len(t.marks)-keptMarks):]
	if end.Term == 0 {
		return slices.Clone(t.marks)
	}
	return append(slices.Clone(t.marks), end)
}

func (t *terms) last() mark {
	if len(t.marks) == 0 {
		return mark{}
	}
	return t.marks[len(t.marks)-1]
}

// marks returns those of this replica, or false until it runs.
func (in *incoming) marks() ([]mark, bool) {
	log := in.log.Load()
	if log == nil {
		return nil, false
	}
	_, committed := in.durable.position()
	return in.terms.update(*log, committed), true
}

// saveTerms runs before each snapshot of this replica, and so before its log is compacted.
func (n *Node) saveTerms() {
	n.incoming.marks()
	if err := n.incoming.terms.save(); err != nil {
		n.cfg.Log.Warn("cannot record the terms of the Raft log; retrying with the next snapshot", "error", err)
	}
}

// Terms returns the answer for Config.Terms of another member.
func (n *Node) Terms() ([]byte, error) {
	marks, running := n.incoming.marks()
	if !running {
		return nil, fault.New(fault.Unavailable, "node %q is starting", n.cfg.Node)
	}
	return json.Marshal(marks)
}

// admitSnapshot reports whether the first chunk of a snapshot may reach Dragonboat. If the sender lacks an entry that this replica has
// committed, the replica fails with its log and its state unchanged. After any other refusal, the sender tries again.
func (n *Node) admitSnapshot(c *pb.Chunk) bool {
	own, running := n.incoming.marks()
	if !running || len(own) == 0 {
		return running
	}
	theirs, err := n.marksOf(c.From)
	if err != nil {
		n.cfg.Log.Warn("cannot compare the Raft log with that of the leader, which sends its state again", "error", err)
		return false
	}
	for _, m := range slices.Backward(own) {
		if slices.ContainsFunc(theirs, m.contradicts) {
			n.Fail(n.incoming.leaderLacks(m.Index))
			return false
		}
	}
	return true
}

// marksOf asks another replica for its marks. One that runs release 0.5.0 has none.
func (n *Node) marksOf(replica uint64) (marks []mark, _ error) {
	name, _, err := members{n.cfg.Folder}.Resolve(shard, replica)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), n.timeout().Extend(termsWithin, 3))
	defer cancel()
	answer, err := n.cfg.Terms(ctx, name)
	if fault.Is(err, fault.Unsupported) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(answer, &marks)
	return marks, err
}
