package transform

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

type generator struct{ *rand.Rand }

var fieldNames = []string{"a", "b", `"`, "😀"}

func (g generator) oneOf(all ...string) string { return all[g.IntN(len(all))] }
func (g generator) space() string              { return g.oneOf("", "", " ", "\r\n\t") }

func (g generator) document(depth int) string {
	var parts []string
	switch kind := g.IntN(6); {
	case depth == 0 || kind == 0:
		return g.space() + g.oneOf("1.50", "-0", "12345678901234567890", "1E+5", "null", "true", "false", `"a"`, `"\\\"},\/"`) + g.space()
	case kind < 3:
		for range g.IntN(4) {
			parts = append(parts, g.document(depth-1))
		}
		return g.space() + "[" + strings.Join(parts, ",") + g.space() + "]"
	}
	keys := []string{g.oneOf(`"a"`, `"\u0061"`), `"b"`, `"\""`, g.oneOf(`"😀"`, `"\ud83d\uDE00"`), `""`}
	for _, n := range g.Perm(len(keys))[g.IntN(len(keys)+1):] {
		parts = append(parts, g.space()+keys[n]+g.space()+":"+g.document(depth-1))
	}
	return "{" + strings.Join(parts, ",") + g.space() + "}" + g.space()
}

func (g generator) change() *pb.BodyChange {
	path := func() string { return g.oneOf("", "", "a.", "b.", "a.b.") + g.oneOf(fieldNames...) }
	b := &pb.BodyChange{Drop: []string{path(), path()}[g.IntN(3):], Rename: map[string]string{}, Pick: map[string]string{}}
	for _, name := range fieldNames[g.IntN(len(fieldNames)+1):] {
		b.Rename[path()] = name
	}
	for !changesJSON(b) || g.IntN(2) == 0 {
		b.Pick[g.oneOf(fieldNames...)] = path()
	}
	return b
}

// modelEdit applies drop and rename to a decoded value.
func modelEdit(b *pb.BodyChange, v any, prefix string) any {
	switch v := v.(type) {
	case []any:
		for n := range v {
			v[n] = modelEdit(b, v[n], prefix)
		}
	case map[string]any:
		kept, renamed := map[string]any{}, map[string]any{}
		for name, inner := range v {
			switch path := prefix + name; {
			case slices.Contains(b.GetDrop(), path):
			case b.GetRename()[path] != "":
				renamed[b.GetRename()[path]] = modelEdit(b, inner, path+".")
			default:
				kept[name] = modelEdit(b, inner, path+".")
			}
		}
		maps.Copy(kept, renamed)
		return kept
	}
	return v
}

// modelFind returns the values at a path, and whether it crosses an array.
func modelFind(v any, path []string) (found []any, list bool) {
	if len(path) == 0 {
		return []any{v}, false
	}
	object, _ := v.(map[string]any)
	if inner, ok := object[path[0]]; ok {
		return modelFind(inner, path[1:])
	}
	elements, list := v.([]any)
	for _, element := range elements {
		more, _ := modelFind(element, path)
		found = append(found, more...)
	}
	return found, list
}

func modelPick(b *pb.BodyChange, v any, root bool) any {
	if elements, ok := v.([]any); ok && root {
		for n := range elements {
			elements[n] = modelPick(b, elements[n], false)
		}
		return elements
	}
	object := map[string]any{}
	for name, path := range b.GetPick() {
		if found, list := modelFind(v, strings.Split(path, ".")); list {
			object[name] = append([]any{}, found...)
		} else if len(found) > 0 {
			object[name] = found[0]
		}
	}
	return object
}

func decodeJSON(t *testing.T, text []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	check(t, d.Decode(&v))
	return v
}

// applyChecked requires that exactly the valid texts are accepted, and that they stay valid.
func applyChecked(t *testing.T, b *pb.BodyChange, text []byte) []byte {
	plan, err := compileJSON(b)
	check(t, err)
	got, err := plan.apply(text)
	if (err == nil) != json.Valid(text) || err == nil && !json.Valid(got) {
		t.Fatalf("with %v, %q became %q, %v", b, text, got, err)
	}
	return got
}

func TestJSON_MatchesTheModel(t *testing.T) {
	for seed := range uint64(5000) {
		g := generator{rand.New(rand.NewPCG(seed, 0))}
		b, text := g.change(), []byte(g.document(4))
		got, want := applyChecked(t, b, text), modelEdit(b, decodeJSON(t, text), "")
		if len(b.GetPick()) > 0 {
			want = modelPick(b, want, true)
		}
		if !reflect.DeepEqual(decodeJSON(t, got), want) {
			t.Fatalf("seed %d: with %v, %s became %s, want %v", seed, b, text, got, want)
		}
		applyChecked(t, b, text[:g.IntN(len(text))])
		const damage = "{}[],:\"\\0-.e \x00"
		text[g.IntN(len(text))] = damage[g.IntN(len(damage))]
		applyChecked(t, b, text)
	}
}

func FuzzJSON(f *testing.F) {
	f.Add(uint64(1), []byte(`{"a": [{"b": -1.0e3, "\u0061": null}], "b": "\n", "a": {}}`))
	f.Fuzz(func(t *testing.T, seed uint64, text []byte) {
		applyChecked(t, generator{rand.New(rand.NewPCG(seed, 0))}.change(), text[:min(len(text), 2*maxDepth)])
	})
}

func TestJSON_Messages(t *testing.T) {
	nested := func(n int) string { return strings.Repeat("[", n) + "1" + strings.Repeat("]", n) }
	const drop = `drop: "a"`
	long, many, largest := strings.Repeat("n", 1000), "["+strings.Repeat(`{"a":1},`, 10_000)+"1]", strings.Repeat("1", maxJSON)
	for _, c := range []struct {
		name, change, body, want string
		end                      error
		request, response        int
	}{
		{"empty arrays and digits", drop, `{"b": [], "a": 1, "c": {}, "d": 1.10}`, `{"b": [], "c": {}, "d": 1.10}`, nil, 200, 200},
		{"repeated names", drop, `{"a":1,"b":2,"\u0061":3}`, `{"b":2}`, nil, 200, 200},
		{"empty", drop, "", "", nil, 200, 200},
		{"deepest", drop, nested(maxDepth), nested(maxDepth), nil, 200, 200},
		{"too deep", drop, nested(maxDepth + 1), "", nil, 400, 502},
		{"largest", drop, largest, largest, nil, 200, 200},
		{"too large", drop, largest + "1", "", nil, 413, 500},
		{"expanded by rename", fmt.Sprintf(`rename {key: "a" value: %q}`, long), many, "", nil, 413, 500},
		{"expanded by pick", fmt.Sprintf(`pick {key: %q value: "a"}`, long), many, "", nil, 413, 500},
		{"truncated", drop, "12", "", io.ErrUnexpectedEOF, 0, 502},
	} {
		for side, status := range map[string]int{"request": c.request, "response": c.response} {
			t.Run(c.name+" "+side, func(t *testing.T) {
				serve := chain(t, fmt.Sprintf("transform {%s {body {%s}}}", side, c.change), echo, Response, Request)
				res := serve(request(t, &stream{c.body, c.end}, "content-type: Application/JSON", "cache-control: max-age=9"))
				equal(t, "cacheable", res.Header.Get("cache-control") != "", status == 200)
				if equal(t, "status", res.Status, status); status == 200 {
					equal(t, "body", read(t, res.Body), c.want)
				}
			})
		}
	}
}
