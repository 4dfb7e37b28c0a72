// Package lazy compiles the patterns of the importers on first use, so that other commands do not pay
// for them at startup. It is safe for concurrent use.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles an expression once. The expression must consist of literals,
// so that a lint test can verify it.
func Regexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
