//go:build integration

package gatewayapi

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// Whatever the objects contain, every document is valid, so that no object holds up the others.
func TestTranslate_DamagedObjects(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	values := []string{"null", "[]", "{}", "-1", "''", "'*'", "[a]", "{a: b}", "99999999999", "A_b"}
	for _, c := range clusterCases {
		for range 20 {
			parts := strings.Split(c.input, ": ")
			at := 1 + random.IntN(len(parts)-1)
			if strings.HasSuffix(parts[at-1], "metadata") || strings.HasSuffix(parts[at-1], "{name") && strings.HasSuffix(parts[at-2], "metadata") || strings.HasSuffix(parts[at-1], "namespace") {
				continue // Kubernetes validates these
			}
			parts[at] = values[random.IntN(len(values))] + ", other: " + parts[at]
			in := clusterOf(t, strings.Join(parts, ": "))
			in.Policies = c.policies
			describe(t, Translate(in))
		}
	}
}

// Whatever the memory has from an earlier state of the cluster, the result is that of a translation without it.
func TestTranslate_MemoryChangesNothing(t *testing.T) {
	random, memory, known := rand.New(rand.NewPCG(3, 4)), &Memory{}, map[string]map[string]any{}
	// As in the controller, an object that has not changed is the same map.
	intern := func(o map[string]any) map[string]any {
		key := fmt.Sprint(o)
		if known[key] == nil {
			known[key] = o
		}
		return known[key]
	}
	for _, c := range clusterCases {
		whole := clusterOf(t, c.input)
		for range 12 {
			in, absent, prefix := *whole, random.IntN(40), []string{"", "", "", "other-"}[random.IntN(4)]
			in.Objects = nil
			for i, o := range whole.Objects {
				if i != absent {
					in.Objects = append(in.Objects, intern(o))
				}
			}
			hidden := []string{"Service", "Secret", "ConfigMap", "Namespace", "", "", "", "", "", ""}[random.IntN(10)]
			in.Get = func(r Reference) map[string]any {
				if r.Kind == hidden || whole.Get(r) == nil {
					return nil
				}
				return intern(whole.Get(r))
			}
			in.Backend = func(b Backend) (string, string) { return prefix + b.Name, "" }
			if random.IntN(4) > 0 {
				in.Policies, in.Rejected = c.policies, c.rejected
			} else if random.IntN(2) == 0 {
				in.Rejected = map[Reference]string{{apiGroup, "HTTPRoute", "default", "a"}: "no"}
			}
			want := describe(t, Translate(&in))
			in.Memory = memory
			if got := describe(t, Translate(&in)); got != want {
				t.Fatalf("%s: got\n%s\nwant\n%s", c.name, got, want)
			}
		}
	}
}
