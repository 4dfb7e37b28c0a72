//go:build full

package auth

import (
	"testing"
)

// caddyHash is the output of `caddy hash-password --plaintext secret`.
const caddyHash = "$2a$14$IPNs5qPA9bnZiPycqT0HU.1N7AtgCncXHrXCvKrDyy9wwQntTNirG"

func TestPasswords_CostOfCaddy(t *testing.T) {
	if !matches(caddyHash, []byte("secret")) {
		t.Error("the password was rejected")
	}
}
