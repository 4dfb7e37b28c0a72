package lint

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	// styledSince is release 0.4.0, whose code is older than the rules in this file. Do not move it with a release.
	styledSince = "e347c32"
	// maxColumns counts a tab as one column.
	maxColumns = 140

	longLine       = "the line has more than 140 columns"
	untestedHeader = "the condition does not test the result of the statement before it: move the statement to its own line"
)

// A line is old if any Go file of the release has its text, so code that moves stays old.
func TestNewCode_Style(t *testing.T) {
	if exec.Command("git", "cat-file", "-e", styledSince+"^{commit}").Run() != nil {
		t.Skipf("SKIP: this clone does not have commit %s: run `git fetch --unshallow`", styledSince)
	}
	git := func(args ...string) string {
		out, err := exec.Command("git", append([]string{"-C", root}, args...)...).Output()
		if err != nil {
			t.Fatalf("git %v: %v", args, err)
		}
		return string(out)
	}
	old := lineSet(git("grep", "-h", "--no-color", "--no-line-number", "--no-column", "", styledSince, "--", "*.go"))
	for path := range strings.Lines(git("ls-files", "--cached", "--others", "--exclude-standard", "*.go")) {
		path = strings.TrimSpace(path)
		source, err := os.ReadFile(filepath.Join(root, path))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but still in the index
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range styleProblems(t, path, string(source), old) {
			t.Errorf("%s:%d: %s", path, p.line, p.message)
		}
	}
}

func lineSet(text string) map[string]bool {
	set := map[string]bool{}
	for line := range strings.Lines(text) {
		set[normalizeSpace(line)] = true
	}
	return set
}

func normalizeSpace(line string) string { return strings.Join(strings.Fields(line), " ") }

type styleProblem struct {
	line    int
	message string
}

// styleProblems checks the lines of a file that are not in old.
func styleProblems(t *testing.T, path, source string, old map[string]bool) (problems []styleProblem) {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	if ast.IsGenerated(file) {
		return nil
	}
	lines := strings.Split(source, "\n")
	for i, line := range lines {
		if utf8.RuneCountInString(line) > maxColumns {
			problems = append(problems, styleProblem{i + 1, longLine})
		}
	}
	for n := range ast.Preorder(file) {
		if s, ok := n.(*ast.IfStmt); ok && s.Init != nil && !testsHeader(s) {
			problems = append(problems, styleProblem{fset.PositionFor(s.Pos(), false).Line, untestedHeader})
		}
	}
	return slices.DeleteFunc(problems, func(p styleProblem) bool { return old[normalizeSpace(lines[p.line-1])] })
}

// testsHeader reports whether the condition of s uses something that the statement in its header assigns.
func testsHeader(s *ast.IfStmt) bool {
	var assigned []ast.Expr
	switch header := s.Init.(type) {
	case *ast.AssignStmt:
		assigned = header.Lhs
	case *ast.IncDecStmt:
		assigned = []ast.Expr{header.X}
	}
	fields := map[ast.Node]bool{} // the err in x.err is not the variable err
	for n := range ast.Preorder(s.Cond) {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			fields[selector.Sel] = true
		}
		used, ok := n.(ast.Expr)
		if ok && !fields[n] && slices.ContainsFunc(assigned, func(e ast.Expr) bool { return types.ExprString(e) == types.ExprString(used) }) {
			return true
		}
	}
	return false
}

func TestStyleProblems(t *testing.T) {
	oldComment := "// " + strings.Repeat("old ", maxColumns)
	old := lineSet("\tif  old();\tok {}\n" + oldComment)
	for line, want := range map[string]string{
		"if ok {}":                            "",
		"if err := f(); err != nil {}":        "",
		"if _, ok = m[k]; done && !ok {}":     "",
		"if p.all[i] = f(); p.all[i].ok() {}": "",
		"if n++; n > 3 {}":                    "",
		"\t\tif old(); ok {}":                 "",
		"if p.report(); err != nil {}":        untestedHeader,
		"if p.report(); p.failed {}":          untestedHeader,
		"if n++; ok {}":                       untestedHeader,
		"if c <- 1; ok {}":                    untestedHeader,
		"if x := f(); ok { use(x) }":          untestedHeader,
		"if p.a = 1; p.b {}":                  untestedHeader,
		"if err = f(); p.err != nil {}":       untestedHeader,
		"if a {} else if f(); b {}":           untestedHeader,

		"\t\t" + oldComment:                        "",
		oldComment + "changed":                     longLine,
		"\t//" + strings.Repeat("é", maxColumns-3): "",
		"\t//" + strings.Repeat("é", maxColumns-2): longLine,
	} {
		var problems []styleProblem
		if want != "" {
			problems = []styleProblem{{3, want}}
		}
		source := "package p\nfunc f() {\n" + line + "\n}\n"
		if got := styleProblems(t, "p.go", source, old); !slices.Equal(got, problems) {
			t.Errorf("%s: got %v, want %v", line, got, problems)
		}
		if got := styleProblems(t, "p.go", "// Code generated by a test. DO NOT EDIT.\n"+source, old); len(got) > 0 {
			t.Errorf("%s: got %v in a generated file", line, got)
		}
	}
}
