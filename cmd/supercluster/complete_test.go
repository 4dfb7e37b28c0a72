package main

import (
	"bytes"
	"strings"
	"testing"

	"supercluster/registry"
	"supercluster/test/testutil/testio"
)

// complete returns what a shell offers at the end of a line, followed by FILES if it also offers file names.
func complete(t *testing.T, line string) string {
	t.Helper()
	var out, errOut bytes.Buffer
	in := strings.NewReader("token")
	code := run(t.Context(), append([]string{"__completeNoDesc"}, strings.Split(line, " ")...), in, &out, &errOut)
	if in.Len() == 0 {
		t.Errorf("%q read the standard input", line)
	}
	// Cobra itself prints one line, which the shell discards.
	if code != 0 || !strings.HasPrefix(errOut.String(), "Completion ended") || strings.Count(errOut.String(), "\n") != 1 {
		t.Errorf("%q: exit %d, %q", line, code, errOut.String())
	}
	return strings.Join(strings.Fields(strings.NewReplacer(":4\n", "", ":0\n", "FILES").Replace(out.String())), " ")
}

func TestCompletion_WithoutAServer(t *testing.T) {
	t.Setenv("SUPERCLUSTER_SERVER", nowhere)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	helpText(t, "context", "add", "prod", "--server", nowhere)
	for line, want := range map[string]string{
		"get ro":                                  "role route",
		"rollout status r":                        "resilience",
		"override delete ":                        "config flag",
		"rbac check rev":                          "reveal",
		"rbac check get aud":                      "audit",
		"status -o ":                              "json table yaml",
		"get route --level=l":                     "linearizable local",
		"members add n4 --role ":                  "replica standby voter",
		"proxy run a --role ":                     "edge sidecar",
		"service put web --protocol h":            "http http2",
		"service ls --health passing,c":           "passing,critical",
		"dev --log-format ":                       "json text",
		"context use ":                            "prod",
		"status --context p":                      "prod",
		"lookup ":                                 "",
		"get route ":                              "",
		"secret get ":                             "",
		"lookup --token-file - ":                  "",
		"lookup web --region ":                    "",
		"status ":                                 "",
		"service register web --port ":            "",
		"service register web --meta a=b --port ": "",
		"apply -f ":                               "FILES",
		"status --ca ":                            "FILES",
		"server --config ":                        "FILES",
		"import nginx ":                           "FILES",
		"lock deploy -- cat ":                     "FILES",
		"tena":                                    "tenant",
	} {
		if got := complete(t, line); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
	if got, want := len(strings.Fields(complete(t, "delete "))), len(registry.ResourceKinds()); got != want {
		t.Errorf("%d kinds are offered, want %d", got, want)
	}
}

func TestCompletion_SilentServer(t *testing.T) {
	l := testio.Listen(t)
	defer func() { _ = l.Close() }()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	if got := complete(t, "lookup --timeout 1h --server "+l.Addr().String()+" "); got != "" {
		t.Errorf("got %q", got)
	}
}
