package callgraph

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func TestPacked_KeepsEveryField(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	number := func() uint64 { return r.Uint64() >> r.IntN(80) }
	want := make([]tally, 200)
	var p packed
	for n := range want {
		if n == len(want)-1 {
			number = func() uint64 { return math.MaxUint64 } // the longest encoding
		}
		want[n] = tally{number(), number(), number(), uint32(number()), uint32(number()), responses{count: number(), errors: number()}}
		for i := range want[n].responses.times {
			want[n].responses.times[i] = float32(number())
		}
		p = p.append(&interval{int32(n), want[n]})
	}
	for n := range want {
		var got tally
		if p.from(int32(n)).cut(&got); got != want[n] {
			t.Fatalf("interval %d: got %v, want %v", n, got, want[n])
		}
	}
}

func TestHistory_SizeAfterADay(t *testing.T) {
	var h history
	calls := tally{allowed: 50, responses: responses{count: 50}}
	copy(calls.responses.times[:], []float32{2, 3, 5, 15, 25})
	for at := time.Duration(0); at < 2*MaxWindow; at += 5 * time.Second {
		h.add(&calls, epoch.Add(at))
	}
	const ceiling = 4096
	if size := cap(h.older[0]) + cap(h.older[1]) + cap(h.older[2]); size > ceiling {
		t.Errorf("the older intervals take %d bytes, and the ceiling is %d", size, ceiling)
	}
}
