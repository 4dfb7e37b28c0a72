package rule

import (
	"reflect"
	"testing"
)

// An accepted rule has a usable bucket, and can be written back.
func FuzzParse(f *testing.F) {
	f.Add("default;shop;api;100;1000;20;free,pro;client_ip;x")
	f.Add("default;;;0;0;1;;")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(r.String()); err != nil || !reflect.DeepEqual(again, r) || r.Burst == 0 || r.IsRate() != (r.Requests > 0) {
			t.Fatalf("%v became %v: %v", r, again, err)
		}
	})
}
