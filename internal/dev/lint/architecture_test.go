package lint

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// packageRow matches a row of the package table and captures its package and its layer.
var packageRow = regexp.MustCompile("(?m)^\\| `([^`]+)`[^|]*\\|[^|]+\\| (\\w+) \\|$")

// The package table has the rows of floors.txt, in the same order and with the same layers. It also
// has each group of commands, which floors.txt covers with one row.
func TestDocs_PackageTableMatchesLayers(t *testing.T) {
	const page = "docs/internals/packages.md"
	tr, fl := loadAll(t)
	table := readSection(t, page, "Import order")
	for _, problem := range packageTableProblems(table, fl, tr.packages()) {
		t.Errorf("%s: %s", page, problem)
	}
	for _, pkg := range tr.packages() {
		if filepath.Dir(pkg) == "cmd/supercluster/cli" && !strings.Contains(table, "| `"+pkg+"` |") {
			t.Errorf("%s: %s has no row", page, pkg)
		}
	}
}

func TestDocs_ArchitectureIsShort(t *testing.T) {
	info, err := os.Stat(filepath.Join(root, "docs", "architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() > 15000 {
		t.Errorf("docs/architecture.md has %d bytes, and may have 15,000: move details to docs/internals", info.Size())
	}
}

func TestDocs_PackageTableMistakesAreReported(t *testing.T) {
	fl := &floors{rows: []floorRow{{"a", "0", 0}, {"b", "1", 1}}}
	const a, b = "| `a` | A | 0 |\n", "| `b` | B | 1 |\n"
	for _, c := range []struct{ table, want string }{
		{a + "| `b/sub` | Covered by b | 1 |\n" + b, ""},
		{a, "b has no row"},
		{b + a, "a must be listed before b"},
		{a + a + b, "a has more than one row"},
		{a + "| `b` | B | 2 |\n", "b is in layer 1, not 2"},
		{a + b + "| `b/gone` | Removed | 1 |\n", "b/gone is not a package"},
	} {
		got := strings.Join(packageTableProblems(c.table, fl, []string{"a", "b", "b/sub"}), "; ")
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("table\n%sgot %q, want %q", c.table, got, c.want)
		}
	}
}

// packageTableProblems compares a package table with floors.txt. The table may have additional rows
// for subpackages, next to the row that covers them.
func packageTableProblems(table string, fl *floors, packages []string) []string {
	var problems []string
	report := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	exists := map[string]bool{}
	for _, pkg := range packages {
		exists[pkg] = true
	}
	listed := map[string]bool{}
	var previous floorRow
	for _, m := range packageRow.FindAllStringSubmatch(table, -1) {
		pkg, layer := m[1], m[2]
		row, ok := fl.of(pkg)
		switch {
		case !ok || row.prefix != pkg && !exists[pkg]:
			report("%s is not a package; remove its row", pkg)
			continue
		case listed[pkg]:
			report("%s has more than one row", pkg)
		case row.order < previous.order:
			report("%s must be listed before %s, as in floors.txt", pkg, previous.prefix)
		case layer != layerName(row):
			report("%s is in layer %s, not %s", pkg, layerName(row), layer)
		}
		listed[pkg], previous = true, row
	}
	for _, row := range fl.rows {
		if !listed[row.prefix] {
			report("%s has no row in the package table; add it in the order of floors.txt", row.prefix)
		}
	}
	return problems
}

// layerName returns the layer of a row as the package table spells it.
func layerName(row floorRow) string {
	if row.floor == "gen" {
		return "data"
	}
	return row.floor
}
