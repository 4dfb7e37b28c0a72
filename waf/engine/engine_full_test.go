//go:build full

package engine_test

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/samples"
)

// What people write every day is no attack, and those that the first level of the core rules is tested with are found.
func TestJudge_Samples(t *testing.T) {
	e := engineOf(t, &pb.Waf{})
	for name, r := range samples.Ordinary() {
		if v, err := e.Judge(t.Context(), r); err != nil || v.Refused {
			t.Errorf("%s: %+v %v", name, v, err)
		}
	}
	attacks, err := samples.Attacks()
	if err != nil {
		t.Fatal(err)
	}
	found, all := 0, 0
	for _, a := range attacks {
		if a.Level > 1 {
			continue
		}
		v, err := e.Judge(t.Context(), a.Request)
		if all++; err == nil && v.Refused {
			found++
		}
	}
	if all < 1000 || found*100 < all*95 {
		t.Errorf("%d of %d attacks are refused", found, all)
	}
}
