package launch

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testsource"
)

// The tests of processes and signals are in test/sidecar.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func environment(t *testing.T, args string) ([]string, []string, error) {
	source, store := testsource.New(t, map[string]string{
		"text": "two\nlines=\n", "empty": "", "a#b": "hash", "nul": "hunter2\x00",
		"fits": strings.Repeat("x", maxVariable-2), "large": "hunter2" + strings.Repeat("x", 1<<20),
		"db":            `{"host": "h", "pool": {"max": 1e6}, "a.b/c": [true], "none": null}`,
		"env/log-level": "debug", "env/db/url": "u", "envoy": "no", "eu/log.level": "info",
		"clash/a-b": "", "clash/a_b": "", "digit/1": "one",
	})
	for name, fields := range map[string]data.Fields{
		"db": {"user": "app", "password": "hunter2\r\n", "a.b": "", "raw": "\xff"}, "a#b": {"only": "one"}, "none": {},
		"bad": {"nul": "hunter2\x00", "large": "hunter2" + strings.Repeat("x", 1<<20)},
	} {
		source.Set(data.Key{Kind: data.Secret, Name: name}, fields)
	}
	source.Set(data.Key{Kind: data.Secret, Name: "single"}, data.Fields{"token": "t"})
	source.Fail("locked", fault.New(fault.Denied, "no permission"))
	given := map[string][]string{}
	for pair := range slices.Chunk(strings.Fields(args), 2) {
		given[pair[0]] = append(given[pair[0]], pair[1])
	}
	m, err := ParseMapping(given["env"], given["field"], given["prefix"], given["secret"])
	if err != nil {
		return nil, nil, err
	}
	env, err := m.Environment(t.Context(), store, []string{"A=inherited"})
	return env, source.Open(), err
}

func TestEnvironment(t *testing.T) {
	for args, want := range map[string][]string{
		"env A=text env b=empty env C=a#b": {"A=two\nlines=\n", "C=hash", "b="},
		"env A=fits":                       {"A=" + strings.Repeat("x", maxVariable-2)},
		"field A=db#host field B=db#pool.max field C=db#/a.b~1c/0 field D=db#pool": {"A=h", "B=1000000", "C=true", `D={"max":1000000}`},
		"prefix env":                                                          {"A=inherited", "DB_URL=u", "LOG_LEVEL=debug"},
		"prefix env/ prefix eu env DB_URL=empty":                              {"A=inherited", "DB_URL=", "LOG_LEVEL=info"},
		"secret A=db#password secret B=db#a.b secret C=db#raw":                {"A=hunter2\r\n", "B=", "C=\xff"},
		"secret A=single secret LOG_LEVEL=a#b#only prefix eu field H=db#host": {"A=t", "H=h", "LOG_LEVEL=one"},
		"secret A=single# secret B=a#b#":                                      {"A=t", "B=one"},
		"prefix APP_=digit/":                                                  {"A=inherited", "APP_1=one"},
	} {
		if got, _, err := environment(t, args); !slices.Equal(got, want) {
			t.Errorf("%s: got %.80q, %v", args, got, err)
		}
	}
}

func TestEnvironment_EntriesShareOneSubscription(t *testing.T) {
	if _, open, err := environment(t, "env A=text env B=empty env C=text"); err != nil || !slices.Equal(open, []string{"empty\ntext"}) {
		t.Errorf("got %q, %v", open, err)
	}
	args := ""
	for i := range 65 {
		args += fmt.Sprintf(" env V%d=e%d", i, i)
	}
	if _, open, err := environment(t, args); len(open) != 2 || !fault.Is(err, fault.NotFound) {
		t.Errorf("65 entries: got %d subscriptions, %v", len(open), err)
	}
}

func TestEnvironment_Errors(t *testing.T) {
	for _, c := range []struct {
		args string
		kind fault.Kind
		want string
	}{
		{"", fault.Invalid, "no entries are selected"},
		{"env A", fault.Invalid, "NAME=ENTRY"},
		{"env =text", fault.Invalid, "not a valid name"},
		{"env 1A=text", fault.Invalid, "not a valid name"},
		{"env A-B=text", fault.Invalid, "not a valid name"},
		{"env A=text field A=db#host", fault.Invalid, "specifies A twice"},
		{"field A=db", fault.Invalid, "NAME=ENTRY#FIELD"},
		{"field A=db#", fault.Invalid, "NAME=ENTRY#FIELD"},
		{"prefix 1=env", fault.Invalid, "NAME_=PREFIX"},
		{"env A=no env B=neither", fault.NotFound, `B: config entry "neither" does not exist`},
		{"env A=db#host", fault.NotFound, "use --env-field"},
		{"field A=db#hots", fault.NotFound, `no field "hots"`},
		{"field A=db#none", fault.NotFound, "null"},
		{"field A=text#a", fault.NotFound, `no field "a"`},
		{"prefix typo", fault.NotFound, `prefix "typo/"`},
		{"prefix clash", fault.Invalid, "would both become the variable A_B"},
		{"prefix digit", fault.Invalid, "starts with a digit"},
		{"env A=nul", fault.Invalid, "NUL byte"},
		{"env A=large", fault.TooLarge, "128 KiB"},
		{"secret hunter2", fault.Invalid, "NAME=SECRET#FIELD"},
		{"secret A=", fault.Invalid, "NAME=SECRET#FIELD"},
		{"secret A=#", fault.Invalid, "NAME=SECRET#FIELD"},
		{"secret A=#user", fault.Invalid, "NAME=SECRET#FIELD"},
		{"secret A=single env A=text", fault.Invalid, "specifies A twice"},
		{"secret A=db", fault.Invalid, "has the fields a.b, password, raw, user (select one with --secret A=db#FIELD)"},
		{"secret A=none", fault.Invalid, "has no fields"},
		{"secret A=text#a", fault.NotFound, `A: secret "text" does not exist`},
		{"secret A=single#tokn", fault.NotFound, `A: secret "single" has no field "tokn" (it has the field token)`},
		{"secret A=locked#a", fault.Denied, "A: no permission"},
		{"secret A=bad#nul", fault.Invalid, `A: field "nul" of secret "bad" contains a NUL byte`},
		{"secret A=bad#large", fault.TooLarge, "128 KiB"},
		{"env AB=fits", fault.TooLarge, "128 KiB"},
	} {
		_, _, err := environment(t, c.args)
		if !fault.Is(err, c.kind) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %v with %q", c.args, err, c.kind, c.want)
		}
	}
}
