package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestTrustedNetworks(t *testing.T) {
	for in, want := range map[string]string{
		"10.1.2.3/8,192.0.2.1,fd00::/8": "[10.0.0.0/8 192.0.2.1/32 fd00::/8]",
		"":                              "[]",
		"resolver.example":              "is not an IP address",
		"10.0.0.0/33":                   "is not an IP address",
		"::ffff:10.0.0.1":               "write it as IPv4",
	} {
		networks, err := DNS{Trusted: strings.Split(in, ",")}.TrustedNetworks()
		if got := fmt.Sprint(networks, err); !strings.Contains(got, want) || (networks == nil) != (err != nil) || strings.HasPrefix(want, "[") != (err == nil) {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}
