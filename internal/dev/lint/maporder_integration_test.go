//go:build integration

package lint

import (
	"path"
	"strings"
	"testing"
)

// TestFloors_NoMapOrder keeps the random order of maps out of floor 0: two replicas, or two runs, would differ. A function that
// ranges over a map stands in maporder.txt with the reason why its order cannot be seen.
func TestFloors_NoMapOrder(t *testing.T) {
	tr, fl := loadAll(t)
	var pure []string
	for _, pkg := range tr.packages() {
		if row, ok := fl.of(pkg); ok && row.floor == "0" {
			pure = append(pure, "./"+pkg)
		}
	}
	built := listBuilt(t, pure)
	excused, found := readReasons(t, "maporder.txt"), map[string]bool{}
	for _, pkg := range pure {
		pkg = strings.TrimPrefix(pkg, "./")
		files := tr.compiled(pkg, built[module+pkg].files)
		ranges, err := mapRanges(tr.fset, module+pkg, files, built.open)
		if err != nil {
			t.Fatalf("%s: %v", pkg, err)
		}
		for _, r := range ranges {
			at := tr.fset.Position(r.pos)
			name := pkg + "/" + path.Base(at.Filename) + ":" + r.function
			found[name] = true
			if !excused[name] {
				t.Errorf("%s (line %d) ranges over a map: sort its keys, or say in maporder.txt why its order cannot be seen", name, at.Line)
			}
		}
	}
	for name := range excused {
		if !found[name] {
			t.Errorf("maporder.txt: %s ranges over no map any more", name)
		}
	}
}
