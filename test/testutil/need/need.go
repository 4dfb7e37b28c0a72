// Package need finds the programs that a test requires. If one is missing, the test is skipped, or fails if
// SUPERCLUSTER_REQUIRE_CLIENTS is set. All functions are safe for concurrent use.
package need

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Missing ends a test that lacks a prerequisite. The message should say how to provide it.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	if os.Getenv("SUPERCLUSTER_REQUIRE_CLIENTS") != "" {
		t.Fatal(reason)
	}
	t.Skip("SKIP: " + reason)
}

// Program returns the absolute path of the first candidate that exists. A candidate is a path or a name on PATH.
// install is the command that provides the program.
func Program(t testing.TB, install string, candidates ...string) string {
	t.Helper()
	for _, name := range candidates {
		if path, err := exec.LookPath(name); err == nil {
			if path, err = filepath.Abs(path); err != nil {
				t.Fatal(err)
			}
			return path
		}
	}
	Missing(t, "%s is missing: run `%s`", cmp.Or(candidates...), install)
	return ""
}

// Server returns the value of SUPERCLUSTER_BINARY.
func Server(t testing.TB) string {
	t.Helper()
	path := os.Getenv("SUPERCLUSTER_BINARY")
	if path == "" {
		Missing(t, "SUPERCLUSTER_BINARY names no server: run `make test`")
	}
	return path
}
