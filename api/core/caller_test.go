package core

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/registry/access"
)

func TestCaller_TrailIsBoundedInBytes(t *testing.T) {
	const requests = 1500
	long := strings.Repeat("k", 8*maxDecidedName)
	for _, role := range []access.Role{access.RoleDev, access.RoleAnonymous} {
		c := &Caller{Principal: access.Principal{Role: role}}
		for i := range requests {
			r := On(access.VerbWatch, access.KindKV, "", "", fmt.Sprint(i, long))
			r.Match, r.End = access.MatchRange, long
			c.Require(r)
		}
		decided, omitted := c.Decided()
		size := 0
		for _, d := range decided {
			if size += len(d.Name) + len(d.End); !d.Shortened {
				t.Fatalf("a name of %d bytes is not marked as shortened", len(d.Name))
			}
		}
		if size == 0 || size > 2*maxDecidedBytes || len(decided)+omitted != requests {
			t.Errorf("role %v: %d requests have %d bytes, and %d are omitted", role, len(decided), size, omitted)
		}
	}
}
