package lint

import (
	"flag"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the lists of modules and the summaries of the benchmarks")

const updateModules = "go test -tags integration ./internal/dev/lint -run TestModules -update"

// releasePlatforms are the default platforms of deploy/build.sh.
var releasePlatforms = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"}

// Many test binaries include these packages, and would take longer to link with Raft and the storage engine.
func TestModules_SharedPackagesOmitRaft(t *testing.T) {
	loadAll(t) // so that the test cache sees the sources
	for _, pkg := range []string{"api/core", "test/testutil/memregion"} {
		for _, path := range linkedModules(t, pkg) {
			if strings.Contains(path, "lni/dragonboat") || strings.Contains(path, "cockroachdb/pebble") {
				t.Errorf("%s links %s: import region/regioninfo instead of region", pkg, path)
			}
		}
	}
}

// linkedModules returns the other modules that a package links on any release platform, sorted.
// It compiles nothing, and ignores the host's platform, build tags and workspace.
func linkedModules(t *testing.T, pkg string) []string {
	t.Helper()
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"
	var modules []string
	for _, platform := range releasePlatforms {
		goos, goarch, _ := strings.Cut(platform, "/")
		cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", format, "./"+pkg)
		cmd.Dir, cmd.Stderr = root, t.Output()
		cmd.Env = append(cmd.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0", "GOFLAGS=-buildvcs=false", "GOWORK=off")
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("go list of %s for %s: %v", pkg, platform, err)
		}
		modules = append(modules, strings.Fields(string(out))...)
	}
	slices.Sort(modules)
	return slices.Compact(modules)
}
