package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/api/diagnosis"
)

func TestJudgeSync_IgnoresOneOutlier(t *testing.T) {
	for slow, want := range map[int]diagnosis.Result{1: diagnosis.OK, 10: diagnosis.Warning} {
		times := append(slices.Repeat([]time.Duration{time.Second}, slow), make([]time.Duration, syncSamples-slow)...)
		if got := diagnosis.Run("", func(c *diagnosis.Check) { judgeSync(c, times) }); got[0].Result != want {
			t.Errorf("%d slow calls: %v, want %s", slow, got, want)
		}
	}
}

func TestTail(t *testing.T) {
	for limit, want := range map[int]string{6: "three\n", 9: "three\n", 10: "two\nthree\n", 99: "one\ntwo\nthree\n"} {
		if got, err := Tail(strings.NewReader("one\ntwo\nthree\n"), limit); err != nil || string(got) != want {
			t.Errorf("limit %d: %q, %v, want %q", limit, got, err, want)
		}
	}
}
