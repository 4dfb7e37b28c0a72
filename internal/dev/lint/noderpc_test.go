package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strconv"
	"testing"
)

// nodeRPCList is the package that lists the method numbers of the node channel.
const nodeRPCList = "region/noderpc"

func TestNodeRPC_NumbersAreUniqueAndInOneList(t *testing.T) {
	tr, _ := loadAll(t)
	listed := map[uint64]string{}
	for _, f := range tr.files {
		if f.test || f.generated() {
			continue
		}
		for _, problem := range nodeRPCProblems(f.pkg, f.ast, listed) {
			t.Errorf("%s: %s", f.path, problem)
		}
	}
	if len(listed) == 0 {
		t.Errorf("found no method numbers in %s", nodeRPCList)
	}
}

func TestNodeRPCProblems(t *testing.T) {
	for _, tt := range []struct {
		pkg, source string
		want        int
	}{
		{nodeRPCList, "const (A uint8 = 1; B uint8 = 2)", 0},
		{nodeRPCList, "const (A uint8 = 10; B uint8 = 0xa)", 1},
		{nodeRPCList, "const (A uint8 = iota; B)", 2},
		{"health", "const HeartbeatMethod = noderpc.Heartbeats", 0},
		{"health", "const HeartbeatMethod uint8 = 2", 1},
		{"health", "const methodNext = noderpc.Heartbeats + 1", 1},
		{"health", "const Method = uint8(2)", 1},
		{"health", "const (MethodA uint8 = iota; MethodB)", 1},
		{"health", `const methodName = "GET"`, 0},
		{"health", "func f() { r.Handle(noderpc.Ask, h); r.Call(ctx, node, MethodAsk, nil) }", 0},
		{"health", "func f() { r.Handle(7, h); r.Call(ctx, node, 7, nil) }", 2},
		{"node", "var f = feature{rpcs: rpcs{noderpc.Ask: h, 7: h}}", 1},
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "p.go", "package p\n"+tt.source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := nodeRPCProblems(tt.pkg, f, map[uint64]string{}); len(got) != tt.want {
			t.Errorf("%s: got %q, want %d problems", tt.source, got, tt.want)
		}
	}
}

var (
	// methodConstant matches the names that packages use for methods of the node channel.
	methodConstant = regexp.MustCompile(`^[mM]ethod([A-Z]|$)|Method$`)
	// methodArgument maps the functions of the node channel to the position of the method.
	methodArgument = map[string]int{"Handle": 0, "Call": 2, "CallAsGuest": 3}
)

// nodeRPCProblems checks a file of a package. It adds the numbers of nodeRPCList to listed.
func nodeRPCProblems(pkg string, f *ast.File, listed map[uint64]string) (problems []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			for i, name := range n.Names {
				var value ast.Expr
				if i < len(n.Values) {
					value = n.Values[i]
				}
				if pkg == nodeRPCList {
					problems = append(problems, listNumber(name.Name, value, listed)...)
				} else if methodConstant.MatchString(name.Name) && isNumber(value) {
					problems = append(problems, name.Name+" declares a method number: use a constant of "+nodeRPCList)
				}
			}
		case *ast.CompositeLit:
			for _, e := range n.Elts {
				if kv, ok := e.(*ast.KeyValueExpr); ok && lastName(n.Type) == "rpcs" && isNumber(kv.Key) {
					problems = append(problems, "a feature has a method number: use a constant of "+nodeRPCList)
				}
			}
		case *ast.CallExpr:
			if at, ok := methodArgument[lastName(n.Fun)]; ok && at < len(n.Args) && isNumber(n.Args[at]) {
				problems = append(problems, lastName(n.Fun)+" is called with a method number: use a constant of "+nodeRPCList)
			}
		}
		return true
	})
	return problems
}

// listNumber adds a constant of nodeRPCList to listed, unless its value is invalid or in use.
func listNumber(name string, value ast.Expr, listed map[uint64]string) []string {
	text := ""
	if literal, ok := value.(*ast.BasicLit); ok {
		text = literal.Value
	}
	number, err := strconv.ParseUint(text, 0, 8)
	if err != nil {
		return []string{name + " must be an integer literal from 0 to 255"}
	}
	if other, used := listed[number]; used {
		return []string{fmt.Sprintf("%s and %s have the same method number %d", other, name, number)}
	}
	listed[number] = name
	return nil
}

// isNumber reports whether an expression is built from an integer literal or iota.
func isNumber(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return e.Kind == token.INT
	case *ast.Ident:
		return e.Name == "iota"
	case *ast.BinaryExpr:
		return isNumber(e.X) || isNumber(e.Y)
	case *ast.CallExpr:
		name := lastName(e.Fun)
		return (name == "uint8" || name == "byte") && isNumber(e.Args[0])
	}
	return false
}
