//go:build integration

package scenario

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// sdksVariable selects the libraries to test in addition to Go: `all`, or a comma-separated list.
const sdksVariable = "SUPERCLUSTER_SDKS"

var sdkNames = []string{"go", "python", "asyncio", "node", "rust"}

// sdk describes how to start the driver of a library.
type sdk struct {
	name string
	args []string
	env  []string
	grpc bool // the library takes gRPC addresses instead of URLs
}

// buildSDKs builds the selected drivers. It fails the test if one cannot be built.
func buildSDKs(t *testing.T) []sdk {
	t.Helper()
	selected := strings.FieldsFunc(os.Getenv(sdksVariable), func(r rune) bool { return r == ',' || r == ' ' })
	for _, name := range selected {
		if name != "all" && !slices.Contains(sdkNames, name) {
			t.Fatalf("%s contains %q: use all, or any of %s", sdksVariable, name, strings.Join(sdkNames, ", "))
		}
	}
	var sdks []sdk
	for _, name := range sdkNames {
		if name == "go" || slices.Contains(selected, name) || slices.Contains(selected, "all") {
			sdks = append(sdks, buildSDK(t, name))
			t.Logf("testing %s", name)
		}
	}
	return sdks
}

func buildSDK(t *testing.T, name string) sdk {
	t.Helper()
	root, err := filepath.Abs("..")
	must(t, err)
	switch name {
	case "python", "asyncio":
		dir := filepath.Join(root, "python")
		args := []string{"python3", filepath.Join(dir, "tests", "driver.py")}
		if name == "asyncio" {
			args = append(args, "--asyncio")
		}
		return sdk{name: name, args: args, env: []string{"PYTHONPATH=" + filepath.Join(dir, "src")}}
	case "node":
		dir := filepath.Join(root, "node")
		if !nodeModulesCurrent(dir) {
			build(t, dir, "npm", "ci", "--no-audit", "--no-fund")
		}
		build(t, dir, "npm", "run", "build")
		return sdk{name: name, args: []string{"node", filepath.Join(dir, "test", "driver.mjs")}}
	case "rust":
		dir := filepath.Join(root, "rust")
		target := cmp.Or(os.Getenv("CARGO_TARGET_DIR"), "target")
		if !filepath.IsAbs(target) {
			target = filepath.Join(dir, target)
		}
		build(t, dir, "cargo", "build", "--locked", "--example", "driver", "--target-dir", target)
		return sdk{name: name, args: []string{filepath.Join(target, "debug", "examples", "driver")}}
	default:
		self, err := os.Executable()
		must(t, err)
		return sdk{name: name, args: []string{self}, env: []string{goDriverVariable + "=1"}, grpc: true}
	}
}

// nodeModulesCurrent reports whether the dependencies were installed after the last change to the lock file.
func nodeModulesCurrent(dir string) bool {
	installed, err := os.Stat(filepath.Join(dir, "node_modules", ".package-lock.json"))
	if err != nil {
		return false
	}
	lock, err := os.Stat(filepath.Join(dir, "package-lock.json"))
	return err == nil && installed.ModTime().After(lock.ModTime())
}

func build(t *testing.T, dir string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("`%s` failed in %s: %v\n%s", strings.Join(args, " "), dir, err, out)
	}
}
