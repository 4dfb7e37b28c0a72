package record

import (
	"encoding/hex"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func TestMoves_RoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		state := PlacementTracked | PlacementState(random.IntN(4)<<1)
		request := AppliedRequest{ID: strings.Repeat("r", 1+random.IntN(MaxRequestID)), Revision: random.Uint64(), Succeeded: random.IntN(2) == 0}
		ops := []Op{
			{Type: OpPlace, Place: &Place{Name: "n", Value: []byte{1}, From: [16]byte{byte(random.IntN(2))}, State: state, Revision: random.Uint64()}},
			{Type: OpRecall, Tenant: 1, Recall: &Recall{Requests: []AppliedRequest{request}}},
		}
		encoded, err := AppendEntry(nil, &Entry{Level: LevelMoves, Ops: ops})
		if err != nil {
			t.Fatal(err)
		}
		if e, err := DecodeEntry(encoded); err != nil || !reflect.DeepEqual(e.Ops, ops) || ops[0].Level() != LevelMoves || ops[1].Level() != LevelMoves {
			t.Fatalf("%+v, %+v: %v", ops[0].Place, request, err)
		}
		ns := FederatedNamespace{Placements: []Placement{{Home: 1}, {Prefix: "a", Home: 2, From: random.Uint32N(2), State: state}}}
		if got, err := DecodeFederated(AppendFederated(nil, &ns)); err != nil || !reflect.DeepEqual(got, ns) {
			t.Fatalf("%+v became %+v: %v", ns, got, err)
		}
		change := FeedRecord{Revision: request.Revision}
		change.SetRequest(request.ID, request.Hash, request.Succeeded)
		if got, ok := change.Request(); !ok || got != request {
			t.Fatalf("%+v became %+v", request, got)
		}
		change.Extension = change.Extension[:random.IntN(len(change.Extension))]
		if got, ok := change.Request(); ok {
			t.Fatalf("a truncated extension has the request %+v", got)
		}
	}
}

func TestMoves_Formats(t *testing.T) {
	var change FeedRecord
	change.SetRequest("a", RequestHash{}, true)
	zero := strings.Repeat("00", 16)
	for want, got := range map[string][]byte{
		"0161" + "0162":                  appendBackfill(nil, &Backfill{Hide: [][]byte{{'a'}, {'b'}}})[len(appendBackfill(nil, &Backfill{})):],
		"1505" + "00000002" + "00000003": AppendDeferredPrefix(nil, 2, 3),
		"01010161":                       change.Extension,
		"0101610501":                     appendRecall(nil, &Recall{Requests: []AppliedRequest{{"a", 5, true, RequestHash{}}}}),
		zero + "0309":                    appendPlace(nil, &Place{State: PlacementTracked | PlacementHeld, Revision: 9})[len(appendPlace(nil, &Place{})):],
		"03" + zero + "00010002030105":   AppendFederated(nil, &FederatedNamespace{Placements: []Placement{{"", 2, 3, 1, PlacementTracked | PlacementHandedOver}}}),
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("got %x, want %s", got, want)
		}
	}
}
