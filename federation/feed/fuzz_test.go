package feed

import (
	"reflect"
	"testing"
)

// The lists that peers exchange in calls survive encoding.
func FuzzLists(f *testing.F) {
	f.Add(AppendHeld(nil, Held{Name: ChannelID{Channel: 300}, Generation: 1 << 40}))
	f.Add(AppendOffer(nil, Offer{Document: []byte("document"), Head: []byte("head")}))
	f.Fuzz(func(t *testing.T, b []byte) {
		listSurvives(t, b, DecodeHeld, AppendHeld)
		listSurvives(t, b, DecodeOffers, AppendOffer)
	})
}

func listSurvives[T any](t *testing.T, b []byte, decode func([]byte) ([]T, error), appendItem func([]byte, T) []byte) {
	t.Helper()
	list, err := decode(b)
	if err != nil {
		return
	}
	var encoded []byte
	for _, item := range list {
		encoded = appendItem(encoded, item)
	}
	if again, err := decode(encoded); err != nil || !reflect.DeepEqual(again, list) {
		t.Fatalf("%v became %v: %v", list, again, err)
	}
}
