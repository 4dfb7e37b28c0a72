package lint

import (
	"go/ast"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

// rpcs lists every method of api/proto as Service/Method.
func rpcs(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "api", "proto", "supercluster", "v1", "*.proto"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no .proto files: %v", err)
	}
	line := regexp.MustCompile(`^\s*(service|rpc)\s+(\w+)`)
	var all []string
	for _, path := range files {
		text := testio.ReadFile(t, path)
		service := ""
		for _, l := range strings.Split(string(text), "\n") {
			switch m := line.FindStringSubmatch(l); {
			case m == nil:
			case m[1] == "service":
				service = m[2]
			default:
				all = append(all, service+"/"+m[2])
			}
		}
	}
	return all
}

// servicesFiles list the services of the native API with their authorization rows.
var servicesFiles = []string{
	"api/native/services.go", "api/native/federation.go", "api/native/consumers.go", "api/kv/rows.go", "api/discovery/service.go",
	"registry/timeline/timelineapi/service.go", "api/internal/batches/service.go",
	"api/internal/applyset/service.go",
	"federation/drain/drainapi/service.go", "api/internal/move/service.go",
	"federation/overrides/overrideapi/service.go", "federation/readiness/readinessapi/service.go",
}

// Every RPC has exactly one authorization row, and every row belongs to an RPC. The test reads the
// proto files, so it also finds a service that is not registered at all.
func TestTables_EveryRPCHasARow(t *testing.T) {
	tr, _ := loadAll(t)
	rows := authorizationRows(t, tr)
	for _, rpc := range rpcs(t) {
		fields, ok := rows[rpc]
		hasKind := ok && (strings.HasPrefix(fields[1], "Kind") || fields[1] == "nil") // nil: it depends on the request
		switch {
		case !ok:
			t.Errorf("%s has no row in %s", rpc, servicesFiles)
		case !strings.HasPrefix(fields[0], "Verb") || !hasKind || !strings.HasPrefix(fields[2], "Class"):
			t.Errorf("the row of %s has %v, want a verb, a kind and a quota class", rpc, fields)
		}
		delete(rows, rpc)
	}
	for rpc := range rows {
		t.Errorf("%s has a row in %s, but no proto file declares it", rpc, servicesFiles)
	}
}

// authorizationRows maps Service/Method to the remaining arguments of its rpc.Row call. A row belongs
// to the service whose descriptor precedes it in the file.
func authorizationRows(t *testing.T, tr *tree) map[string][]string {
	t.Helper()
	rows, service := map[string][]string{}, ""
	for _, f := range tr.files {
		if !slices.Contains(servicesFiles, f.path) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && strings.HasSuffix(sel.Sel.Name, "_ServiceDesc") {
				service = strings.TrimSuffix(sel.Sel.Name, "_ServiceDesc")
			}
			call, ok := n.(*ast.CallExpr)
			if !ok || lastName(call.Fun) != "Row" || len(call.Args) < 4 {
				return true
			}
			name, ok := call.Args[0].(*ast.BasicLit)
			if !ok {
				t.Fatalf("a row of %s has a method name that is not a string literal", service)
			}
			rpc := service + "/" + strings.Trim(name.Value, `"`)
			if rows[rpc] != nil {
				t.Errorf("%s has more than one row", rpc)
			}
			for _, e := range call.Args[1:] {
				rows[rpc] = append(rows[rpc], lastName(e))
			}
			return true
		})
	}
	return rows
}

// lastName is the identifier of an expression, without its package.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.Ident:
		return e.Name
	default:
		return ""
	}
}

// Every error kind has a mapping.
func TestTables_EveryKindIsMapped(t *testing.T) {
	tr, _ := loadAll(t)
	kinds, mapped := map[string]bool{}, map[string]bool{}
	for _, f := range tr.files {
		switch f.path {
		case "internal/base/fault/fault.go":
			for _, name := range constants(f.ast, "Kind") {
				kinds[name] = true
			}
		case "api/status/table.go":
			ast.Inspect(f.ast, func(n ast.Node) bool {
				if kv, ok := n.(*ast.KeyValueExpr); ok {
					mapped[lastName(kv.Key)] = true
				}
				return true
			})
		}
	}
	delete(kinds, "kindEnd")
	if len(kinds) < 20 {
		t.Fatalf("found only %d kinds", len(kinds))
	}
	for kind := range kinds {
		if !mapped[kind] {
			t.Errorf("fault.%s has no row in the table of api/status/table.go", kind)
		}
	}
}

// constants lists the names of the constant block whose first entry has a type.
func constants(f *ast.File, typeName string) []string {
	var names []string
	for _, decl := range f.Decls {
		gen, ok := decl.(*ast.GenDecl)
		if !ok || len(gen.Specs) == 0 {
			continue
		}
		first, ok := gen.Specs[0].(*ast.ValueSpec)
		if !ok || lastName(first.Type) != typeName {
			continue
		}
		for _, spec := range gen.Specs {
			for _, name := range spec.(*ast.ValueSpec).Names {
				names = append(names, name.Name)
			}
		}
	}
	return names
}
