package rule

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func someRule(t *rapid.T) Rule {
	name := rapid.StringMatching(`[a-z][a-z0-9-]{0,62}`)
	return Rule{
		Tenant: name.Draw(t, "tenant"), Namespace: name.Draw(t, "namespace"), Policy: name.Draw(t, "policy"),
		Requests: rapid.Uint32Range(1, 1e9).Draw(t, "requests"), Burst: rapid.Uint32Range(1, 1e9).Draw(t, "burst"),
		Per:   time.Duration(rapid.IntRange(1, 31*864_000).Draw(t, "tenths")) * 100 * time.Millisecond,
		Plans: append([]string(nil), rapid.SliceOfN(name, 0, 8).Draw(t, "plans")...), Key: rapid.StringMatching(`[ -~]{0,520}`).Draw(t, "key"),
	}
}

func TestParse_ReadsWhatStringWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := someRule(t)
		if got, err := Parse(want.String()); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v, %v", got, err)
		}
	})
}

func TestParse_Refuses(t *testing.T) {
	for _, text := range []string{
		"", "a;b;c;1;1000;1;", ";b;c;1;1000;1;;", "a;b;c;0;1000;1;;", "a;b;c;1;0;1;;", "a;b;c;1;1000;0;;", "a;b;c;-1;1000;1;;",
		"a;b;c;1;1000;4294967296;;", "a;b;\xff;1;1000;1;;", "a;b;c;1;1000;1;;" + strings.Repeat("x", maxText),
	} {
		if r, err := Parse(text); err == nil {
			t.Errorf("%q is read as %+v", text, r)
		}
	}
}

// A bucket never gives more than its burst and its rate, and has what Until promises.
func TestBucket_Property(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, b, now, given := someRule(t), Bucket{}, time.Duration(0), 0.0
		for range 50 {
			now += time.Duration(rapid.Int64Range(0, int64(r.Per)).Draw(t, "wait"))
			need := rapid.Uint32Range(1, r.Burst).Draw(t, "need")
			if ok, leased := b.Overdraw(&r, now, need, rapid.Uint32().Draw(t, "lease"), 0); ok {
				given += float64(need + leased)
			} else if wait := b.Until(&r, now, need); wait == 0 || wait < r.Per && b.Level(&r, now+wait+time.Microsecond) < float64(need)-1e-3 {
				t.Fatalf("%d tokens are not there after %v", need, wait)
			}
			if most := float64(r.Burst) + float64(r.Requests)*float64(now)/float64(r.Per); given > most+1e-3 {
				t.Fatalf("%f given, %f allowed", given, most)
			}
		}
	})
}
