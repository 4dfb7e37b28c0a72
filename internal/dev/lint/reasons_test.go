package lint

import (
	"go/ast"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// textSearch matches a search in the message or hint of an error. e and f are the usual names of a fault.Error.
var textSearch = regexp.MustCompile(
	`^(strings\.(Contains|HasPrefix|HasSuffix|Index)|\w+(\(\))?\.(MatchString|FindStringSubmatch))\(` +
		`([ef]\.(Message|Hint|Text\(\)|Error\(\))|status\.Public\(\w+\)\.Message)[,)]`)

func TestErrors_AreNotToldApartByText(t *testing.T) {
	tr, _ := loadAll(t)
	for _, f := range tr.files {
		if f.test || strings.HasPrefix(f.path, "test/") {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 0 && searchesText(call) {
				t.Errorf("%s:%d: give the error a fault.Reason, and check that instead of its text", f.path, tr.fset.Position(call.Pos()).Line)
			}
		}
	}
}

func searchesText(call *ast.CallExpr) bool {
	function, ok := call.Fun.(*ast.SelectorExpr)
	return ok && textSearch.MatchString(types.ExprString(function)+"("+types.ExprString(call.Args[0])+")")
}
