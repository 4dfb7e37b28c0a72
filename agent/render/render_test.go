package render

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"sigs.k8s.io/yaml"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testsource"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const secret = "hunter2"

func inputs(t *testing.T) (*testsource.Source, Inputs) {
	source, store := testsource.New(t, map[string]string{
		"text": "hello\n", "pointer": "text", "secret": secret, "empty": "",
		"db":    `{"host": "a<b", "max": 1000000, "big": 1e21, "id": 12345678901234567890123, "tiny": 1e-7, "ratio": 1, "none": null, "tags": ["x", 2]}`,
		"dir/b": "2", "dir/a": "1", "dir/sub/c": "3", "dirt": "4",
	})
	source.Set(data.Key{Kind: data.Service, Name: "web", Port: "admin", Tag: "v2", Zone: "a"}, data.Arrange([]data.Endpoint{
		{Instance: "far", Region: "dc2", Address: "2001:db8::1", Port: 80, Priority: 2, Share: 1},
		{Instance: "b~1", Region: "dc1", Address: "192.0.2.3", Port: 80, Priority: 1, Share: 0.0001},
		{Instance: "b@1", Region: "dc1", Address: "192.0.2.2", Port: 80, Priority: 1, Share: 0.2},
		{Instance: "a", Region: "dc1", Address: "192.0.2.1", Port: 80, Priority: 1, Share: 0.7999},
	}))
	source.Set(data.Key{Kind: data.Flag, Name: "checkout"}, data.Evaluator(func(c map[string]any) (any, bool) { return c["plan"] == "pro", true }))
	return source, Inputs{Store: store, LookupEnv: func(name string) (string, bool) { return "here", name == "PLACE" }}
}

func execute(ctx context.Context, in Inputs, text string) (string, error) {
	parsed, err := Parse("t.tmpl", text, "", "")
	if err != nil {
		return "", err
	}
	out, _, err := parsed.Render(ctx, in)
	return string(out), err
}

func TestRender_Functions(t *testing.T) {
	_, in := inputs(t)
	for text, want := range map[string]string{
		``:                           "",
		`{{define "unused"}}{{end}}`: "",
		`{{key "text"}}`:             "hello\n",
		`{{key (key "pointer")}}`:    "hello\n",
		`{{keyOrDefault "no" 5}} [{{keyOrDefault "empty" 5}}] {{keyExists "no"}} {{keyExists "empty"}}`:                                             "5 [] false true",
		`{{with config "db"}}{{.max}} {{.big}} {{.id}} {{.tiny}} {{.tags}}{{end}}`:                                                                  `1000000 1000000000000000000000 12345678901234567890123 0.0000001 ["x",2]`,
		`{{with config "db"}}{{printf "%v %d %s %.1f %v" .max .max .max .ratio .tiny}}{{end}} {{1e6}}`:                                              "1000000 1000000 1000000 1.0 0.0000001 1000000",
		`{{with config "db"}}{{gt .ratio 0.5}} {{eq .ratio 2 1.0}} {{ne .host "x"}} {{le .id 1}} {{eq .none nil}} {{lt "a" "b"}} {{ge 1 1}}{{end}}`: "true true true false true true true",
		`{{(configOrDefault "no" (dict "a" 1)).a}} {{index (config "db") "tags" 1}}`:                                                                "1 2",
		`{{config "db" | fieldOrDefault "tags.0" "d"}} {{config "db" | fieldOrDefault "none" "d"}}`:                                                 "x d",
		`{{range tree "dir"}}{{.Key}}={{.Value}} {{end}}`:                                                                                           "a=1 b=2 sub/c=3 ",
		`{{range ls "dir/"}}{{.Name}} {{end}}{{range ls "no"}}x{{else}}none{{end}}`:                                                                 "dir/a dir/b none",
		`{{range configTree "dir"}}{{.Value | add 1}}{{end}}{{range config "dir/b"}}.{{end}}`:                                                       "234..",
		`{{0.1 | add 0.2}} {{5 | subtract 2}} {{1000 | multiply 1e3}} {{7 | divide 2}} {{1 | divide 0.8}}`:                                          "0.3 3 1000000 3 1.25",
		`{{flag "checkout"}} {{flag "checkout" "plan" "pro"}} {{flagOrDefault "no" "off"}}`:                                                         "false true off",
		`{{if parseBool "false\n"}}on{{else}}off{{end}} {{parseBool true}} {{config "dir/a" | parseBool}}`:                                          "off true true",
		`{{env "PLACE"}} {{envOrDefault "NO" "d"}}`:                                                                                                 "here d",
		`{{"a,b" | split "," | join "+" | toUpper | replaceAll "+" "-" | trimPrefix "A" | trimSuffix "x"}} {{len (split "," "")}}`:                  "-B 0",
		`{{" A " | trimSpace | toLower | base64Encode | base64Decode}} {{hasPrefix "a" "ab"}} {{hasSuffix "a" "ab"}}`:                               "a true false",
		`{{"a\n\nb" | indent 2}}`: "  a\n\n  b",
		`{{(config "db").host | toJSON}} {{(config "db").max | quote}} {{list | toJSONPretty}} {{(parseJSON "[1e6]")}}`: `"a<b" "1000000" [] [1000000]`,
		`{{dict "max" (config "db").max "on" "yes" "f" 1500000.5 | toYAML}}`:                                            "f: 1500000.5\nmax: 1000000\n\"on\": \"yes\"",
		`{{range service "web" "zone=a" "port=admin" "tag=v2"}}{{.Name}} {{.HostPort}} {{.ProxyWeight}} {{.Backup}};{{end}}`: "dc1.a 192.0.2.1:80 256 false;" +
			"dc1.b_1 192.0.2.2:80 64 false;dc1.b_1-2 192.0.2.3:80 1 false;dc2.far [2001:db8::1]:80 256 true;",
		`{{printf "%s %v %q %*d%%!" "%!" (config "db").tags 65 3 7}} {{print 1 2 "a"}} {{urlquery "a b"}}`:                   `%! ["x",2] "65"   7%! 1 2a a+b`,
		`{{split "," "a,b" | fieldOrDefault "1" "d"}} {{config "db" | fieldOrDefault "no.x" "d"}} {{list 1 2 | contains 2}}`: "b d true",
		`{{$x := 1}}{{range 3}}{{$x = add 1 $x}}{{break}}{{end}}{{$x}}`:                                                      "2",
	} {
		if got, err := execute(t.Context(), in, text); got != want || err != nil {
			t.Errorf("%s:\n got %q, %v\nwant %q", text, got, err, want)
		}
	}
}

func TestRender_Errors(t *testing.T) {
	source, in := inputs(t)
	source.Fail("denied", fault.New(fault.Denied, "missing permission"))
	for _, c := range []struct {
		text string
		kind fault.Kind
		want string
	}{
		{"\n{{key \"no\"}}", fault.NotFound, `t.tmpl:2:2: at <key "no">: config entry "no" does not exist`},
		{`{{keyOrDefault "denied" "d"}}`, fault.Denied, "missing permission"},
		{`{{keyExists "denied"}}`, fault.Denied, "missing permission"},
		{`{{range service "denied"}}{{else}}none{{end}}`, fault.Denied, "missing permission"},
		{`{{flag "no"}}`, fault.NotFound, `flag "no" does not exist`},
		{`{{env "NO"}}`, fault.NotFound, `variable "NO" does not exist`},
		{`{{(config "db").hots}}`, fault.Invalid, `no entry for key "hots"`},
		{`{{.Typo}}`, fault.Invalid, `no entry for key "Typo"`},
		{`{{index (config "db") "hots"}}`, fault.Invalid, "does not exist"},
		{`{{(config "db").none}}`, fault.Invalid, "t.tmpl:1:2: the value is null"},
		{`{{define "x"}}{{if 1}}{{.none}}{{end}}{{end}}{{template "x" config "db"}}`, fault.Invalid, "the value is null"},
		{`{{service "web" "tag=a" "tag=b"}}`, fault.Invalid, "option 2 must be"},
		{`{{service "web" "any"}}`, fault.Invalid, "option 1 must be"},
		{`{{key "db" | fieldOrDefault "max" 99}}`, fault.Invalid, "not an object"},
		{`{{config "db" | fieldOrDefault "host.name" 99}}`, fault.Invalid, "not an object"},
		{`{{printf "%v:80" (config "db").none}}`, fault.Invalid, "is null"},
		{`{{printf "%d" (key "secret")}}`, fault.Invalid, "does not match"},
		{`{{printf "%s %s" 1}}`, fault.Invalid, "does not match"},
		{`{{printf "" (key "secret")}}`, fault.Invalid, "does not match"},
		{`{{(config "db").none | print}}`, fault.Invalid, "is null"},
		{`{{(config "db").none | println}}`, fault.Invalid, "is null"},
		{`{{(config "db").none | html}}`, fault.Invalid, "is null"},
		{`{{(config "db").none | js}}`, fault.Invalid, "is null"},
		{`{{(config "db").none | urlquery}}`, fault.Invalid, "is null"},
		{`{{key ""}}`, fault.Invalid, "not empty"},
		{`{{kye "a"}}`, fault.Invalid, `t.tmpl:1: function "kye" not defined`},
		{`{{flag "checkout" "plan"}}`, fault.Invalid, "pairs"},
		{`{{1 | divide 0}}`, fault.Invalid, "division by zero"},
		{`{{fail "no servers"}}`, fault.Invalid, "no servers"},
		{`{{range key "secret"}}{{end}}`, fault.Invalid, "can't iterate over this value"},
		{`{{key "secret" | parseJSON}}`, fault.Invalid, "not valid JSON"},
		{`{{key "secret" | parseBool}}`, fault.Invalid, "not true, false"},
		{`{{key "secret" | base64Decode}}`, fault.Invalid, "illegal base64"},
		{`{{eq (key "secret") 1}}`, fault.Invalid, "incompatible types"},
		{`{{key "secret" | add 1}}`, fault.Invalid, "two numbers"},
		{`{{index (config "db") (key "secret")}}`, fault.Invalid, "does not exist"},
		{`{{$s := printf "%1000000s" ""}}{{range 100}}{{$s}}{{end}}`, fault.TooLarge, "larger than 64 MiB"},
		{`{{$s := printf "%100000s" ""}}{{replaceAll " " $s $s}}`, fault.TooLarge, "larger than 64 MiB"},
	} {
		got, err := execute(t.Context(), in, c.text)
		if got != "" || !fault.Is(err, c.kind) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: got %.20q and %v, want %v with %q", c.text, got, err, c.kind, c.want)
		}
	}
}

func TestRender_EndlessLoopCanBeCanceled(t *testing.T) {
	_, in := inputs(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	in.LookupEnv = func(string) (string, bool) { cancel(); return "", true }
	if _, err := execute(ctx, in, `{{env "A"}}{{range 1000000000000000}}{{end}}`); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestRender_RepeatedReadsAgree(t *testing.T) {
	source, in := inputs(t)
	in.LookupEnv = func(string) (string, bool) { source.Put("dir/a", "new"); return "", true }
	if got, err := execute(t.Context(), in, `{{key "dir/a"}}{{env "A"}}{{key "dir/a"}}`); got != "11" {
		t.Errorf("got %q, %v", got, err)
	}
}

// Whatever a value contains, a shell and a JSON or YAML parser read back the same text.
func TestRender_QuotingRoundTrips(t *testing.T) {
	source, in := inputs(t)
	pieces := []string{"'", `"`, `\`, "$HOME", "`", "\n", "\r", "\t", " ", "#", ": ", "é", "😀", "\u2028", "\u0085", "\x7f", "\x1b", "yes", "1", "-", "*"}
	random := rand.New(rand.NewPCG(1, 2))
	var script, all strings.Builder
	for range 300 {
		value := ""
		for range random.IntN(6) {
			value += pieces[random.IntN(len(pieces))]
		}
		source.Put("v", value)
		for text, decode := range map[string]func([]byte, any) error{
			`{"v": {{key "v" | quote}}}`:        json.Unmarshal,
			`v: {{key "v" | quote}}`:            func(b []byte, to any) error { return yaml.Unmarshal(b, to) },
			"{{dict `v` (key `v`) | toYAML}}\n": func(b []byte, to any) error { return yaml.Unmarshal(b, to) },
		} {
			var got map[string]any
			out, err := execute(t.Context(), in, text)
			if err != nil || decode([]byte(out), &got) != nil || got["v"] != value {
				t.Fatalf("%s of %q is %q, %v", text, value, out, err)
			}
		}
		line, err := execute(t.Context(), in, "printf '%s|' {{key `v` | shellQuote}}\n")
		if err != nil {
			t.Fatal(err)
		}
		script.WriteString(line)
		all.WriteString(value + "|")
	}
	if out, err := exec.Command("sh", "-c", script.String()).Output(); err != nil || string(out) != all.String() {
		t.Errorf("the shell printed %q, %v", out, err)
	}
}

func TestFieldOrDefault_KeysWithDots(t *testing.T) {
	type object = map[string]any
	for _, value := range []object{
		{"a.b.c": "1"}, {"a": "text", "a.b.c": "1"}, {"a": object{"b.c": "1"}}, {"a": object{"b": object{"c": "1"}}, "a.b.c": "2"},
	} {
		if got, err := fieldOrDefault("a.b.c", "default", value); got != "1" || err != nil {
			t.Errorf("%v: %v, %v", value, got, err)
		}
	}
}
