// Command analyze runs the checks of go vet, staticcheck and several other linters in one pass, so that each
// package is loaded and type-checked once. It has the flags, the cache and the //lint:ignore directives of staticcheck.
// tools/lint.sh runs it.
package main

import (
	"go/ast"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/suite/vet"
	"honnef.co/go/tools/lintcmd"
	"honnef.co/go/tools/simple"
	"honnef.co/go/tools/staticcheck"
	"honnef.co/go/tools/stylecheck"
	"honnef.co/go/tools/unused"
)

func main() {
	cmd := lintcmd.NewCommand("analyze")
	cmd.ParseFlags(os.Args[1:])
	cmd.AddAnalyzers(unused.Analyzer)
	for _, a := range slices.Concat(simple.Analyzers, staticcheck.Analyzers, stylecheck.Analyzers) {
		if !a.Doc.NonDefault { // staticcheck would run these and discard their findings
			cmd.AddAnalyzers(a)
		}
	}
	for _, a := range vet.Suite {
		switch a.Name {
		case "buildtag", "directive":
			addIgnoredFiles(a)
		}
		cmd.AddBareAnalyzers(adapt(a, func(*analysis.Pass, analysis.Diagnostic) bool { return true }))
	}
	for _, a := range newCodeLinters() {
		cmd.AddBareAnalyzers(adapt(a, inNewCode))
	}
	cmd.Run()
}

// adapt prepares a for the runner of staticcheck. It then reports only the findings that keep accepts.
func adapt(a *analysis.Analyzer, keep func(*analysis.Pass, analysis.Diagnostic) bool) *analysis.Analyzer {
	if len(a.FactTypes) == 0 { // the others also run on every dependency, and need no objects
		a.Requires = append(a.Requires, objects)
	}
	run := a.Run
	a.Run = func(pass *analysis.Pass) (any, error) {
		report := pass.Report
		pass.Report = func(d analysis.Diagnostic) {
			if keep(pass, d) {
				d.Category = "" // staticcheck drops a finding whose category is not the name of an analyzer
				report(d)
			}
		}
		return run(pass)
	}
	return a
}

// addIgnoredFiles lets a see the files that build constraints exclude, as it does under go vet.
func addIgnoredFiles(a *analysis.Analyzer) {
	run := a.Run
	a.Run = func(pass *analysis.Pass) (any, error) {
		if len(pass.Files) == 0 {
			return run(pass)
		}
		all, err := filepath.Glob(filepath.Join(filepath.Dir(fileName(pass, pass.Files[0])), "*.go"))
		if err != nil {
			return nil, err
		}
		pass.IgnoredFiles = slices.DeleteFunc(all, func(name string) bool {
			return slices.ContainsFunc(pass.Files, func(f *ast.File) bool { return fileName(pass, f) == name })
		})
		return run(pass)
	}
}

func fileName(pass *analysis.Pass, f *ast.File) string { return pass.Fset.File(f.Pos()).Name() }
