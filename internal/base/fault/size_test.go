package fault

import "testing"

func TestOversized(t *testing.T) {
	for _, tt := range []struct {
		n, limit int
		want     string
	}{
		{1_468_006, 1 << 20, "config.value: a value must not exceed 1 MiB (got 1.4 MiB)"},
		{1<<20 + 1, 1 << 20, "config.value: a value must not exceed 1 MiB (got 1048577 bytes)"},
		{17 << 10, 16 << 10, "config.value: a value must not exceed 16 KiB (got 17 KiB)"},
		{80, 64, "config.value: a value must not exceed 64 bytes (got 80 bytes)"},
	} {
		if got := Oversized("config.value", "a value", tt.n, tt.limit).Text(); got != tt.want {
			t.Errorf("%d of %d: %s\nwant %s", tt.n, tt.limit, got, tt.want)
		}
	}
}
