package nginx

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/testio"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type files = map[string]string

func writeFiles(t *testing.T, all files) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range all {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		testio.WriteFile(t, path, content)
	}
	return dir
}

// imported is a result whose invariants have been checked.
type imported struct {
	*conversion.Result
	t *testing.T
}

func convert(t *testing.T, config string) imported {
	t.Helper()
	return convertFiles(t, files{"nginx.conf": config}, conversion.Options{})
}

func convertFiles(t *testing.T, all files, o conversion.Options) imported {
	t.Helper()
	result, err := Import(filepath.Join(writeFiles(t, all), "nginx.conf"), o)
	if err != nil {
		t.Fatal(err)
	}
	if err := invariants(result); err != nil {
		t.Fatal(err)
	}
	return imported{result, t}
}

// invariants checks that every directive has a verdict, and that the documents apply and refer only to each other.
func invariants(r *conversion.Result) error {
	for _, d := range r.Directives {
		if d.Verdict == "" || d.Line < 1 || d.Verdict != conversion.Converted && len(d.Notes) == 0 || strings.Contains(strings.Join(d.Notes, ""), "%!") {
			return fmt.Errorf("%s: %q has the verdict %q with the notes %q", d.Position, d.Text, d.Verdict, d.Notes)
		}
	}
	seen := map[string]bool{}
	for _, d := range r.Documents {
		if err := conversion.Check(d.Message); err != nil {
			return fmt.Errorf("%v: %w", d.Message, err)
		}
		var keys []string
		if m, ok := d.Message.(interface{ GetName() string }); ok {
			keys = append(keys, fmt.Sprintf("%T %s", m, m.GetName()))
		}
		switch m := d.Message.(type) {
		case *pb.Gateway:
			for _, l := range m.GetListeners() {
				keys = append(keys, "listener "+l.GetName())
			}
		case *pb.Route:
			if len(m.GetListeners()) == 0 || slices.ContainsFunc(m.GetListeners(), func(l string) bool { return !seen["listener "+l] }) {
				return fmt.Errorf("the route %s has the listeners %q", m.GetName(), m.GetListeners())
			}
		case *pb.Limit:
		case interface{ GetTarget() *pb.Target }:
			keys = append(keys, fmt.Sprintf("%T for %v", m, m.GetTarget()))
		}
		for _, key := range keys {
			if seen[key] {
				return fmt.Errorf("%s exists twice", key)
			}
			seen[key] = true
		}
	}
	if !seen["*superclusterv1.Gateway imported"] {
		return fmt.Errorf("there is no gateway among %d documents", len(r.Documents))
	}
	return nil
}

func documents[M proto.Message](r imported) []M {
	var all []M
	for _, d := range r.Documents {
		if m, ok := d.Message.(M); ok {
			all = append(all, m)
		}
	}
	return all
}

// wantManual checks that exactly the directives that start with these texts are manual.
func (r imported) wantManual(starts ...string) {
	r.t.Helper()
	var manual []*conversion.Directive
	var lines []string
	for _, d := range r.Directives {
		if d.Verdict == conversion.Manual {
			manual, lines = append(manual, d), append(lines, fmt.Sprint(d.Text, " ", d.Notes))
		}
	}
	if !slices.EqualFunc(manual, starts, func(d *conversion.Directive, start string) bool { return strings.HasPrefix(d.Text, start) }) {
		r.t.Errorf("want manual steps for %q, got:\n%s", starts, strings.Join(lines, "\n"))
	}
}

// wantNote checks the verdict and a part of the notes of the first directive that starts with a text.
func (r imported) wantNote(start string, verdict conversion.Verdict, note string) {
	r.t.Helper()
	i := slices.IndexFunc(r.Directives, func(d *conversion.Directive) bool { return strings.HasPrefix(d.Text, start) })
	if i < 0 {
		r.t.Fatalf("no directive starts with %q", start)
	}
	if d := r.Directives[i]; d.Verdict != verdict || !strings.Contains(strings.Join(d.Notes, " "), note) {
		r.t.Errorf("%s is %s %q, want %s %q", d.Text, d.Verdict, d.Notes, verdict, note)
	}
}

// wantRoutes checks the paths and actions of the routes, in the order in which they are tried.
func (r imported) wantRoutes(want ...string) {
	r.t.Helper()
	var got []string
	for _, route := range documents[*pb.Route](r) {
		m, action := route.GetMatch(), route.GetService()
		switch {
		case route.GetAnswer() != nil:
			action = fmt.Sprint(route.GetAnswer().GetStatus())
		case route.GetRedirect() != nil:
			action = "redirect"
		case route.GetFiles() != nil:
			action = strings.TrimSpace("files " + action)
		}
		path := route.GetPrefix() + m.GetPath() + m.GetStartsWith() + m.GetRegex()
		got = append(got, strings.TrimSpace(path+" "+action))
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the routes are %q, want %q", got, want)
	}
}
