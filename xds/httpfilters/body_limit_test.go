package httpfilters

import (
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"
)

func TestAtMost(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	limits := []uint64{1, 9, 10, 100, 1 << 20, math.MaxUint64}
	for range 200 {
		limits = append(limits, random.Uint64()>>random.IntN(64))
	}
	for _, limit := range limits {
		expression := regexp.MustCompile("^(?:" + atMost(limit) + ")$")
		for _, n := range []uint64{0, limit - 1, limit, limit + 1, limit / 10, limit * 10, limit ^ random.Uint64()>>random.IntN(64)} {
			if got := expression.MatchString(strconv.FormatUint(n, 10)); got != (n <= limit) {
				t.Errorf("%d is at most %d: %v", n, limit, got)
			}
		}
	}
}
