package agent

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestReadConfig(t *testing.T) {
	dir := t.TempDir()
	text := "\ufeff" + strings.ReplaceAll(`debounce: {min: 2s}
templates:
  - source: a.tmpl
    destination: /etc/a
    mode: 0640
    check: test -s "$CANDIDATE"
    check_timeout: 1s
    reload: true
    reload_timeout: 1m
  - {contents: "[[ 1 ]]", destination: b, mode: "600", left_delimiter: "[[", right_delimiter: "]]"}
`, "\n", "\r\n")
	got, err := ReadConfig(write(t, filepath.Join(dir, "agent.yaml"), text))
	want := Config{Debounce: Debounce{2 * time.Second, 8 * time.Second}, Templates: []Template{
		{
			Source: dir + "/a.tmpl", Destination: "/etc/a", Mode: 0o640,
			Check: Command{`test -s "$CANDIDATE"`, dir, time.Second}, Reload: Command{"true", dir, time.Minute},
		},
		{Contents: "[[ 1 ]]", Destination: dir + "/b", Mode: 0o600, LeftDelimiter: "[[", RightDelimiter: "]]", Check: Command{Dir: dir}, Reload: Command{Dir: dir}},
	}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestReadConfig_Errors(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.Symlink("b", "link"))
	one := func(fields string) string { return "templates: [{source: a, destination: b, " + fields + "}]" }
	for text, want := range map[string]string{
		"":                             "exactly one document",
		"templates: []":                "there are no templates",
		"templates: a":                 "must be a list",
		"\ntemplate: []":               `c.yaml:2: unknown key "template"`,
		one("command: x"):              `unknown key "command"; expected one of check,`,
		one("source: c"):               "source",
		one("contents: c"):             "either source or contents",
		one("mode: 0999"):              "mode must be",
		one("mode: 04755"):             "mode must be",
		one("mode: 0"):                 "mode must be",
		one("reload: [a, b]"):          "reload must be a string",
		one("check: "):                 "check must be a string",
		one("check_timeout: 1s"):       "requires check",
		one("reload_timeout: 1s"):      "requires reload",
		one("reload_on_start: true"):   "requires reload",
		one("reload_on_start: True"):   "requires reload",
		one("reload_on_start: maybe"):  "true or false",
		one("reload_timeout: 30"):      "positive duration",
		"templates: [{source: a}]":     "requires a destination",
		"debounce: {min: 2s, max: 1s}": "at most max",
		"debounce: {max: 1s}":          "requires a min",

		"templates: [{source: a, destination: ./a}]":                               "is also a template",
		"templates: [{source: a, destination: b}, {source: a, destination: link}]": "destination of another template",
	} {
		c, err := ReadConfig(write(t, "c.yaml", text))
		if err == nil {
			err = c.validate()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestParseFlags(t *testing.T) {
	got, err := ParseTemplate("a:b:curl http://localhost:9/reload")
	if want := (Template{Source: "a", Destination: "b", Reload: Command{Line: "curl http://localhost:9/reload"}}); got != want || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, text := range []string{"", "a", "a:", ":b", "a::c"} {
		if _, err := ParseTemplate(text); err == nil {
			t.Errorf("--template %q is accepted", text)
		}
	}
	for text, want := range map[string]Debounce{"0": {}, "1s": {time.Second, 4 * time.Second}, "1s:1s": {time.Second, time.Second}} {
		if got, err := ParseDebounce(text); got != want || err != nil {
			t.Errorf("--debounce %s: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "5", "-1s", "2s:1s", "1s:", "1s:2s:3s"} {
		if _, err := ParseDebounce(text); err == nil {
			t.Errorf("--debounce %q is accepted", text)
		}
	}
}
