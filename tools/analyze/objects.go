package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"

	"golang.org/x/tools/go/analysis"
)

// objects sets ast.Ident.Obj, which staticcheck neither sets nor reads. Without it, ineffassign, errorlint and
// several checks of vet miss faults or report correct code.
var objects = &analysis.Analyzer{Name: "objects", Doc: "resolve identifiers as the parser does", Run: resolveObjects}

// resolveObjects parses each file again, and transfers the objects to the nodes that have type information.
func resolveObjects(pass *analysis.Pass) (any, error) {
	for _, file := range pass.Files {
		resolved, err := parser.ParseFile(token.NewFileSet(), fileName(pass, file), nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		from, to := slices.Collect(ast.Preorder(resolved)), slices.Collect(ast.Preorder(file))
		if len(from) != len(to) {
			return nil, fmt.Errorf("%s changed during the analysis", fileName(pass, file))
		}
		original := make(map[any]ast.Node, len(from))
		for i, n := range from {
			original[n] = to[i]
		}
		for i, n := range from {
			if id, ok := n.(*ast.Ident); ok && id.Obj != nil {
				if declaration, ok := original[id.Obj.Decl]; ok {
					id.Obj.Decl = declaration
				}
				to[i].(*ast.Ident).Obj = id.Obj
			}
		}
	}
	return nil, nil
}
