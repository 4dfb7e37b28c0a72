package auth

import (
	"fmt"
	"testing"

	"supercluster/auth/oidc"
)

func TestTokenCache_IsBounded(t *testing.T) {
	const size = 50_000
	var c tokenCache
	for n := range 1000 {
		k := tokenKey{token: fmt.Sprintf("%*d", size, n/2)}
		if c.put(k, oidc.Proof{}, &Verdict{}); c.bytes != len(c.all)*c.get(k).bytes || 3*size*len(c.all) > tokenCacheBytes {
			t.Fatalf("%d tokens count as %d bytes", len(c.all), c.bytes)
		}
	}
}
