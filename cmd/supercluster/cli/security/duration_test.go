package security

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

func TestLifetime(t *testing.T) {
	random := rand.New(rand.NewPCG(38, 2))
	for range 500 {
		days, rest := random.IntN(4000), time.Duration(1+random.IntN(100_000))*time.Second
		whole := time.Duration(days) * 24 * time.Hour
		for text, want := range map[string]time.Duration{
			rest.String(): rest, fmt.Sprintf("%dd", days+1): whole + 24*time.Hour, fmt.Sprintf("%dd%s", days, rest): whole + rest,
		} {
			var got lifetime
			if err := got.Set(text); err != nil || time.Duration(got) != want {
				t.Fatalf("%s: got %s and error %v, want %s", text, &got, err, want)
			}
		}
	}
	for _, text := range []string{"", "0", "0d", "30", "d", "-1d", "1d-1h", "1.5d", "1d1d", "999999d", "99999d2000000h"} {
		var got lifetime
		if err := got.Set(text); err == nil {
			t.Errorf("%q was read as %s", text, &got)
		}
	}
}
