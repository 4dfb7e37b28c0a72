//go:build integration

package server

import (
	"regexp"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// Who may not call a method over HTTP is refused before its body is decoded; so is who is over its quota. What does not decode is not charged.
func TestEarly_BodiesOfOthersAreNotDecoded(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Principal = as(access.RoleAnonymous) })
	variable, bodies := regexp.MustCompile(`{.*?}`), 0
	for route, row := range h.rowsByRoute() {
		method, path, _ := strings.Cut(route, " ")
		if !row.Public && (method == "PUT" || method == "POST") {
			bodies++
			h.do(t, method, variable.ReplaceAllString(path, "x"), "{").wantError(t, 401, fault.Unauthenticated, "")
		}
	}
	if bodies < 10 {
		t.Errorf("only %d methods take a body", bodies)
	}

	h = newHarness(t, func(c *Config) { c.Limits.WriteRate = 0.2 })
	for _, tt := range []struct {
		body string
		want int
	}{{"{", 400}, {config(`{}`), 200}, {"{", 429}} {
		if a := h.do(t, "PUT", "/api/v1/config/a", tt.body); a.status != tt.want {
			t.Errorf("%s: %d %s, want %d", tt.body, a.status, a.text, tt.want)
		}
	}
}
