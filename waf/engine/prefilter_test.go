//go:build full

package engine_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/engine"
	"supercluster/waf/internal/prefilter"
	"supercluster/waf/samples"
)

// outcome omits where a rule matched first, which depends on the order of a map. blocked is true if rules rejected the request.
func outcome(t *testing.T, e *engine.Engine, r *engine.Request) (text string, blocked bool) {
	v, err := e.Judge(t.Context(), r)
	var matched []int
	for _, m := range v.Matches {
		matched = append(matched, m.Rule)
	}
	return fmt.Sprint(v.Refused, v.Status, v.Suspect, matched, err), v.Refused && len(matched) > 0
}

// varied returns a request with another letter case, or with a value that is long enough for sequences.
func varied(random *rand.Rand, r engine.Request) *engine.Request {
	padding := strings.Repeat("+", prefilter.LongText)
	switch random.IntN(4) {
	case 0:
		r.URI, r.Body = strings.ToUpper(r.URI), bytes.ToUpper(r.Body)
	case 1:
		r.Body = bytes.Replace(r.Body, []byte("s"), []byte(url.QueryEscape("\u017f")), 1)
	}
	switch {
	case random.IntN(3) == 0:
	case len(r.Body) > 0:
		r.Body = slices.Concat(r.Body, []byte(padding))
	default:
		r.URI += padding
	}
	return &r
}

func TestPrefilter_ChangesNoVerdict(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: -short: it compiles eight engines")
	}
	attacks, err := samples.Attacks()
	if err != nil {
		t.Fatal(err)
	}
	for level := range uint32(4) {
		p := &pb.Waf{Paranoia: level + 1}
		e, reference := engineOf(t, p), engine.Unfiltered(t, p)
		engine.ForSeeds(t, func(t *testing.T, random *rand.Rand) {
			const sample = 100
			blocked := 0
			for _, n := range random.Perm(len(attacks))[:sample] {
				r := varied(random, *attacks[n].Request)
				got, rejected := outcome(t, e, r)
				if rejected {
					blocked++
				}
				if want, _ := outcome(t, reference, r); got != want {
					t.Errorf("paranoia %d, %q with the body %q:\n got %s\nwant %s", p.GetParanoia(), r.URI, r.Body, got, want)
				}
			}
			// Two engines that block nothing would also agree. Many samples need a higher paranoia level to be blocked.
			if blocked < sample/3 {
				t.Errorf("paranoia %d blocks only %d of %d attacks", p.GetParanoia(), blocked, sample)
			}
		})
	}
}
