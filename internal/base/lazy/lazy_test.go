package lazy

import "testing"

func TestRegexp(t *testing.T) {
	digits := Regexp(`^\d+$`)
	if first := digits(); !first.MatchString("12") || first.MatchString("a") || digits() != first {
		t.Error("the pattern is not compiled exactly once")
	}
	invalid := Regexp(`(`)
	defer func() {
		if recover() == nil {
			t.Error("the use of an invalid pattern does not panic")
		}
	}()
	invalid()
}
