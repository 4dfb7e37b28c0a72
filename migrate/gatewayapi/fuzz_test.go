package gatewayapi

import (
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/fuzzing"
)

// Manifests are either rejected as invalid, or yield the verdicts and documents that importText checks.
func FuzzImport(f *testing.F) {
	for _, rule := range fuzzing.Seeds(f, `^\{?(matches|filters|backendRefs|timeouts): `) {
		f.Add(plain + route("r", rule))
	}
	for _, listener := range fuzzing.Seeds(f, `^\{name: .*protocol: `) {
		f.Add(edge(listener) + route("r", toWeb))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := importText(t, text); err != nil && !fault.Is(err, fault.Invalid) {
			t.Fatal(err)
		}
	})
}
