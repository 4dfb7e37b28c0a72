package traffic

import (
	"os"
	"path"
	"testing"

	"supercluster/registry/rbac"
)

func TestInspectKernel(t *testing.T) {
	for _, c := range []struct {
		sysctls      map[string]string
		canCap, slow bool
	}{
		{map[string]string{"tcp_rto_max_ms": "120000\n", "tcp_retries2": "15\n"}, true, false},
		{map[string]string{"tcp_retries2": "15\n"}, false, true},
		{map[string]string{"tcp_retries2": "6\n"}, false, false},
		{nil, false, false},
	} {
		canCap, slow := inspectKernel(func(file string) ([]byte, error) {
			if text, ok := c.sysctls[path.Base(file)]; ok {
				return []byte(text), nil
			}
			return nil, os.ErrNotExist
		})
		if canCap != c.canCap || slow != c.slow {
			t.Errorf("%q: canCap = %t, slow = %t", c.sysctls, canCap, slow)
		}
	}
}

func TestFollowedRemarks(t *testing.T) {
	for _, c := range []struct {
		origin, token string
		want          int
	}{{"--token-file", "eyJ", 0}, {"SUPERCLUSTER_TOKEN_FILE", "eyJ", 0}, {"--token", "eyJ", 1}, {"--token-file", rbac.TokenPrefix, 1}} {
		if got := followedRemarks([]string{embeddedRemark, expiryRemark}, c.origin, c.token); len(got) != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
