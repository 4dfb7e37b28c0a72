package main

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"strings"
	"testing"
)

func TestClientPattern(t *testing.T) {
	pattern, random := regexp.MustCompile(clientPattern), rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		text := fmt.Sprintf("%d.%d.%d.%d", random.IntN(270), random.IntN(270), random.IntN(270), random.IntN(270))
		text = []string{text, text, "0" + text, text + ".", "::ffff:" + text, "::", "2001:DB8::1", "fe80::1%eth0"}[random.IntN(8)]
		if random.IntN(2) == 0 {
			text += fmt.Sprint("/", random.IntN(140))
		}
		_, addrErr := netip.ParseAddr(text)
		_, prefixErr := netip.ParsePrefix(text)
		if valid := addrErr == nil || prefixErr == nil; pattern.MatchString(text) != valid && (valid || !strings.Contains(text, ":")) {
			t.Fatalf("%s is valid: %v, but the pattern disagrees", text, valid)
		}
	}
}
