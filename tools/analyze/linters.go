package main

import (
	"cmp"
	"go/ast"
	"go/token"
	"log"
	"os"
	"regexp"
	"sync"

	"codeberg.org/polyfloyd/go-errorlint/errorlint"
	"github.com/charithe/durationcheck"
	"github.com/golangci/misspell"
	"github.com/golangci/unconvert"
	"github.com/gordonklaus/ineffassign/pkg/ineffassign"
	"github.com/karamaru-alpha/copyloopvar"
	"github.com/kisielk/errcheck/errcheck"
	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/packages"
)

// newCodeLinters returns the linters that apply only to new code. They have the default settings of golangci-lint.
func newCodeLinters() []*analysis.Analyzer {
	wrapping := errorlint.NewAnalyzer()
	if err := wrapping.Flags.Set("errorf", "true"); err != nil {
		log.Fatal(err)
	}
	return []*analysis.Analyzer{
		copyloopvar.NewAnalyzer(), durationcheck.Analyzer, ineffassign.Analyzer, wrapping,
		{Name: "errcheck", Doc: "report unchecked errors", Run: checkErrors},
		{Name: "misspell", Doc: "report misspelled words", Run: checkSpelling},
		{Name: "unconvert", Doc: "report unnecessary conversions", Run: checkConversions},
	}
}

// needsNoCheck matches the functions whose errors may be ignored, as in golangci-lint's preset std-error-handling.
var needsNoCheck = regexp.MustCompile(`(?i)^((os\.)?std(out|err)\..*|.*Close|.*Flush|os\.Remove(All)?|.*print(f|ln)?|os\.(Un)?Setenv)$`)

func checkErrors(pass *analysis.Pass) (any, error) {
	checker := errcheck.Checker{
		Exclusions: errcheck.Exclusions{BlankAssignments: true, TypeAssertions: true, Symbols: errcheck.DefaultExcludedSymbols},
	}
	result := checker.CheckPackage(&packages.Package{Fset: pass.Fset, Syntax: pass.Files, Types: pass.Pkg, TypesInfo: pass.TypesInfo})
	for _, e := range result.UncheckedErrors {
		if name := cmp.Or(e.SelectorName, e.FuncName, "this expression"); !needsNoCheck.MatchString(name) {
			reportAt(pass, e.Pos, "the error of "+name+" is not checked")
		}
	}
	return nil, nil
}

var dictionary = sync.OnceValue(misspell.New)

func checkSpelling(pass *analysis.Pass) (any, error) {
	for _, f := range pass.Files {
		if ast.IsGenerated(f) {
			continue
		}
		text, err := os.ReadFile(fileName(pass, f))
		if err != nil {
			return nil, err
		}
		_, mistakes := dictionary().Replace(string(text))
		for _, m := range mistakes {
			pass.Reportf(pass.Fset.File(f.Pos()).LineStart(m.Line)+token.Pos(m.Column), "%q is a misspelling of %q", m.Original, m.Corrected)
		}
	}
	return nil, nil
}

func checkConversions(pass *analysis.Pass) (any, error) {
	for _, at := range unconvert.Run(pass) {
		reportAt(pass, at, "unnecessary conversion")
	}
	return nil, nil
}

func reportAt(pass *analysis.Pass, at token.Position, message string) {
	for _, f := range pass.Files {
		if fileName(pass, f) == at.Filename {
			pass.Report(analysis.Diagnostic{Pos: pass.Fset.File(f.Pos()).LineStart(at.Line) + token.Pos(at.Column-1), Message: message})
		}
	}
}
