// Package scale lets one environment variable, SUPERCLUSTER_SEED_SCALE, multiply the number of seeds of every
// randomized test. It is safe for concurrent use.
package scale

import (
	"cmp"
	"math"
	"os"
	"strconv"
	"testing"
)

// Seeds returns the number of seeds that a test should run: its usual number times the scale, rounded up.
func Seeds(t testing.TB, usual int) int {
	t.Helper()
	text := cmp.Or(os.Getenv("SUPERCLUSTER_SEED_SCALE"), "1")
	factor, err := strconv.ParseFloat(text, 64)
	if err != nil || factor <= 0 || math.IsNaN(factor) || math.IsInf(factor, 0) {
		t.Fatalf("SUPERCLUSTER_SEED_SCALE is %q: set it to a positive number, such as 10", text)
	}
	return int(math.Ceil(float64(usual) * factor))
}
