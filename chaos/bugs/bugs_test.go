package bugs

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each patch applies to the product as it is, and is that of a listed bug or of another build for tests.
func TestPatches(t *testing.T) {
	listed := map[string]bool{"next_release": true, "hasty_group": true}
	for _, b := range bugs {
		listed[b.name] = true
	}
	patches, err := filepath.Glob("patches/*.patch")
	if err != nil || len(patches) != len(listed) {
		t.Errorf("%d patches, %d are listed, %v", len(patches), len(listed), err)
	}
	for _, patch := range patches {
		if name := strings.TrimSuffix(filepath.Base(patch), ".patch"); !listed[name] {
			t.Errorf("%s is not listed", name)
		}
		if out, err := exec.Command("../../tools/overlay.sh", strings.TrimSuffix(filepath.Base(patch), ".patch"), t.TempDir()).CombinedOutput(); err != nil {
			t.Errorf("%s does not apply: make the change in the product by hand, `git diff -U1 >chaos/bugs/%s`, and take it back\n%s", patch, patch, out)
		}
	}
}
