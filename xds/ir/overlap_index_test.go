package ir

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestOverlaps_ManyRedirectsTakeLinearWork(t *testing.T) {
	const count = 2000
	var all []*pb.Route
	for n := range count {
		all = append(all, &pb.Route{
			Name: fmt.Sprint("r", n), Hosts: []string{"a"}, Priority: int32(count - n),
			Match: &pb.RouteMatch{Regex: fmt.Sprintf("(?i)/old/page-%d/?", n)}, Redirect: &pb.Redirect{Path: fmt.Sprint("/new/", n)},
		})
	}
	all[count-1].Redirect.Path = fmt.Sprint("/Old/page-", count-1)
	v := OverlapsOf(all, slices.Values(all))
	before := v.indexOf("a").tries
	for n, r := range all {
		if got := strings.Join(v.Warnings(r, serving), "; "); strings.Contains(got, "redirect loop") != (n == count-1) {
			t.Fatalf("route %d: %q", n, got)
		}
	}
	if tried := before - v.indexOf("a").tries; tried > 30*count {
		t.Errorf("%d routes were tried for %d redirects", tried, count)
	}
}
