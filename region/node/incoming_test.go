package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/lni/dragonboat/v4"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// termLog is a log with the terms of its entries from index 1 on; 0 for one that was compacted.
type termLog struct {
	dragonboat.ReadonlyLogReader
	terms []uint64
}

func (l termLog) GetRange() (uint64, uint64) { return 1, uint64(len(l.terms)) }

func (termLog) NodeState() (pb.State, pb.Membership) {
	return pb.State{Term: 3, Commit: 4}, pb.Membership{}
}

func (l termLog) Term(index uint64) (uint64, error) {
	if index == 0 || l.terms[index-1] == 0 {
		return 0, errors.New("compacted")
	}
	return l.terms[index-1], nil
}

func TestIncoming(t *testing.T) {
	replicate := func(term, after uint64, terms ...uint64) pb.Message {
		m := pb.Message{Type: pb.Replicate, To: 1, Term: term, LogIndex: after, LogTerm: 2}
		for i, term := range terms {
			m.Entries = append(m.Entries, pb.Entry{Index: after + uint64(i) + 1, Term: term})
		}
		return m
	}
	for _, tt := range []struct {
		name    string
		message pb.Message
		fails   string
	}{
		{"a heartbeat for the last entry", pb.Message{Type: pb.Heartbeat, To: 1, Commit: 5}, ""},
		{"a heartbeat beyond it", pb.Message{Type: pb.Heartbeat, To: 1, Commit: 6}, "older than the state that this node acknowledged"},
		{"a heartbeat for another replica", pb.Message{Type: pb.Heartbeat, To: 2, Commit: 6}, ""},
		{"entries that come twice", replicate(3, 2, 2, 3, 3), ""},
		{"an entry that is not committed is replaced", replicate(4, 3, 3, 4), ""},
		{"a former leader", replicate(2, 3, 2), ""},
		{"a compacted entry", replicate(4, 1), ""},
		{"a compacted entry with a later term than its successors", replicate(4, 0, 4), "the leader is missing entry 1"},
		{"a leader without a committed entry", replicate(4, 3, 4, 4), "the leader is missing entry 4"},
	} {
		var failed error
		in := incoming{replica: 1, durable: &durable{}, fail: func(err error) { failed = err }}
		in.watch(termLog{terms: []uint64{0, 2, 2, 3, 3}})
		admitted := in.admit(&pb.MessageBatch{Requests: []pb.Message{tt.message}})
		if admitted != (tt.fails == "") || admitted != (failed == nil) || failed != nil && !strings.Contains(failed.Error(), tt.fails) {
			t.Errorf("%s: admitted %v, failure %v, want %q", tt.name, admitted, failed, tt.fails)
		}
	}
}
