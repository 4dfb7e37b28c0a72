package engine

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/wasilibs/go-re2"
	"github.com/wasilibs/go-re2/experimental"

	"supercluster/waf/internal/prefilter"
)

// expression is the operator @rx. It searches with RE2: Go's own expressions take 7 times as long for 1 KB of text. The package that exists for this
// (coraza-wasilibs) compiles two further modules whenever a program starts, which takes 0.8 s and 40 MB also where there is no firewall.
type expression struct {
	re     *re2.Regexp
	filter *prefilter.Filter
}

// bytesAbove finds escapes of single bytes that are no ASCII. Such an expression is about bytes, not characters.
var bytesAbove = regexp.MustCompile(`\\x[89a-fA-F][0-9a-fA-F]`)

func newExpression(o plugintypes.OperatorOptions) (plugintypes.Operator, error) {
	// Engines share what is compiled. The modes are those in which the core rules are written.
	e, err := o.Memoizer.Do("re2:"+o.Arguments, func() (any, error) { return compile("(?sm)" + o.Arguments) })
	if err != nil {
		return nil, err
	}
	return e.(*expression), nil
}

func compile(pattern string) (e *expression, err error) {
	e = &expression{filter: prefilter.ForExpression(pattern)}
	if bytesAbove.MatchString(pattern) {
		if strings.ContainsFunc(pattern, func(c rune) bool { return c > unicode.MaxASCII }) {
			e.filter = &prefilter.Filter{} // it has read as one character what are several in Latin-1
		}
		if e.re, err = experimental.CompileLatin1(pattern); err == nil {
			return e, nil
		}
	}
	e.re, err = re2.Compile(pattern) // it may also have characters beyond Latin-1
	return e, err
}

// Evaluate searches a text, and keeps up to 9 groups for those rules that use them.
func (e *expression) Evaluate(tx plugintypes.TransactionState, text string) bool {
	if !worthSearching(tx, e.filter, text) {
		return false
	}
	if !tx.Capturing() {
		return e.re.MatchString(text)
	}
	groups := e.re.FindStringSubmatch(text)
	for n, group := range groups[:min(len(groups), maxCaptures)] {
		tx.CaptureField(n, group)
	}
	return len(groups) > 0
}
