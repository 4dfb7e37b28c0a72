package conversion

import (
	"slices"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	r := &Result{Source: "nginx", Paths: []string{"/srv/a/b", "/srv/a/", "/srv/a-b", "/run", "/run"}}
	add := func(text string) *Directive { return r.Directive(Position{"a.conf", len(r.Directives) + 1}, text) }
	add("sendfile on").NotNeeded("tuning")
	add("listen 80").Converted()
	inherited := add("add_header X <b>|`")
	inherited.Converted()
	inherited.Differs("also on errors")
	inherited.Differs("also on errors")
	inherited.NotNeeded("unused here")
	add("forgotten")

	report := r.Report(nil)
	if want := (Summary{Directives: 4, Converted: 1, Different: 1, NotNeeded: 1, Manual: 1, Percent: 66}); report.Summary != want {
		t.Errorf("summary %+v, want %+v", report.Summary, want)
	}
	if want := []string{"/run", "/srv/a", "/srv/a-b"}; !slices.Equal(report.AllowPaths, want) {
		t.Errorf("paths %q, want %q", report.AllowPaths, want)
	}
	markdown := string(report.Markdown())
	for _, want := range []string{"66% converted, 1 manual step (", "## Manual\n", "| a.conf:3 | add\\_header X \\<b\\>\\|\\` | also on errors |\n"} {
		if !strings.Contains(markdown, want) {
			t.Errorf("no %q in\n%s", want, markdown)
		}
	}
}

func TestName(t *testing.T) {
	r, long := &Result{}, strings.Repeat("a", maxName-1)
	for _, tt := range [][2]string{
		{"My_App", "my-app"}, {"my-app-2", "my-app-2"}, {"/my/app/", "my-app-3"}, {"*", "service-1"}, {"global", "global-1"}, {long + ".b", long},
	} {
		if got := r.Name("service", tt[0]); got != tt[1] {
			t.Errorf("%q: %q, want %q", tt[0], got, tt[1])
		}
	}
}

func TestDirective_JoinsItsNotes(t *testing.T) {
	d := Directive{Notes: []string{"One sentence.", "a phrase", "another"}}
	if got, want := d.Note(), "One sentence. a phrase; another"; got != want {
		t.Errorf("the note is %q, want %q", got, want)
	}
}
