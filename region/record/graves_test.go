package record_test

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"supercluster/region/record"
)

func TestGraves_CoverEveryDeletion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var graves record.Graves
		deleted, revision := map[string]uint64{}, uint64(0)
		for range 3 {
			var added []record.Grave
			prefix := rapid.SampledFrom([]string{"", "a/", "\xff", strings.Repeat("\xff", 127), strings.Repeat("b", 200)}).Draw(t, "prefix")
			stride := rapid.IntRange(1, 50).Draw(t, "stride")
			for i := range rapid.SampledFrom([]int{1, 30, 200}).Draw(t, "count") {
				name := fmt.Sprint(prefix, i*stride)
				revision++
				deleted[name], added = revision, append(added, record.GraveOf(name, revision))
			}
			var err error
			if graves, err = record.DecodeGraves(record.AppendGraves(nil, graves.With(added))); err != nil || len(graves) > record.MaxGraves {
				t.Fatalf("%d graves: %v", len(graves), err)
			}
		}
		for name, revision := range deleted {
			if got := graves.Last(name, name+"\x00"); got < revision {
				t.Fatalf("%q was deleted at %d, but the graves say %d", name, revision, got)
			}
		}
	})
}

func TestGraves_ChurnUnderOnePrefixLeavesOthersAlone(t *testing.T) {
	graves := record.Graves{}.With([]record.Grave{record.GraveOf("config/a", 2), record.GraveOf("service/leader", 3)})
	for i := range uint64(1000) {
		graves = graves.With([]record.Grave{record.GraveOf(fmt.Sprintf("locks/%x", i*0x9E3779B97F4A7C15), 10+i)})
	}
	for prefix, want := range map[string]uint64{"config/": 2, "service/": 3, "locks/": 1009, "other/": 0, "": 1009} {
		if got := graves.Last(prefix, record.PrefixEnd(prefix)); got != want {
			t.Errorf("%q last changed at %d, want %d", prefix, got, want)
		}
	}
}
