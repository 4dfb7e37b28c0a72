package standalone

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"supercluster/api/document/docfile"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testio"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func routes(count int) (text string) {
	all := []string{"{kind: instance, service: web, address: 127.0.0.1, port: 1}\n"}
	for n := range count {
		all = append(all, fmt.Sprintf("kind: route\nname: r%d\nhosts: [h%[1]d.example]\nservice: web\n", n))
	}
	return strings.Join(all, "---\n")
}

func open(path string) (*Region, error) {
	r, _, err := New(Config{
		ReadFile: os.ReadFile, Remark: docfile.Discard,
		Paths: []string{path}, Proxy: Proxy{Namespace: registry.NamespaceOf("", "")}, Log: slog.New(slog.DiscardHandler),
	})
	if err == nil {
		r.store.replace(r.current, nil)
	}
	return r, err
}

func (r *Region) reload() error {
	next, err := r.load(examine(r.cfg.Paths))
	if err == nil {
		r.current = next
		r.store.replace(next, func(record.Key) bool { return false })
	}
	return err
}

// editor returns a function that changes one route of a table, and one that reloads it.
func editor(t testing.TB, size int) (edit, reload func()) {
	path, text := filepath.Join(t.TempDir(), "lb.yaml"), routes(size)
	testio.WriteFile(t, path, text)
	r, err := open(path)
	if err != nil {
		t.Fatal(err)
	}
	version := 0
	edit = func() {
		version++
		testio.WriteFile(t, path, strings.Replace(text, "[h5.", fmt.Sprintf("[v%d.", version), 1))
	}
	return edit, func() {
		if err := r.reload(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEdits_AllocationsDoNotGrowWithTheTable(t *testing.T) {
	cost := func(size int) float64 {
		edit, reload := editor(t, size)
		return testing.AllocsPerRun(5, func() { edit(); reload() })
	}
	if small, large := cost(10), cost(1000); large > 1.5*small {
		t.Errorf("%.0f allocations among 10 routes, and %.0f among 1,000", small, large)
	}
}

func BenchmarkEdit(b *testing.B) {
	for _, size := range []int{100, 9999} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			edit, reload := editor(b, size)
			for b.Loop() {
				b.StopTimer()
				edit()
				b.StartTimer()
				reload()
			}
		})
	}
}

func TestEdits_RejectALostPolicy(t *testing.T) {
	const text = `{kind: access, name: a, target: {kind: route, name: a}, api_key: {}}
---
{kind: route, name: a, hosts: [a.example], service: web, priority: 10}
---
{kind: route, name: b, hosts: [a.example], service: web, priority: 5}`
	path := filepath.Join(t.TempDir(), "lb.yaml")
	testio.WriteFile(t, path, text)
	r, err := open(path)
	if err != nil {
		t.Fatal(err)
	}
	testio.WriteFile(t, path, strings.Replace(text, "10", "1", 1))
	if err := r.reload(); !strings.Contains(fmt.Sprint(err), `no longer applies to route "b"`) {
		t.Errorf("error %v, warnings %q", err, r.current.Warnings)
	}
}
