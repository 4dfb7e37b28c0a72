package lint

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mechanisms recognizes the calls that a second version of a shared mechanism would make. Each rule must
// match in every file that it allows, so neither its pattern nor its list can go out of date.
var mechanisms = []struct {
	use     string
	call    *regexp.Regexp
	allowed []string
}{
	{"internal/base/atomicfile", regexp.MustCompile(`^os\.Rename\(`), []string{
		"internal/base/atomicfile/atomicfile.go",
		"secrets/tlsfiles/write.go", // renames two files before it syncs
		"api/adminsocket/socket.go", // moves a socket
	}},
	{"retry.Backoff", regexp.MustCompile(`(?i)^min\((max\(|cmp\.Or\()?(2 \* \S*(pause|wait|delay|backoff|retry|limit),|\S*(pause|wait|delay|backoff|retry) (\* 2,|<<))`), []string{
		"registry/discovery/write.go", // doubles the size of a batch
	}},
	{"sourcelimit.Source", regexp.MustCompile(`\.Prefix\((64|min\(.*, 64\))\)$`), []string{"internal/security/sourcelimit/sourcelimit.go"}},
	{"overlap.Search", regexp.MustCompile(`^conversion\.Advance\(`), []string{"migrate/internal/overlap/overlap.go"}},
}

// eachCall visits the calls of functions with some names in the code of the product.
func eachCall(t *testing.T, names string, visit func(path string, call *ast.CallExpr)) {
	tr, fl := loadAll(t)
	wanted := strings.Fields(names)
	for _, f := range tr.files {
		if row, _ := fl.of(f.pkg); f.test || f.generated() || row.floor == "side" {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			if call, ok := n.(*ast.CallExpr); ok && slices.Contains(wanted, lastName(call.Fun)) {
				visit(f.path, call)
			}
		}
	}
}

func TestMechanisms_HaveOneVersion(t *testing.T) {
	matched := map[[2]string]bool{}
	eachCall(t, "Rename min Prefix Advance", func(path string, call *ast.CallExpr) {
		text := types.ExprString(call)
		for _, m := range mechanisms {
			if m.call.MatchString(text) {
				if matched[[2]string{m.use, path}] = true; !slices.Contains(m.allowed, path) {
					t.Errorf("%s: use %s instead of %s", path, m.use, text)
				}
			}
		}
	})
	for _, m := range mechanisms {
		for _, path := range m.allowed {
			if !matched[[2]string{m.use, path}] {
				t.Errorf("%s no longer needs its exception from %s", path, m.use)
			}
		}
	}
}

// stateMachineUsers are the packages that can call the state machine directly.
var stateMachineUsers = []string{
	"test/testutil/memregion",
	"region", "region/state", "region/store", // test the state machine and its storage
	"registry",        // memregion imports it
	"federation/feed", // disables rules of the state machine, to show that they are necessary
}

func TestMechanisms_TestsShareOneRegion(t *testing.T) {
	tr, _ := loadAll(t)
	var callers []string
	for _, f := range tr.files {
		if !slices.Contains(imports(f.ast), module+"region/state") {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			if call, ok := n.(*ast.CallExpr); ok && strings.HasPrefix(types.ExprString(call.Fun), "state.Apply") {
				callers = append(callers, f.pkg)
			}
		}
	}
	for _, pkg := range difference(callers, stateMachineUsers) {
		t.Errorf("%s: use test/testutil/memregion instead of state.Apply", pkg)
	}
	for _, pkg := range difference(stateMachineUsers, callers) {
		t.Errorf("%s no longer needs its exception from memregion", pkg)
	}
}

// An invalid pattern would otherwise panic only when it is first used.
func TestLazyPatterns_Compile(t *testing.T) {
	eachCall(t, "Regexp", func(path string, call *ast.CallExpr) {
		if types.ExprString(call.Fun) != "lazy.Regexp" {
			return
		}
		pattern, err := types.Eval(token.NewFileSet(), nil, token.NoPos, types.ExprString(call.Args[0]))
		if err == nil {
			_, err = regexp.Compile(constant.StringVal(pattern.Value))
		}
		if err != nil {
			t.Errorf("%s: %v", path, err)
		}
	})
}
