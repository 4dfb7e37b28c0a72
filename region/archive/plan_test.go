package archive

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/region/backup"
	"supercluster/region/record"
)

func second(n uint64) time.Time { return time.Date(2026, 5, 1, 10, 0, int(n), 0, time.UTC) }

// file is of a region that makes one entry and one revision a second.
func file(chain string, after, last uint64) File {
	return File{
		Region: "eu", RegionID: "0123abcd", Schedule: "main", Time: second(last), Revision: last, Chain: chain, After: after,
		Last: record.LogPoint{Index: last, Checksum: 7},
	}
}

func history() []File {
	return []File{file("a", 0, 10), file("a", 10, 15), file("a", 15, 20), file("a", 0, 22), file("a", 20, 25), file("b", 0, 40), file("b", 40, 45), file("b", 45, 50)}
}

func ends(files []File) string {
	var all []uint64
	for _, f := range files {
		all = append(all, f.Last.Index)
	}
	return fmt.Sprint(all)
}

func TestParseName(t *testing.T) {
	const name = "eu_0123abcd_main_20260501T100015.000Z_r15_a_10-15_00000007.scchanges"
	if f, ok := ParseName(name); !ok || f != file("a", 10, 15) {
		t.Errorf("%+v", f)
	}
	for _, other := range []string{"../" + name, name + ".old", strings.Replace(name, "scchanges", "scbackup", 1), "eu-20260501T100015.000Z-r15.scbackup"} {
		if _, ok := ParseName(other); ok {
			t.Errorf("%s is taken", other)
		}
	}
}

func TestPlan(t *testing.T) {
	type at = backup.Moment
	for _, c := range []struct {
		moment at
		lost   uint64
		want   string
	}{
		{at{}, 0, "[40 45 50]"},
		{at{Revision: 10}, 0, "[10]"},
		{at{Revision: 21}, 0, "[10 15 20 25]"},
		{at{Time: second(12)}, 0, "[10 15]"},
		{at{Time: second(23)}, 0, "[22 25]"},
		{at{Time: second(23)}, 22, "[10 15 20 25]"},
		{at{Time: second(23)}, 15, "[22 25]"},
		{at{Time: second(9)}, 0, "before the first backup"},
		{at{Revision: 9}, 0, "before the first backup"},
		{at{Time: second(51)}, 0, "after the last backup"},
		{at{Revision: 51}, 0, "after the last backup"},
		{at{Revision: 30}, 0, "no backup covers revision 30"},
		{at{Revision: 18}, 15, "--revision 10"},
		{at{}, 45, "--revision 40"},
		{at{}, 40, "no backup covers the latest state"},
	} {
		span, err := Plan(slices.DeleteFunc(history(), func(f File) bool { return f.Last.Index == c.lost }), c.moment)
		got := ends(span.Files)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s without %d: %s, want %s", c.moment, c.lost, got, c.want)
		}
	}
}

func TestExpired(t *testing.T) {
	for _, c := range []struct {
		keep  int
		since uint64
		want  string
	}{{3, 99, "[]"}, {2, 99, "[10 15 20]"}, {1, 99, "[22 10 15 20 25]"}, {1, 21, "[10 15 20]"}} {
		if got := ends(Expired(history(), c.keep, second(c.since))); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// Chain b began with a restore of revision 10, and has lost a file.
func TestPlan_NoAbandonedHistory(t *testing.T) {
	files := []File{file("a", 0, 10), file("a", 10, 20), file("b", 0, 10), file("b", 12, 18)}
	files[2].Time, files[3].Time = second(30), second(38)
	if span, err := Plan(files, backup.Moment{Revision: 15}); err == nil || !strings.Contains(err.Error(), "is missing") {
		t.Errorf("%+v, %v", span, err)
	}
}
