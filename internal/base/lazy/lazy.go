// Package lazy compiles patterns on first use, so that other commands, and every sidecar, do not pay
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
