package lint

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

const updateBenchmarks = "go test ./internal/dev/lint -run TestDocs_Benchmarks -update"

// A figure locates one result in a page of docs/benchmarks. In row, FIGURE stands for the number and * for any cell.
type figure struct{ page, section, row string }

var (
	etcdWrites     = figure{"apis", "Writes", "| 3 | 256 | * | * | FIGURE |"}
	etcdOneClient  = figure{"apis", "Writes", "| 1 | 1 | * | * | FIGURE |"}
	consulHealth   = figure{"apis", "Consul API and lookups", "| `/v1/health/service?passing` | * | * | * | FIGURE |"}
	consulMemory   = figure{"apis", "Consul API and lookups", "| The highest resident * | | * | FIGURE |"}
	oneEnvoy       = figure{"control-plane", "xDS updates", "| From sending the change * | * | * | FIGURE |"}
	vaultReads     = figure{"apis", "Secrets", "| Read | 64 | * | * | FIGURE |"}
	builtinEnvoy   = figure{"proxies", "Built-in proxy", "| HTTP/1.1 | * | * | * | FIGURE |"}
	builtinHAProxy = figure{"proxies", "Built-in proxy", "| HTTP/1.1 | * | FIGURE"}
	sidecarRate    = figure{"proxies", "Built-in sidecars", "| HTTP/1.1 requests per CPU second | * | * | FIGURE |"}
)

// summary lists the ratios in the table and the chart of docs/benchmarks.md. Each subject has its good and its bad results.
var summary = []struct {
	workload, baseline string
	figure
}{
	{"Writes, 3 nodes, 256 clients", "etcd", etcdWrites},
	{"Writes, 1 node, 1 client", "etcd", etcdOneClient},
	{"Writes, 1 node, 16 clients", "ZooKeeper", figure{"apis", "Writes", "| 1 | 16 | * | * | * | FIGURE"}},
	{"Writes, 1 node, 16 clients", "Redis", figure{"apis", "Writes", "| 1 | 16 | * | * | * | * | FIGURE"}},
	{"Linearizable reads, 3 nodes, 256 clients", "etcd", figure{"apis", "Reads", "| linearizable | 3 | 256 | * | * | FIGURE |"}},
	{"Kubernetes' update transaction, 3 nodes", "etcd", figure{"apis", "etcd API", "| Transaction | 3 | * | * | FIGURE |"}},
	{"A write reaches 1,000 clients, 3 nodes", "etcd", figure{"apis", "Client libraries", "| 3 | 1,000 | * | * | FIGURE |"}},
	{"Memory of an idle node", "etcd", figure{"apis", "etcd API", "| Idle | * | * | FIGURE |"}},
	{"DNS queries, 3 nodes", "Consul 1.7.3", figure{"apis", "Consul API and lookups", "| DNS, `consul` | * | * | * | FIGURE |"}},
	{"Health queries, 3 nodes", "Consul 1.7.3", consulHealth},
	{"Peak memory with 10,000 instances, 1 node", "Consul 1.7.3", consulMemory},
	{"AppRole logins, 64 clients", "Vault 1.21", figure{"apis", "Secrets", "| Login | 64 | * | * | FIGURE |"}},
	{"Audited secret reads, 64 clients", "Vault 1.21", vaultReads},
	{"Decryptions, 1 client", "Vault 1.21", figure{"apis", "Secrets", "| Decrypt | 1 | * | * | FIGURE |"}},
	{"An endpoint change, 1,000 streams of 1,000 clusters", "go-control-plane", figure{"control-plane", "xDS updates", "| 1,000 | 1,000 | * | * | FIGURE |"}},
	{"An endpoint change, 1 Envoy", "go-control-plane", oneEnvoy},
	{"Built-in sidecars, HTTP/1.1 GETs per core", "Envoy", sidecarRate},
	{"HTTP through two Envoy sidecars", "Envoy by hand", figure{"proxies", "Service mesh", "| HTTP | * | * | * | FIGURE |"}},
	{"Built-in proxy, HTTP/1.1 requests per core", "Envoy", builtinEnvoy},
	{"Built-in proxy, HTTP/1.1 requests per core", "HAProxy", builtinHAProxy},
	{"Built-in proxy, HTTP/1.1 requests per core", "NGINX", figure{"proxies", "Built-in proxy", "| HTTP/1.1 | * | * | FIGURE |"}},
	{"Built-in proxy, HTTP/2 requests per core", "HAProxy", figure{"proxies", "Built-in proxy", "| HTTP/2 | * | FIGURE |"}},
	{"Built-in proxy, gRPC calls per core", "HAProxy", figure{"proxies", "Built-in proxy", "| gRPC | * | FIGURE |"}},
	{"Built-in proxy, memory with idle connections", "NGINX", figure{"proxies", "Built-in proxy", "| Memory with * | * | FIGURE |"}},
	{"Built-in proxy, start with 10,000 routes", "HAProxy", figure{"proxies", "Built-in proxy", "| Start with * | * | FIGURE |"}},
}

// readmeResults lists the rows of the README's performance table.
var readmeResults = []struct {
	measurement, result string
	figure
}{
	{
		"Proxies and DNS fail over from a lost region", "In %s s",
		figure{"regions", "Microbenchmarks and fault tests", "| * | A region is lost: time until proxies and DNS fail over | FIGURE s |"},
	},
	{"Writes, 3 nodes, 256 clients", "%s times the rate of etcd", etcdWrites},
	{"Writes, 1 node, 1 client", "%s times the rate of etcd", etcdOneClient},
	{"Health queries through the Consul API, 3 nodes", "%s times the rate of Consul 1.7.3", consulHealth},
	{"Audited secret reads, 64 clients", "%s times the rate of Vault 1.21", vaultReads},
	{"Built-in proxy, HTTP/1.1 requests per core", "%s times the rate of Envoy", builtinEnvoy},
	{"The same", "%s times the rate of HAProxy", builtinHAProxy},
	{"Built-in sidecars with mutual TLS, HTTP/1.1 GETs per core", "%s times the rate of Envoy", sidecarRate},
}

func TestDocs_Benchmarks(t *testing.T) {
	table := "| Workload | Baseline | Ratio |\n|---|---|---|\n"
	for _, s := range summary {
		table += fmt.Sprintf("| [%s](benchmarks/%s.md#%s) | %s | %s |\n", s.workload, s.page, anchorOf(s.section), s.baseline, s.read(t))
	}
	checkTable(t, "docs/benchmarks.md", table)
	checkGenerated(t, "docs/images/benchmarks.svg", ratioChart(t))
}

func TestDocs_BenchmarksInReadme(t *testing.T) {
	table := "| Measurement | Result |\n|---|---|\n"
	for _, r := range readmeResults {
		table += fmt.Sprintf("| %s | "+r.result+" |\n", r.measurement, r.read(t))
	}
	checkTable(t, "README.md", table)
}

// read returns the number as its page spells it.
func (f figure) read(t *testing.T) string {
	t.Helper()
	page := "docs/benchmarks/" + f.page + ".md"
	row := strings.NewReplacer("FIGURE", `(\d+(?:\.\d+)?)`, `\*`, `[^|\n]*`).Replace(regexp.QuoteMeta(f.row))
	matches := regexp.MustCompile("(?m)^"+row).FindAllStringSubmatch(readSection(t, page, f.section), -1)
	if len(matches) != 1 {
		t.Fatalf("%s: %d rows under %q match %q, want 1", page, len(matches), f.section, f.row)
	}
	return matches[0][1]
}

// checkTable compares a table with the one that has the same header in a page.
func checkTable(t *testing.T, page, table string) {
	t.Helper()
	header, _, _ := strings.Cut(table, "\n")
	text := readPage(t, page)
	at := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(header) + `\n(?:\|.*\n)*`).FindStringIndex(text)
	if at == nil {
		t.Fatalf("%s has no table with the header %q", page, header)
	}
	checkGenerated(t, page, text[:at[0]]+table+text[at[1]:])
}

func checkGenerated(t *testing.T, file, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(filepath.Join(root, file), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readPage(t, file) != want {
		t.Errorf("%s does not match the results in docs/benchmarks: run `%s`", file, updateBenchmarks)
	}
}

// readSection returns the text under a second-level heading of a page.
func readSection(t *testing.T, page, title string) string {
	t.Helper()
	_, section, found := strings.Cut(readPage(t, page), "\n## "+title+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, title)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

func readPage(t *testing.T, page string) string {
	t.Helper()
	return string(testio.ReadFile(t, filepath.Join(root, page)))
}

// ratioChart draws the summary as bars from 1, on a logarithmic scale. The chart has its own background, because
// an image cannot know the theme of the page that shows it.
func ratioChart(t *testing.T) string {
	t.Helper()
	const (
		width, top, rowHeight = 900, 64, 26
		baselineX, oneX       = 372, 700 // the second column, and the ratio 1
		perDoubling           = 38
		lowest, highest       = 1.0 / 32, 16
	)
	x := func(ratio float64) int { return oneX + int(math.Round(perDoubling*math.Log2(ratio))) }
	bottom := top + rowHeight*len(summary)
	var svg strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	line(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img"`+
		` font-family="Helvetica, Arial, sans-serif" font-size="14" fill="#1f2328">`, width, bottom+14)
	line(`<title>The speed and memory of SuperCluster relative to each baseline</title>`)
	line(`<rect x="0.5" y="0.5" width="%d" height="%d" rx="6" fill="#ffffff" stroke="#d0d7de"/>`, width-1, bottom+13)
	line(`<text x="16" y="%d" font-weight="bold">Workload</text>`, top-10)
	line(`<text x="%d" y="%d" font-weight="bold">Baseline</text>`, baselineX, top-10)
	line(`<text x="%d" y="28" text-anchor="end" fill="#bc4c00">Worse</text>`, oneX-10)
	line(`<text x="%d" y="28" fill="#0969da">Better (logarithmic scale)</text>`, oneX+10)
	for tick := lowest; tick <= highest; tick *= 2 {
		line(`<path d="M%d %dV%d" stroke="#e6eaef"/>`, x(tick), top, bottom)
		label := fmt.Sprint(tick)
		if tick < 1 {
			label = fmt.Sprint("1/", 1/tick)
		}
		line(`<text x="%d" y="%d" text-anchor="middle" fill="#59636e">%s</text>`, x(tick), top-10, label)
	}
	for i, s := range summary {
		text := s.read(t)
		ratio, err := strconv.ParseFloat(text, 64)
		if err != nil || ratio < lowest || ratio > highest {
			t.Fatalf("%s: the ratio %s is outside the chart's scale", s.workload, text)
		}
		y, color := top+rowHeight*i, "#0969da"
		if ratio < 1 {
			color = "#bc4c00"
		}
		left, right := min(oneX, x(ratio)), max(oneX, x(ratio))
		line(`<text x="16" y="%d">%s</text><text x="%d" y="%[1]d">%[4]s</text>`, y+18, s.workload, baselineX, s.baseline)
		line(`<rect x="%d" y="%d" width="%d" height="16" fill="%s"/><text x="%d" y="%d">%s</text>`, left, y+5, right-left, color, right+6, y+18, text)
	}
	line(`<path d="M%d %dV%d" stroke="#1f2328"/>`, oneX, top, bottom)
	line(`</svg>`)
	return svg.String()
}
