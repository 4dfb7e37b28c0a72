package envoyconf

import (
	"strings"
	"testing"
)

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
