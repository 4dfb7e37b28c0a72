// Package fuzzing supplies and screens the inputs of fuzz targets. It has no state.
package fuzzing

import (
	"go/scanner"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"supercluster/test/testutil/testio"
)

// Seeds returns the string literals in the tests of the current package that match a regular
// expression, so that each case of a table test is also a seed.
func Seeds(f *testing.F, pattern string) []string {
	f.Helper()
	return SeedsIn(f, ".", pattern)
}

// SeedsIn is Seeds for the package in a directory.
func SeedsIn(f testing.TB, directory, pattern string) (all []string) {
	f.Helper()
	wanted := regexp.MustCompile(pattern)
	files, _ := filepath.Glob(filepath.Join(directory, "*_test.go")) // fails only for a malformed pattern
	for _, file := range files {
		source := testio.ReadFile(f, file)
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(file, -1, len(source)), source, nil, 0)
		for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
			if text, err := strconv.Unquote(literal); err == nil && text != pattern && wanted.MatchString(text) {
				all = append(all, text)
			}
		}
	}
	if len(all) == 0 {
		f.Fatalf("no string in the tests matches %s", pattern)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

var looseDot = regexp.MustCompile(`(?i)\.([^\w*+(]|$)|\\x2e`)

// MayLeaveDirectory reports whether a configuration of NGINX or HAProxy could spell the path element
// `..`, directly or through quotes, escapes and variables.
func MayLeaveDirectory(config string) bool { return looseDot.MatchString(config) }
