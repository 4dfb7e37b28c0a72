package redirect

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
)

func checkParser[T any](t *testing.T, parse func(string, ...string) ([]T, error), valid, want string, invalid ...string) {
	t.Helper()
	if got, err := parse("field", valid, valid); err != nil || fmt.Sprint(got) != want {
		t.Errorf("%q: got %v and %v, want %s", valid, got, err, want)
	}
	for _, text := range append(invalid, "", valid+",", "*") {
		if got, err := parse("field", text); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "field") {
			t.Errorf("%q: got %v and %v, want an error that names the field", text, got, err)
		}
	}
}

func TestParse(t *testing.T) {
	tooMany := "9999"
	for i := range MaxExclusions {
		tooMany += fmt.Sprint(",", i+1)
	}
	checkParser(t, ParsePorts, "22, 1-65535,080-80", "[22 1-65535 80]", "0", "65536", "1-65536", "9-8", "-1", "1-", "1-2-3", "ssh", "1 2", tooMany)
	checkParser(t, ParseNetworks, "10.0.0.0/8, 10.0.0.1,::/0,2001:DB8::1", "[10.0.0.0/8 10.0.0.1/32 ::/0 2001:db8::1/128]",
		"10.0.0.1/8", "10.0.0.0/33", "::ffff:10.0.0.1", "fe80::1%eth0", "example.org")
	checkParser(t, ParseUIDs, "0, 4294967294", "[0 4294967294]", "4294967295", "-1", "root", "1-2", tooMany)
}

func roundTrip[T comparable](t *testing.T, parse func(string, ...string) ([]T, error), text string) {
	t.Helper()
	list, _ := parse("field", text) // invalid input has no entries
	for _, entry := range list {
		if again, err := parse("field", fmt.Sprint(entry)); err != nil || !slices.Equal(again, []T{entry}) {
			t.Errorf("%v is parsed as %v, %v", entry, again, err)
		}
	}
}

func FuzzExclusions(f *testing.F) {
	for _, seed := range []string{"22, 80-90", "10.0.0.0/8,::1", "0,1337"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		roundTrip(t, ParsePorts, text)
		roundTrip(t, ParseNetworks, text)
		roundTrip(t, ParseUIDs, text)
	})
}
