package catalog

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func TestParseLimit(t *testing.T) {
	for text, want := range map[string]uint64{
		"0": 0, "unlimited": 0, "Unlimited": 0, "0100": 100, "100B": 100, "500kB": 500_000, "64MiB": 64 << 20, "64Mi": 64 << 20,
		"1.5 GiB": 3 << 29, "010KiB": 10 << 10, "0.1KiB": 102, "1PiB": 1 << 50,
	} {
		if got, err := parseLimit(record.LimitBytes, text); got != want || err != nil {
			t.Errorf("--max-bytes %q is %d, %v; want %d", text, got, err, want)
		}
	}
	if got, err := parseLimit(record.LimitRequests, "50/s"); got != 50 || err != nil {
		t.Errorf("--max-requests 50/s is %d, %v", got, err)
	}
	for l, texts := range map[record.Limit][]string{
		record.LimitBytes:   {"", "-1", "0.5", "MiB", "1XB", "2PiB", "1e3", "99999999999999999999PiB"},
		record.LimitEntries: {"", "-1", "1.5", "5k", "5/s", "none", "0x10", "1000000001", "99999999999999999999"},
	} {
		for _, text := range texts {
			if got, err := parseLimit(l, text); !fault.Is(err, fault.Invalid) {
				t.Errorf("--max-%s %q is accepted as %d", l, text, got)
			}
		}
	}
}

// Whatever the table shows is a valid flag value, and within 5% of the number behind it.
func TestParseLimit_ReadsWhatIsShown(t *testing.T) {
	r := rand.New(rand.NewPCG(38, 5))
	for range 5000 {
		l, n := record.Limit(r.IntN(int(record.LimitCount))), r.Uint64N(maxLimit)>>r.IntN(30)
		if l == record.LimitBytes {
			n = r.Uint64N(maxByteLimit) >> r.IntN(50)
		}
		if got, err := parseLimit(l, fmt.Sprint(n)); got != n || err != nil {
			t.Fatalf("--max-%s %d is %d, %v", l, n, got, err)
		}
		shown := formatAmount(l, n)
		if got, err := parseLimit(l, shown); err != nil || max(got, n)-min(got, n) > n/20 {
			t.Fatalf("%d is shown as %s, which is read as %d, %v", n, shown, got, err)
		}
	}
}
