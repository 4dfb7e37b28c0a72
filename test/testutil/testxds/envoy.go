package testxds

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/xds/resources"
)

// EnvoyBinary returns the path of Envoy, or skips the test. With SUPERCLUSTER_REQUIRE_CLIENTS=1 a missing Envoy is a
// failure.
func EnvoyBinary(t testing.TB) string {
	t.Helper()
	return need.Program(t, "make tools", procs.FindEnvoy("", moduleRoot(t)), "envoy")
}

func EnvoyOptions(t testing.TB, servers ...string) resources.EnvoyBootstrapOptions {
	t.Helper()
	return resources.EnvoyBootstrapOptions{
		ID: "edge-1", Servers: servers, Region: "dc1", Zone: "a", Listen: fmt.Sprintf("127.0.0.1:%d", procs.FreePort(t)),
	}
}

// EachEnvoyVersion runs a subtest for each supported version of Envoy, in which EnvoyBinary returns that version.
func EachEnvoyVersion(t *testing.T, test func(t *testing.T, version string)) {
	for _, version := range []string{"1.38", "1.39", "1.40"} {
		t.Run(version, func(t *testing.T) {
			if version != "1.40" {
				t.Setenv("ENVOY_BIN", OlderEnvoy(t, version))
			}
			EnvoyBinary(t)
			test(t, version)
		})
	}
}

func OlderEnvoy(t *testing.T, version string) string {
	t.Helper()
	return need.Program(t, "tools/install.sh --all", "envoy-"+version, moduleRoot(t)+"/.tools/bin/envoy-"+version)
}

// moduleRoot returns the nearest directory above the test's package that has a go.mod.
func moduleRoot(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("the test does not run inside the module")
	return ""
}
