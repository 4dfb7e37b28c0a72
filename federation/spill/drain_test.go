package spill

import (
	"fmt"
	"testing"
)

func TestSolveDrained(t *testing.T) {
	for _, c := range []struct {
		rate, drained float64
		want          string
	}{
		{40, 0.25, "[0.75 0.25 0.00]"},
		{40, 1, "[0.00 1.00 0.00]"},
		{100, 1, "[0.00 0.40 0.60]"},
		{160, 0.1, "[0.45 0.26 0.29]"}, // the first step does not end a spill
		{200, 1, "[0.20 0.30 0.50]"},   // the rest would overload the others
	} {
		s := SolveDrained(map[uint64]float64{1: 100, 2: 100, 3: 100}, []Demand{
			{Region: 1, Rate: c.rate, Options: []uint64{1, 2, 3}, Shares: []float64{1, 0, 0}},
			{Region: 2, Rate: 40, Options: []uint64{2, 1, 3}, Shares: []float64{1, 0, 0}},
		}, map[uint64]float64{1: c.drained})
		if got := fmt.Sprintf("%.2f", s.Shares); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
