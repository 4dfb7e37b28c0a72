package node

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"supercluster/registry/secretspec"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
)

// secretCLI runs commands in this process against one server.
type secretCLI struct{ server string }

func (s secretCLI) run(t *testing.T, in string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	var out, errOut bytes.Buffer
	code = testcli.Run(t.Context(), append([]string{"--server", s.server, "--timeout", "1m"}, args...), strings.NewReader(in), &out, &errOut)
	return out.String(), errOut.String(), code
}

func (s secretCLI) must(t *testing.T, in string, args ...string) string {
	t.Helper()
	out, errOut, code := s.run(t, in, args...)
	if code != 0 {
		t.Fatalf("%.200q: exit %d: %s", args, code, errOut)
	}
	return out
}

func (s secretCLI) wantField(t *testing.T, name, field, want string, more ...string) {
	t.Helper()
	if got := s.must(t, "", append([]string{"secret", "get", name, "--field", field}, more...)...); got != want {
		t.Errorf("%s#%s is %.80q (%d bytes), want %.80q (%d bytes)", name, field, got, len(got), want, len(want))
	}
}

func (s secretCLI) wantExit(t *testing.T, want int, args ...string) {
	t.Helper()
	if _, text, code := s.run(t, "", args...); code != want {
		t.Errorf("%q: exit %d, want %d: %s", args, code, want, text)
	}
}

func withSecretCLI(t *testing.T, fn func(secretCLI)) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	runDevOnce(t, t.TempDir(), &lockedBuffer{}, func(server string) { fn(secretCLI{server}) })
}

func TestSecretCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	withSecretCLI(t, func(s secretCLI) {
		t.Run("exact bytes", s.testExactBytes)
		t.Run("field names", s.testFieldNames)
		t.Run("from file", s.testFromFile)
		t.Run("documents", s.testDocuments)
		t.Run("errors hide values", s.testErrorsHideValues)
		t.Run("exit codes", s.testExitCodes)
		t.Run("messages", s.testMessages)
		t.Run("expiry", s.testExpiry)
		t.Run("terminal", s.testTerminal)
	})
}

func (s secretCLI) testExactBytes(t *testing.T) {
	binary := make([]byte, secretspec.MaxFieldBytes)
	_, _ = rand.NewChaCha8([32]byte{41}).Read(binary)
	for _, value := range []string{"", "line\n", "\xef\xbb\xbfa\r\n\r\n", "\x00\xff\x1b[2J", "@x", string(binary)} {
		testio.WriteFile(t, "value", value)
		s.must(t, "", "secret", "put", "bytes", "file=@value")
		s.wantField(t, "bytes", "file", value)
		s.must(t, value, "secret", "put", "bytes", "input=-")
		s.wantField(t, "bytes", "input", value)
	}
	for arg, value := range map[string]string{"": "", "b=c": "b=c", `\@x`: "@x", `\-`: "-", `\\host\share`: `\\host\share`, "--x": "--x", "a,b": "a,b"} {
		s.must(t, "", "secret", "put", "bytes", "a="+arg)
		s.wantField(t, "bytes", "a", value)
	}
	if _, text, code := s.run(t, string(binary)+"x", "secret", "put", "bytes", "a=-"); code != 2 || !strings.Contains(text, "larger than 1 MiB") {
		t.Errorf("an oversized value: exit %d, %q", code, text)
	}
}

func (s secretCLI) testDocuments(t *testing.T) {
	for _, value := range []string{"007", "no", " a\n\n", "a\u0085b\u2028\x7f\x00\ufeff\U0001F511", "\uffff\ufffe"} {
		s.must(t, value, "secret", "put", "document", "a=-", "other=hidden")
		for _, format := range []string{"json", "yaml"} {
			var got struct {
				Value struct{ Fields map[string]string }
			}
			out := []byte(s.must(t, "", "secret", "get", "document", "--field", "a", "-o", format))
			err := json.Unmarshal(out, &got)
			if format == "yaml" {
				err = yaml.Unmarshal(out, &got)
			}
			if err != nil || got.Value.Fields["a"] != value || len(got.Value.Fields) != 1 {
				t.Errorf("%q as %s: %q (error %v)", value, format, got.Value.Fields, err)
			}
		}
	}
}

func (s secretCLI) testErrorsHideValues(t *testing.T) {
	for line, want := range map[string]string{
		"put a CANARY":                     "field 1 has no value, and standard input is not a terminal",
		"put a p=two CANARY":               "field 2 has no value",
		"put a":                            "no field is specified",
		"put a =CANARY":                    "has a name that is empty",
		"put a p=@CANARY":                  "cannot be read: no such file",
		"put a p=@~CANARY/x":               "cannot be read",
		"put a p=@.":                       "is a directory",
		"put a @CANARY":                    "has no name",
		"put a CANARY=1 CANARY=2":          "field 2 has the same name as field 1",
		"put a p=- q=-":                    "both read standard input",
		"put p=CANARY":                     "must be the name of the secret",
		"put p=CANARY/x q=1":               "must be the name of the secret",
		"put //CANARY q=1":                 "must be a path",
		"put a p= --CANARY":                "unknown flag",
		"put a p= -CANARY":                 "unknown flag",
		"put a p= -----CANARY":             "unknown flag",
		"put a p= -oCANARY":                "--output",
		"put a --password=CANARY":          "unknown flag",
		"put a p=1 --merg":                 "did you mean --merge?",
		"put a p=1 --if-revision 1":        "did you mean --if-version?",
		"put a --ttl p=CANARY":             "--ttl: the value is not a duration",
		"put a --if-version p=CANARY":      "--if-version: the value is not a number",
		"put a --merge=CANARY":             "--merge",
		"put a q=1 --expires p=CANARY":     "--expires",
		"put a --remove p=CANARY":          "--remove",
		"put a p=1 --label CANARY":         "--label",
		"put a p=1 --expires 2001-01-01":   "--expires: must be in the future",
		"put a p=1 --ttl 1h --expires 1":   "cannot be combined",
		"put a p=1 --create --merge":       "cannot be combined",
		"put a p=1 --remove p":             "also specified with --remove",
		"get a CANARY":                     "accepts one argument",
		"get a --field=":                   "--field: is empty",
		"get a --reveal --watch":           "shows only metadata",
		"get a --version 1,2":              "accepts one version",
		"get a --version 1 --previous":     "cannot be combined",
		"rollback a CANARY":                "must be a version number",
		"destroy a --version=":             "must be a version number",
		"destroy a --version 0":            "must be a version number",
		"p=CANARY":                         "unknown command",
		"putt a p=CANARY":                  `did you mean "put"`,
		"put a p=1 --max-versions 1000":    "--max-versions",
		"put a p=1 --regions Not_A_Region": "--regions",
	} {
		out, text, code := s.run(t, "", append([]string{"secret"}, strings.Fields(line)...)...)
		if code != 2 || !strings.Contains(text, want) || strings.Contains(out+text, "ANARY") {
			t.Errorf("%s: exit %d, %q, want %q", line, code, out+text, want)
		}
	}
	s.wantExit(t, 4, "secret", "history", "a")
}

func (s secretCLI) testExitCodes(t *testing.T) {
	for _, step := range []struct {
		code int
		line string
	}{
		{4, "get codes"},
		{0, "put codes a=1 --create"},
		{5, "put codes a=2 --create-only"},
		{5, "put codes a=2 --if-version 7"},
		{4, "get codes --field b"},
		{4, "get codes --version 2"},
		{4, "get codes --previous"},
		{0, "delete codes"},
		{4, "get codes"},
		{4, "get codes --field a"},
		{2, "destroy codes"},
		{5, "destroy codes --if-version 2 --yes"},
		{0, "destroy codes --if-version 1 --yes"},
		{4, "undelete codes"},
	} {
		s.wantExit(t, step.code, append([]string{"secret"}, strings.Fields(step.line)...)...)
	}
}

func (s secretCLI) testFieldNames(t *testing.T) {
	s.wantExit(t, 2, "secret", "put", "bare", "postgres://app:example@db/app?sslmode=require")
	s.wantExit(t, 2, "secret", "put", "bare", "user=app", "q0Zr8vJkP1xWm3Ty5uBn7cLd9eFh2gSa4iOp6lKjHbM=")
	s.wantExit(t, 4, "secret", "get", "bare")
	s.must(t, "", "secret", "put", "names", "ann@example.com=x", "b=y", "oauth2ClientSecret=")
	s.must(t, "old", "secret", "put", "names", "--merge", "https://registry.example=-")
	for arg, warns := range map[string]bool{
		"ann@example.com=z": false, "db:password=z": true, "hosts[0]=z": true, "https://registry.example=z": true,
	} {
		var out lockedBuffer
		code := client(t, &out, s.server, "", "secret", "put", "names", "--merge", arg)
		if code != 0 || strings.Contains(out.String(), "warning") != warns {
			t.Errorf("%s: exit %d, %s", arg, code, out.String())
		}
		s.wantField(t, "names", strings.TrimSuffix(arg, "=z"), "z")
	}
	_, text, code := s.run(t, "", "secret", "put", "names", "--merge", "https://CANARY.example/?key=z")
	if code != 2 || strings.Contains(text, "CANARY") {
		t.Errorf("a URL that is not a field: exit %d, %s", code, text)
	}
	s.must(t, "", "secret", "put", "marked", "\ufeffDB=main", "USER=app")
	s.wantField(t, "marked", "DB", "main")
}

func (s secretCLI) testFromFile(t *testing.T) {
	for name, text := range map[string]string{".env": "\ufeffDB=\"a b\"\r\nPORT=1\r\n", "a.json": `{"DB":"a b","PORT":1}`, "a.yml": "DB: a b\nPORT: 1\n"} {
		testio.WriteFile(t, name, text)
		s.must(t, "", "secret", "put", "file/"+name, "--from-file", name, "--description", "with a setting")
		s.wantField(t, "file/"+name, "PORT", "1")
		s.must(t, text, "secret", "put", "file/"+name, "--from-file", "-", "PORT=other")
		s.wantField(t, "file/"+name, "DB", "a b")
		s.wantField(t, "file/"+name, "PORT", "other")
	}
	for _, flags := range []string{"--from-file=", "--from-file=missing", "--from-file=.env --from-file=a.yml", "--from-file=.env --remove=DB"} {
		s.wantExit(t, 2, strings.Fields("secret put file/.env "+flags)...)
	}
}
