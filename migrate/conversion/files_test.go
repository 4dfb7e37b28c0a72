package conversion

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func readBack(t *testing.T, r *Result, scope document.Scope) (all []proto.Message) {
	t.Helper()
	files, err := r.Files(scope)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		documents, err := document.Parse(f.Name, f.Data)
		if err != nil {
			t.Fatalf("%v\n%s", err, f.Data)
		}
		for _, d := range documents {
			p, err := d.Prepare(document.Scope{})
			if err != nil {
				t.Fatalf("%v\n%s", err, f.Data)
			}
			all = append(all, p.Message)
		}
	}
	return all
}

func TestFiles_Layout(t *testing.T) {
	r := &Result{}
	location := r.Directive(Position{"site.conf", 3}, "location /api")
	pass := r.Directive(Position{"site.conf", 4}, "proxy_pass\n\thttp://web")
	r.Add(&pb.Route{Name: "api", Hosts: []string{"*", "a.example"}, Service: "web"}, location, pass, location)
	r.Add(&pb.Instance{Service: "web", Id: "one", Address: "web", Port: 80}).Comment = "The only server."
	r.Add(&pb.Limit{Name: "api", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "api"}, Status: 503, Rates: []*pb.Rate{{Requests: 1}}})
	files, err := r.Files(document.Scope{Namespace: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	var got string
	for _, f := range files {
		got += "== " + f.Name + "\n" + string(f.Data)
	}
	const want = `== routes.yaml
# site.conf:3: location /api
# site.conf:4: proxy_pass http://web
kind: route
namespace: shop
name: api
hosts: ['*', a.example]
service: web
---
kind: limit
namespace: shop
name: api
target: {kind: route, name: api}
rates:
  - requests: 1
status: 503
== services.yaml
# The only server.
kind: instance
namespace: shop
service: web
id: one
address: web
port: 80
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// No text of the source can end a comment or change a value.
func TestFiles_KeepTextProperty(t *testing.T) {
	pieces := []string{"\n", "\r", "---", "#", "kind: route", "\u0085", "\u2028", "\ufeff", "\uffff", "\x1b", "\x7f", " ", "\t", "'", `"`, "{", ",", "é", "no", "${a}", "*", "1"}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		text := func() (s string) {
			for range 1 + random.IntN(5) {
				s += pieces[random.IntN(len(pieces))]
			}
			return s
		}
		r := &Result{}
		want := &pb.Route{Name: "a", Hosts: []string{"*"}, Answer: &pb.Answer{Status: 200, Body: text()}}
		r.Add(want, r.Directive(Position{text(), 1}, text()+"\xff")).Comment = text()
		if got := readBack(t, r, document.Scope{}); len(got) != 1 || got[0].(*pb.Route).GetAnswer().GetBody() != want.GetAnswer().GetBody() {
			t.Fatalf("seed %d: %v, want %v", seed, got, want)
		}
	}
}

func TestFiles_StayWithinTheLimitsOfApply(t *testing.T) {
	r := &Result{}
	for n := range maxFileDocuments + 1 {
		r.Add(&pb.Service{Name: fmt.Sprint("s", n)})
	}
	files, err := r.Files(document.Scope{})
	if err != nil || len(files) != 2 || files[0].Name != "services-2.yaml" || files[0].documents != 1 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for len(r.Documents) <= MaxDocuments {
		r.Add(&pb.Service{})
	}
	if _, err := r.Files(document.Scope{}); !fault.Is(err, fault.TooLarge) {
		t.Errorf("too many documents: %v", err)
	}
}

func TestWrite_ReplacesNothing(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "new", "out")
	if err := CheckDirectory(directory); err != nil {
		t.Fatal(err)
	}
	if err := Write(directory, []*File{{Name: "b.yaml", Data: []byte("first"), Private: true}}); err != nil {
		t.Fatal(err)
	}
	if err := CheckDirectory(directory); err == nil || !strings.Contains(err.Error(), "is not empty") {
		t.Errorf("a directory with a file: %v", err)
	}
	if err := Write(directory, []*File{{Name: "a.yaml"}, {Name: "b.yaml", Data: []byte("second")}}); err == nil {
		t.Error("an existing file was replaced")
	}
	entries, _ := os.ReadDir(directory)
	content, _ := os.ReadFile(filepath.Join(directory, "b.yaml"))
	if info, err := entries[0].Info(); err != nil || len(entries) != 1 || string(content) != "first" || info.Mode().Perm() != 0o600 {
		t.Errorf("the directory has %v with %q and mode %v", entries, content, info.Mode())
	}
}
