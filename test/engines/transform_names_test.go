package engines

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// odd are parts of names that would mean something in JSON, in Lua or in the path of a field.
var odd = []string{`"`, `\`, "\n", "\r\n", ".", "]]", "]=]", "--", "%d", "%", "'", "$", "ü", "\u2028", "😀", "\x7f", "\x01", " ", "a", "b", "0", "end", `\u0061`, "\\n"}

type names struct{ *rand.Rand }

func (r names) name() string {
	s := ""
	for range 1 + r.IntN(3) {
		s += odd[r.IntN(len(odd))]
	}
	return s
}

func (r names) pick(from []string) string { return from[r.IntN(len(from))] }

// document makes a value with fields of some names.
func (r names) document(from []string, depth int) any {
	switch kind := r.IntN(5); {
	case depth == 0 || kind == 0:
		return []any{r.name(), json.Number("1.50"), json.Number("12345678901234567890"), nil, true}[r.IntN(5)]
	case kind == 1:
		list := []any{}
		for range r.IntN(4) {
			list = append(list, r.document(from, depth-1))
		}
		return list
	default:
		object := map[string]any{}
		for range r.IntN(6) {
			object[r.pick(from)] = r.document(from, depth-1)
		}
		return object
	}
}

// fieldPath writes the names on the way to a field as a policy does.
func fieldPath(names ...string) string {
	for i := range names {
		names[i] = strings.NewReplacer(`\`, `\\`, `.`, `\.`).Replace(names[i])
	}
	return strings.Join(names, ".")
}

// edited is what a body should be. at is the path of the value.
func edited(b *pb.BodyChange, v any, at string) any {
	switch v := v.(type) {
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = edited(b, v[i], at)
		}
		return list
	case map[string]any:
		object, renamed := map[string]any{}, map[string]any{}
		for name, inner := range v {
			path := strings.TrimPrefix(at+"."+fieldPath(name), ".")
			if strings.Contains("\x00"+strings.Join(b.GetDrop(), "\x00")+"\x00", "\x00"+path+"\x00") {
				continue
			}
			inner = edited(b, inner, path)
			if to, ok := b.GetRename()[path]; ok {
				renamed[to] = inner
			} else {
				object[name] = inner
			}
		}
		for name, inner := range renamed {
			object[name] = inner
		}
		return object
	}
	return v
}

// Names of fields are data for the script that changes bodies, whatever is in them.
func TestEnvoy_NamesOfFieldsAreText(t *testing.T) {
	envoyBinary(t)
	const policies, documents = 10, 50
	r := newRegistry(t)
	r.Register(t, "web", runMirror(t))
	all, known := make([]*pb.BodyChange, policies), make([][]string, policies)
	for seed := range all {
		random := names{rand.New(rand.NewPCG(uint64(seed), 0))}
		for range 8 {
			known[seed] = append(known[seed], random.name())
		}
		one := func() string { return random.pick(known[seed]) }
		b := &pb.BodyChange{Drop: []string{fieldPath(one()), fieldPath(one(), one())}, Rename: map[string]string{}}
		b.Rename[fieldPath(one())] = one()
		b.Rename[fieldPath(one(), one())] = random.name()
		all[seed] = b
		r.transform(t, fmt.Sprint("p", seed), "web", &pb.Transform{Request: &pb.MessageChange{Body: b}})
	}
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/p0"); return code == 200 })
	changed := 0
	for seed, b := range all {
		random := names{rand.New(rand.NewPCG(uint64(seed), 1))}
		for range documents {
			document := random.document(known[seed], 4)
			sent, err := json.Marshal(document)
			if err != nil {
				t.Fatal(err)
			}
			res, body := e.exchange("POST", fmt.Sprint("/p", seed), string(sent), jsonType)
			d := json.NewDecoder(strings.NewReader(body))
			d.UseNumber()
			var got any
			if err := d.Decode(&got); err != nil || res.StatusCode != 200 {
				t.Fatalf("seed %d: %s became %d %s", seed, sent, res.StatusCode, body)
			}
			if want := edited(b, document, ""); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: with %v\n%s became\n%s, want\n%q", seed, b, sent, body, want)
			}
			if body != string(sent) {
				changed++
			}
		}
	}
	if changed < policies*documents/10 {
		t.Errorf("only %d documents changed", changed)
	}
	requireNoNacks(t, s)
}
