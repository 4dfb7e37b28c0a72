package syntax

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestFile_NamesTheFlaw(t *testing.T) {
	const (
		tabs  = "YAML must be indented with spaces, not tabs"
		nbsp  = "the line contains a no-break space (U+00A0)"
		fence = "the line is a Markdown code fence"
	)
	for _, tt := range []struct {
		text string
		line int
		want string
	}{
		{"kind: route\nmatch:\n\tpath: /\n", 3, tabs},
		{"kind: route\n\tname: a\n", 2, tabs},
		{"kind: route\rmatch:\r\tpath: /\r", 3, tabs},
		{"hosts:\r\n  \t- a\r\n", 2, tabs},
		{"value: |\n\tx\n", 2, tabs},
		{"kind:\u00a0route\nname: a\n", 1, nbsp},
		{"kind:\u00a0route\n\n# c\nname: a\n", 1, nbsp},
		{"name: a\nkind:\u00a0route\nservice: b\n", 2, nbsp},
		{"name: a\nkind:\u00a0route\n", 2, nbsp},
		{"name: a\n---\nkind:\u00a0route\n", 3, nbsp},
		{"kind:\u00a0route\nname:\u00a0a\nhosts:\u00a0[a]\nservice:\u00a0b\n", 1, nbsp},
		{"metadata:\n\u00a0\u00a0a: b\n", 2, nbsp},
		{"{kind:\u00a0route, name: a}", 1, nbsp},
		{"{kind: route,\u00a0name: a}", 1, nbsp},
		{"{\"kind\":\u00a0\"route\"}", 1, nbsp},
		{"{\n\u00a0\u00a0\"kind\": \"route\"\n}", 2, nbsp},
		{"a: 1\n\u00a0\nb: 2\n", 2, nbsp},
		{"a: 1\n\u200bkind: route\n", 2, "a zero-width space (U+200B)"},
		{"kind\uff1aroute\nname: a\n", 1, "a full-width character (U+FF1A): replace it with ':'"},
		{"{“kind”: “route”}", 1, "a typographic quote (U+201C)"},
		{"\x1b[34mkind\x1b[0m: route\n", 1, "a terminal escape sequence"},
		{"```yaml\nkind: route\n```\n", 1, fence},
		{"kind: route\n```\n", 2, fence},
		{"Use this:\n\n```yaml\nkind: route\n```\n", 3, fence},
		{"~~~yaml\nkind: route\n~~~\n", 1, fence},
		{"```json\n{\"kind\": \"route\"}\n```\n", 1, fence},
		{"{\"kind\": \"route\"}\n```\n", 2, fence},
		{"// comment\n{\"kind\": \"route\"}\n", 1, "JSON does not allow comments"},
		{"\n// a\n// b\n// c\n// d\n{\n\"kind\": \"route\"\n}\n", 2, "JSON does not allow comments"},
		{"// comment\n{\"kind\":\"route\"}\n", 1, "JSON does not allow comments"},
		{"/* a\n b */\n[{\"kind\": \"route\"}]\n", 1, "JSON does not allow comments"},
		{"{\n  // comment\n  \"kind\": \"route\"\n}\n", 2, "JSON does not allow comments"},
		{"{\"tags\": [ // comment\n \"a\"]}\n", 1, "JSON does not allow comments"},
		{"[{\"port\": 1 /* comment */}]\n", 1, "JSON does not allow comments"},
		{"// comment\nkind: route\n", 1, "comments in YAML start with #"},
		{"a: 1\n// note: x\n", 2, "YAML comments start with #"},
		{"a: 1\n<<<<<<< HEAD\nb: 1\n=======\nb: 2\n>>>>>>> x\n", 2, "a merge conflict marker"},
		{"$ cat shop.yaml\nkind: route\n", 1, "a shell command"},
		{"<!DOCTYPE html>\n<p>a: b: c</p>\n", 1, "an HTML page"},
		{"\x1f\x8b\x08\x00", 1, "compressed"},
		{"\xff\xfe\x00\x00a\x00\x00\x00", 1, "UTF-32"},
		{"name: {{ .Name }}\n", 1, "render the template first"},
		{"hosts: [*.example]\n", 1, "quote a value that starts with *"},
		{"hosts:\n  - *\n", 2, "quote a value that starts with *"},
		{"a: @b\n", 1, "quote a value that starts with @"},
		{"regex: \"\\d+\"\n", 1, "use single quotes"},
		{"a: 1\nkind:route\nb: 1\n", 2, "add a space after the colon"},
		{"kind:route\nb: 1\n", 2, "on the previous line, add a space after the colon"},
		{"kind = \"route\"\n", 1, "looks like TOML"},
		{"kind: a\nname: b\nkind: c\n", 3, "separate documents with a --- line"},
		{"{\"kind\": \"route\"", 1, "truncated"},
	} {
		_, err := File("f", []byte(tt.text))
		if at := fmt.Sprintf("f:%d: ", tt.line); err == nil || !strings.HasPrefix(err.Error(), at) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%q\ngot  %v\nwant %s%s", tt.text, err, at, tt.want)
		}
	}
}

func TestFile_TextStaysText(t *testing.T) {
	for _, text := range []string{
		"description: 10\u00a0km, “quoted” – dash\n",
		"metadata: {\"\u00a0a\": \"\u200b\", größe: ü, 名前: x}\n",
		"value: |\n  ```sh\n  \tx\n  // y\n  ```\n",
		"{\"url\": \"http://a//b\", \"glob\": \"/*\"}",
		"{\"a\": 1, # YAML has comments\n \"b\": 2}",
		"{\"a\": 1}\n# a comment\n---\n{\"a\": 2}",
		"a:\t1\n",
	} {
		if _, err := File("f", []byte(text)); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
	// A harmless odd character is not blamed for another flaw.
	if _, err := File("f", []byte("a: 10\u00a0km\nb: c: d\n")); err == nil || strings.Contains(err.Error(), "U+00A0") {
		t.Errorf("got %v", err)
	}
}

// Whichever line of a file is damaged, and whatever its line ends, the error names flaw and line.
func TestFile_FindsADamagedLine(t *testing.T) {
	random := rand.New(rand.NewPCG(36, 1))
	for range 2000 {
		var lines []string
		for i := range 1 + random.IntN(6) {
			lines = append(lines, fmt.Sprintf("group%d:", i))
			for k := range 1 + random.IntN(3) {
				lines = append(lines, fmt.Sprintf("  key%d: value", k))
			}
		}
		at, want := random.IntN(len(lines)), "U+00A0"
		switch nested := lines[at][0] == ' '; {
		case !nested:
			lines[at], want = "```\n"+lines[at], "code fence"
		case random.IntN(3) == 0:
			lines[at], want = "\t"+lines[at][2:], "not tabs"
		case random.IntN(2) == 0 && (strings.HasPrefix(lines[at], "  key1") || strings.HasPrefix(lines[at], "  key2")):
			lines[at] = strings.Replace(lines[at], ": ", ":\u00a0", 1)
		default:
			lines[at] = "\u00a0\u00a0" + lines[at][2:]
		}
		text := strings.ReplaceAll(strings.Join(lines, "\n")+"\n", "\n", []string{"\n", "\r\n", "\r"}[random.IntN(3)])
		if e := Flaw([]byte(text)); e == nil || e.Line != at+1 || !strings.Contains(e.Advice(), want) {
			t.Fatalf("%q\ngot  %v\nwant line %d: %s", text, e, at+1, want)
		}
	}
}

func TestFlaw_QuotesNothing(t *testing.T) {
	for _, text := range []string{"key: *hunter2\n", "{\"key\": \"a\" hunter2 \"b\"}", "key: \"hunter2\n", "hunter2: a: b", "key: !hunter2!x y"} {
		if e := Flaw([]byte(text)); e == nil || strings.Contains(e.Text, "hunter2") || strings.Contains(e.Text, "'h'") {
			t.Errorf("%q: %v", text, e)
		}
	}
}
