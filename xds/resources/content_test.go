package resources

import (
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestAtMost(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	limits := []uint64{1, 9, 10, 100, 1 << 20, math.MaxUint64}
	for range 200 {
		limits = append(limits, random.Uint64()>>random.IntN(64))
	}
	for _, limit := range limits {
		expression := regexp.MustCompile("^(?:" + atMost(limit) + ")$")
		for _, n := range []uint64{0, limit - 1, limit, limit + 1, limit / 10, limit * 10, limit ^ random.Uint64()>>random.IntN(64)} {
			if got := expression.MatchString(strconv.FormatUint(n, 10)); got != (n <= limit) {
				t.Errorf("%d is at most %d: %v", n, limit, got)
			}
		}
	}
}

func TestAllowedPaths(t *testing.T) {
	parse := func(dirs ...string) AllowedPaths {
		t.Helper()
		a, err := ParseAllowedPaths("paths", dirs)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	allowed := parse("/var/www/", "/run//app", "/var/www")
	if allowed != parse("/run/app", "/var/www") || parse() != (AllowedPaths{}) {
		t.Errorf("equal sets differ: %q", allowed.Dirs())
	}
	for path, want := range map[string]bool{
		"/var/www": true, "/var/www/a/b": true, "/run/app/a.sock": true,
		"/var": false, "/var/www-private": false, "/var/www/../log": false, "var/www": false, "": false,
	} {
		if allowed.Allows(path) != want || parse().Allows(path) {
			t.Errorf("%q is allowed: %v", path, !want)
		}
	}
	if !parse("/").Allows("/etc") {
		t.Error("the root directory does not contain /etc")
	}
	for _, dirs := range [][]string{{""}, {"www"}, {"/a\n/"}, {"/\xff"}, {"/" + strings.Repeat("a", maxAllowedPath)}, strings.Fields(strings.Repeat("/a ", 33))} {
		if _, err := ParseAllowedPaths("paths", dirs); err == nil {
			t.Errorf("%.40q is accepted", dirs)
		}
	}
}
