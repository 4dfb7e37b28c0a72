package flags

import (
	"testing"
)

// The order of versions is antisymmetric and transitive.
func FuzzVersion(f *testing.F) {
	f.Add("1.0.0-alpha.1", "v1.0.0-alpha.beta+7", "1")
	f.Add("2.1-9", "2.1-010", "2.1-1a")
	f.Fuzz(func(t *testing.T, x, y, z string) {
		a, _ := parseVersion(x)
		b, _ := parseVersion(y)
		c, _ := parseVersion(z)
		if order := a.compare(b); order != -b.compare(a) || order == b.compare(c) && order != a.compare(c) {
			t.Fatalf("%v, %v and %v have no consistent order", a, b, c)
		}
	})
}
