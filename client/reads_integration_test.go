//go:build integration

package client_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestImports_NoServerPackage(t *testing.T) {
	allowed := []string{
		"api/gen/supercluster/v1", "api/status", "client", "client/flags", "internal/base/atomicfile", "internal/protocol/batch",
		"federation/failover", "internal/base/fault", "internal/security/redact", "internal/base/retry", "internal/base/textfile",
	}
	packages := strings.Fields(string(must(exec.Command("go", "list", "-deps", ".").Output())(t)))
	if !slices.Contains(packages, "supercluster/client/flags") {
		t.Fatalf("go list printed %q", packages)
	}
	for _, path := range packages {
		own, ok := strings.CutPrefix(path, "supercluster/")
		if ok && !slices.Contains(allowed, own) || strings.HasPrefix(path, "github.com/") && !strings.Contains(path, "/grpc-gateway/") {
			t.Errorf("the client depends on %s", path)
		}
	}
}
