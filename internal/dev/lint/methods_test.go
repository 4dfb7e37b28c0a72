package lint

import (
	"go/ast"
	"testing"
)

// methodCeilings limits the types that most features touch. Lower a ceiling when its type shrinks.
var methodCeilings = []struct {
	pkg, name string
	ceiling   int
}{
	{"region/state", "machine", 221},
	{"xds", "session", 77},
	{"registry", "View", 104},
	{"api/server", "Server", 93},
	{"cmd/supercluster", "process", 90},
}

func TestCentralTypes_DoNotGrow(t *testing.T) {
	tr, _ := loadAll(t)
	for _, c := range methodCeilings {
		n := 0
		for _, f := range tr.files {
			if f.pkg == c.pkg && !f.test {
				n += countMethods(f.ast, c.name)
			}
		}
		switch {
		case n == 0:
			t.Errorf("%s.%s has no methods: update its row in methodCeilings", c.pkg, c.name)
		case n > c.ceiling:
			t.Errorf("%s.%s has %d methods, and may have %d: give the feature its own type", c.pkg, c.name, n, c.ceiling)
		}
	}
}

// countMethods counts the methods that a file declares on a type or on a pointer to it.
func countMethods(f *ast.File, typeName string) (n int) {
	for _, decl := range f.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok || fn.Recv == nil {
			continue
		}
		receiver := fn.Recv.List[0].Type
		if pointer, ok := receiver.(*ast.StarExpr); ok {
			receiver = pointer.X
		}
		if name, ok := receiver.(*ast.Ident); ok && name.Name == typeName {
			n++
		}
	}
	return n
}
