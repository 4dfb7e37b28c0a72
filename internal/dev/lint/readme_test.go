package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// headlineResults locates each row of the README's performance table in docs/benchmarks.md. In a
// pattern, OURS and BASE stand for the two results, * for a cell, and ... for any text.
var headlineResults = []struct{ workload, section, pattern, unit string }{
	{"Writes, 3 nodes, 256 clients", "Writes", "\n| 3 | 256 | OURS | BASE |", "/s"},
	{"Linearizable reads, 3 nodes, 256 clients", "Reads", "\n| linearizable | 3 | 256 | OURS | BASE |", "/s"},
	{"Kubernetes' update transaction through the etcd API, 3 nodes", "etcd API", "\n| Transaction | 3 | OURS | BASE |", "/s"},
	{
		"`/v1/health/service` through the Consul API, 3 nodes", "Consul API and lookups",
		"\n| `/v1/health/service?passing` | * | * | * | * | OURS | BASE |", "",
	},
	{"An endpoint change reaches 1,000 xDS streams with 1,000 clusters each", "xDS updates", "\n| 1,000 | 1,000 | OURS | BASE |", " ms"},
	{"A write reaches 1,000 clients, 3 nodes", "Client libraries", "\n| 3 | 1,000 | OURS | BASE |", ""},
	{"Secret reads with the audit log on, 64 clients", "Secrets", "\n| Read | 64 | OURS | BASE |", "/s"},
	{"HTTP through two sidecars with mutual TLS", "Service mesh", "\n| HTTP | OURS | BASE |", "/s"},
	{"HTTP through Envoy as an edge proxy", "Proxy throughput", "\n| HTTP | OURS | * | * | * | BASE |", "/s"},
	{"A Go program reads a value", "Client libraries", "Redis `GET` BASE...\n| Go handle | OURS |", ""},
}

const (
	resultNumber = `\d[\d,.]*`
	resultUnit   = `(?:/s| [mµn]?s)`
)

// headlineRow captures the workload of a row in the README, and its two results with their units.
var headlineRow = regexp.MustCompile(`(?m)^\| ([^|]+) \| (` + resultNumber + resultUnit + `)[^|]*\| [^|]+: (` + resultNumber + resultUnit + `)`)

func TestDocs_ReadmeMatchesBenchmarks(t *testing.T) {
	table := readSection(t, "README.md", "Performance")
	if n := strings.Count(table, "\n|") - 2; n != len(headlineResults) {
		t.Errorf("the README has %d results, but headlineResults has %d", n, len(headlineResults))
	}
	quoted := map[string][2]string{}
	for _, m := range headlineRow.FindAllStringSubmatch(table, -1) {
		quoted[m[1]] = [2]string{m[2], m[3]}
	}
	const result = resultNumber + resultUnit + "?"
	expand := strings.NewReplacer("OURS", "(?P<ours>"+result+")", "BASE", "(?P<base>"+result+")", `\*`, `[^|]*`, `\.\.\.`, `(?s:.*?)`)
	for _, h := range headlineResults {
		pattern := regexp.MustCompile(expand.Replace(regexp.QuoteMeta(h.pattern)))
		m := pattern.FindStringSubmatch(readSection(t, "docs/benchmarks.md", h.section))
		if m == nil {
			t.Errorf("docs/benchmarks.md: nothing under %q matches %q", h.section, h.pattern)
			continue
		}
		want := [2]string{m[pattern.SubexpIndex("ours")] + h.unit, m[pattern.SubexpIndex("base")] + h.unit}
		if got := quoted[h.workload]; got != want {
			t.Errorf("%s: the README has %q, but docs/benchmarks.md has %q", h.workload, got, want)
		}
	}
}

// readSection returns the text under a second-level heading of a page.
func readSection(t *testing.T, page, title string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(text), "\n## "+title+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, title)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}
