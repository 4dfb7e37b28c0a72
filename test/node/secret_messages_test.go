package node

import (
	"strings"
	"testing"
)

// says runs a command, and checks its exit code and a part of its output.
func (s secretCLI) says(t *testing.T, line string, wantCode int, want string) {
	t.Helper()
	if out, text, code := s.run(t, "", strings.Fields(line)...); code != wantCode || !strings.Contains(out+text, want) {
		t.Errorf("%s: exit %d, %q; want %d, %q", line, code, out+text, wantCode, want)
	}
}

// eventuallySays repeats a command until its output has a part.
func (s secretCLI) eventuallySays(t *testing.T, line, want string) {
	t.Helper()
	awaitText(t, want, func() string {
		out, text, _ := s.run(t, "", strings.Fields(line)...)
		return out + text
	})
}

func (s secretCLI) testMessages(t *testing.T) {
	s.says(t, "secret put says a=1 --merge", 4, "error: there is no secret")
	s.says(t, "secret put says a=1 --merge", 4, "omit --merge")
	s.says(t, "secret get says", 4, "error: there is no secret")
	s.says(t, "secret put says a=1", 0, "version 1")
	s.says(t, "secret put says --remove a --remove nope", 4, "--remove: version 1 of secret \"says\" has no such field")
	s.says(t, "secret put says b=1 --remove a", 0, "version 2")
	s.says(t, "diff secret says", 0, "-  version: 1\n-  fields: [a]\n+  version: 2\n+  fields: [b]\n")
	s.says(t, "secret delete says", 0, "deleted")
	s.says(t, "diff secret says", 0, "+    2: deleted\n")
	s.says(t, "diff secret says", 0, "values of a secret are not compared")
	s.says(t, "secret get says", 4, "`supercluster get secret`")
	s.says(t, "get secret says", 0, "says")
	s.says(t, "run --secret P=secret/data/says#b -- true", 4, "remove secret/data/")

	s.says(t, "secret rotate rotated --password a", 0, "rotated to version 1")
	s.eventuallySays(t, "audit list -o json", "rotated to version 1")

	unbound := strings.TrimSpace(s.must(t, "", "token", "create", "unbound", "--ttl", "1h"))
	t.Setenv("SUPERCLUSTER_TOKEN", unbound)
	s.says(t, "run --secret P=says#b -- true", 3, "missing permission: reveal secret, discover service or watch, depending on the target")
}

func (s secretCLI) testExpiry(t *testing.T) {
	s.says(t, "secret put ends a=1 --expires 2099-01-01", 0, "version 1, expires 2099")
	s.says(t, "secret put ends b=1 --merge", 0, "version 2, expires 2099")
	s.says(t, "secret put ends --remove b --expires 2098-01-01", 0, "version 3, expires 2098")
	s.says(t, "secret put ends a=2", 0, "version 4\n")
	s.says(t, "secret rollback ends 1", 0, "as version 5, expires 2099")
	s.says(t, "secret put ends a=3 --ttl 1s", 0, "version 6")
	s.eventuallySays(t, "secret get ends --field a", "is expired")
	s.says(t, "secret rollback ends 6", 0, "as version 7, expires 20")
	s.eventuallySays(t, "secret get ends --field a", "is expired")
	s.says(t, "secret put ends b=1 --merge-inactive", 0, "version 8, expires 20")
	s.says(t, "secret undelete ends --version 6", 0, "version 6 restored")
	s.eventuallySays(t, "secret get ends --version 6 --field a", "is expired")

	s.must(t, "kind: secret\nname: ends\nttl: 1h\n", "apply", "-f", "-")
	expiry := func(args ...string) string {
		_, rest, _ := strings.Cut(s.must(t, "", append([]string{"secret", "put", "ends", "a=4"}, args...)...), "expires")
		return rest
	}
	if own, merged := expiry("--ttl", "48h"), expiry("--merge"); own == "" || merged != own {
		t.Errorf("with a TTL on the secret, a merge changed the expiry %q to %q", own, merged)
	}
}
