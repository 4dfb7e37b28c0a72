package lookupjson

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/durationpb"
)

func TestAppendAge_MatchesProtojson(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	units := []time.Duration{time.Nanosecond, time.Microsecond, time.Millisecond, time.Second, time.Hour}
	for range 5000 {
		age := durationpb.New(time.Duration(random.IntN(4001)-1000) * units[random.IntN(len(units))])
		want, err := protojson.Marshal(age)
		if got := string(appendAge([]byte("1000"), age)); err != nil || got != "1000"+ageField+string(want) {
			t.Fatalf("got %s, want %s (%v)", got, want, err)
		}
	}
}

func TestCache_StaysWithinItsLimit(t *testing.T) {
	c := New(nil, nil)
	for i := range 100 {
		c.put(question{tag: strconv.Itoa(i % 40)}, &entry{bytes: maxBytes / 10})
	}
	c.put(question{}, &entry{bytes: maxBytes + 1})
	if len(c.entries) != 10 || c.bytes != maxBytes/10*10 {
		t.Errorf("%d entries of %d bytes", len(c.entries), c.bytes)
	}
}
