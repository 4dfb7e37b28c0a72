//go:build full

package engine_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// Rules that take long cost no more once the proxy has given up.
func TestJudge_EndsWithItsContext(t *testing.T) {
	p := &pb.Waf{}
	for n := range uint32(64) {
		p.Rules = append(p.Rules, &pb.WafRule{Id: n + 1, Pattern: fmt.Sprintf(`1[01]{%d}x`, 200+n)})
	}
	var body strings.Builder
	for n := range 150 {
		fmt.Fprintf(&body, "%b", n*n*n)
	}
	e, r := engineOf(t, p), post("application/x-www-form-urlencoded", "q=x"+body.String())
	began := time.Now()
	if _, err := e.Judge(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	whole := time.Since(began)
	shortest := whole // other processes can delay any single run
	for range 10 {
		began = time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		if _, err := e.Judge(ctx, r); err != nil {
			shortest = min(shortest, time.Since(began))
		}
		cancel()
	}
	if shortest > whole/2 {
		t.Errorf("no run gave up in less than %v; all of it takes %v", shortest, whole)
	}
}
