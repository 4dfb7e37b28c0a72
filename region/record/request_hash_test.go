package record

import (
	"encoding/hex"
	"reflect"
	"testing"
)

func TestRequestHash_Formats(t *testing.T) {
	for encoded, hash := range map[string]RequestHash{
		"000100000000000000": {Content: 1},
		"01010000000000000002000000000000000300000000000000": {Content: 1, Key: 2, Secrets: 3},
	} {
		row, applied := Request{Order: 4, Revision: 5, Outcome: 6, Hash: hash}, AppliedRequest{ID: "a", Revision: 5, Succeeded: true, Hash: hash}
		change := FeedRecord{Revision: 5}
		change.SetRequest("a", hash, true)
		recall := &Recall{Requests: []AppliedRequest{applied}}
		for want, got := range map[string][]byte{
			"02" + encoded + "040506": AppendRequest(nil, &row),
			"01010161" + encoded:      change.Extension,
			"0101610503" + encoded:    appendRecall(nil, recall),
		} {
			if hex.EncodeToString(got) != want {
				t.Errorf("got %x, want %s", got, want)
			}
		}
		if got, err := DecodeRequest(AppendRequest(nil, &row)); err != nil || got != row {
			t.Errorf("%+v became %+v: %v", row, got, err)
		}
		if got, _ := change.Request(); got != applied {
			t.Errorf("%+v became %+v", applied, got)
		}
		ops := []Op{{Type: OpCompact, RequestID: "a", RequestHash: hash, Compact: &Compact{}}, {Type: OpRecall, Recall: recall}}
		entry, err := AppendEntry(nil, &Entry{Level: LevelSafeDefaults, Ops: ops})
		if err != nil {
			t.Fatal(err)
		}
		if e, err := DecodeEntry(entry); err != nil || !reflect.DeepEqual(e.Ops, ops) {
			t.Errorf("the operations changed: %v", err)
		}
		for _, op := range ops {
			level := op.Level()
			op.DropRequestHashes()
			if level != LevelSafeDefaults || op.Level() > LevelMoves {
				t.Errorf("operation %d requires level %d, and %d without its hash", op.Type, level, op.Level())
			}
		}
	}
}
