package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// The tables of kinds: what Apply needs of each, and what its records mean.
var kindTables = [...]string{"region/record/kind.go", "registry/kinds.go"}

// TestKinds_StandInTheirTables holds everything that is said of each kind to the two tables: a switch or a map elsewhere is what the next kind
// would be forgotten in.
func TestKinds_StandInTheirTables(t *testing.T) {
	tr, _ := loadAll(t)
	var kinds []string
	for _, f := range tr.files {
		if f.path == kindTables[0] {
			kinds = slices.DeleteFunc(constants(f.ast, "Kind"), func(name string) bool { return !strings.HasPrefix(name, "Kind") })
		}
	}
	if len(kinds) < 14 {
		t.Fatalf("found only the kinds %v", kinds)
	}
	for _, f := range tr.files {
		switch {
		case slices.Contains(kindTables[:], f.path):
			for _, kind := range kinds {
				if !slices.Contains(keys(f.ast), kind) {
					t.Errorf("%s has no row for %s", f.path, kind)
				}
			}
		case f.path == "upgrade/normalize/normalize.go": // it lists what past releases stored, so no new kind belongs there
		case !f.test:
			for _, pos := range kindLists(f.ast, kinds) {
				t.Errorf("%s:%d: what is said of each kind belongs into its row in %s or %s", f.path, tr.fset.Position(pos).Line, kindTables[0], kindTables[1])
			}
		}
	}
}

// keys lists the names that stand as keys in literals.
func keys(f *ast.File) (names []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		if kv, ok := n.(*ast.KeyValueExpr); ok {
			names = append(names, lastName(kv.Key))
		}
		return true
	})
	return names
}

// kindLists finds switches with a case, and literals with a key or the value of a key, that is a kind of records.
func kindLists(f *ast.File, kinds []string) (found []token.Pos) {
	isKind := func(e ast.Expr) bool {
		if sel, ok := e.(*ast.SelectorExpr); ok {
			x, ok := sel.X.(*ast.Ident)
			return ok && (x.Name == "record" || x.Name == "access") && slices.Contains(kinds, sel.Sel.Name)
		}
		name, ok := e.(*ast.Ident)
		return ok && f.Name.Name == "record" && slices.Contains(kinds, name.Name)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CaseClause:
			if slices.ContainsFunc(n.List, isKind) {
				found = append(found, n.Pos())
			}
		case *ast.CompositeLit:
			_, isMap := n.Type.(*ast.MapType)
			_, isArray := n.Type.(*ast.ArrayType)
			if (isMap || isArray) && slices.ContainsFunc(n.Elts, func(e ast.Expr) bool {
				kv, ok := e.(*ast.KeyValueExpr)
				return ok && (isKind(kv.Key) || isKind(kv.Value))
			}) {
				found = append(found, n.Pos())
			}
		}
		return true
	})
	return found
}

func TestKindLists(t *testing.T) {
	for text, want := range map[string]int{
		"func f() { switch k { case record.KindRoute: case 5, record.KindConfig: } }": 2,
		"var m = map[record.Kind]string{record.KindRoute: `r`}":                       1,
		"var m = map[string]record.Kind{`r`: access.KindRoute}":                       1,
		"var a = [...]string{record.KindRoute: `r`}":                                  1,
		"var k = record.Key{Kind: record.KindRoute}":                                  0,
		"var l = []record.Kind{record.KindRoute}":                                     0,
		"func f() { switch { case k == record.KindRoute: } }":                         0,
		"func f() { switch k { case other.KindRoute, KindRoute: } }":                  0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "p.go", "package p\n"+text, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(kindLists(f, []string{"KindRoute", "KindConfig"})); got != want {
			t.Errorf("%s: %d found, want %d", text, got, want)
		}
	}
}
