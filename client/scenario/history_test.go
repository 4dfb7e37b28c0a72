//go:build integration

package scenario

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// rules relax checkHistory. By default, a client must see every value exactly once.
type rules struct {
	gaps    bool // values other than the final one can be skipped
	repeats bool // a value can be seen several times in a row
}

// checkHistory compares the values that a client saw with those that were written. The client must
// never go back to an older value, and must end with the final one. A restore counts as a write of
// the restored value, so a client can go back only to that value, and only at that point.
func checkHistory(written, seen []string, allow rules) error {
	at := -1 // the index in written of the last value seen
	for _, value := range seen {
		if at >= 0 && value == written[at] {
			if !allow.repeats {
				return fmt.Errorf("saw %.200s twice in a row", value)
			}
			continue
		}
		skipped := slices.Index(written[at+1:], value)
		switch {
		case skipped < 0 && slices.Contains(written, value):
			return fmt.Errorf("went back from %.200s to %.200s", written[at], value)
		case skipped < 0:
			return fmt.Errorf("saw the unexpected value %.200s", value)
		case skipped > 0 && !allow.gaps:
			return fmt.Errorf("skipped %d values, from %.200s until it saw %.200s", skipped, written[at+1], value)
		}
		at += 1 + skipped
	}
	if at < 0 {
		return errors.New("saw no value")
	}
	if final := len(written) - 1; written[at] != written[final] || at != final && !allow.gaps {
		return fmt.Errorf("missed the final value %.200s, and ended with %.200s", written[final], written[at])
	}
	return nil
}

func TestCheckHistory(t *testing.T) {
	relaxed := rules{gaps: true, repeats: true}
	for _, c := range []struct {
		name, written, seen string
		allow               rules
		want                string
	}{
		{"complete", "1 2 3", "1 2 3", rules{}, ""},
		{"gap", "1 2 3", "1 3", rules{}, "skipped 1 values, from 2"},
		{"allowed gap", "1 2 3", "1 3", relaxed, ""},
		{"repeat", "1 2", "1 1 2", rules{}, "saw 1 twice"},
		{"allowed repeat", "1 2", "1 1 2", relaxed, ""},
		{"back", "1 2 3", "1 2 1 3", relaxed, "went back from 2 to 1"},
		{"final value missed", "1 2 3", "1 2", relaxed, "missed the final value 3"},
		{"nothing", "1", "", relaxed, "saw no value"},
		{"half a transaction", "a1b1 a2b2", "a1b1 a2b1 a2b2", relaxed, "unexpected value a2b1"},
		{"restore", "1 2 3 1 4", "1 2 3 1 4", rules{}, ""},
		{"restore missed", "1 2 3 1", "1 2 3", relaxed, "missed the final value 1"},
		{"lost value after a restore", "1 2 3 1 4", "1 2 3 1 3 4", relaxed, "went back from 1 to 3"},
		{"stuck at a value that returns", "1 2 1", "1", rules{}, "missed the final value 1"},
	} {
		err := checkHistory(strings.Fields(c.written), strings.Fields(c.seen), c.allow)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

// For distinct values, the checker must agree with the definitions of its rules.
func TestCheckHistory_Property(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	written := []string{"0", "1", "2", "3"}
	for range 20_000 {
		seen := make([]string, 1+random.IntN(5))
		for i := range seen {
			seen[i] = strconv.Itoa(random.IntN(len(written) + 1))
		}
		if err := checkHistory(written, seen, rules{}); (err == nil) != slices.Equal(seen, written) {
			t.Fatalf("%v: %v", seen, err)
		}
		valid := slices.IsSorted(seen) && seen[len(seen)-1] == "3"
		if err := checkHistory(written, seen, rules{gaps: true, repeats: true}); (err == nil) != valid {
			t.Fatalf("%v with gaps and repeats: %v", seen, err)
		}
	}
}
