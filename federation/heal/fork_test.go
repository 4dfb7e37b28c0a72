package heal

import "testing"

// The peer's log covers floor to end, and equals this region's up to common.
func TestSearchLog(t *testing.T) {
	const last = 12
	for floor := range uint64(last + 2) {
		for end := floor; end < last+2; end++ {
			for common := range uint64(last + 1) {
				compare := func(at uint64) (comparison, error) {
					switch {
					case at < floor:
						return trimmed, nil
					case at > end:
						return ahead, nil
					case at > common:
						return differs, nil
					}
					return matches, nil
				}
				var want fork
				for at := uint64(1); at <= last; at++ {
					if result, _ := compare(at); result == matches {
						want.shared.sequence = at
					} else if result == differs && want.own.sequence == 0 {
						want.own.sequence = at
					}
				}
				if got, err := searchLog(1, last, compare); err != nil || got != want {
					t.Fatalf("log %d to %d, common %d: got %v, want %v (%v)", floor, end, common, got, want, err)
				}
			}
		}
	}
}
