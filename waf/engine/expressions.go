package engine

import (
	"context"
	"regexp"
	"sync"

	"github.com/corazawaf/coraza/v3/experimental/plugins"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/wasilibs/go-re2"
	"github.com/wasilibs/go-re2/experimental"
)

// useRE2 has the engine search with RE2: Go's own expressions take 7 times as long for 1 KB of text. The package that exists for this
// (coraza-wasilibs) compiles two further modules whenever a program starts, which takes 0.8 s and 40 MB also where there is no firewall.
var useRE2 = sync.OnceFunc(func() { plugins.RegisterOperator("rx", newExpression) })

// judging has the context of each transaction that is under way. The engine hands operators nothing else, and they are global.
var judging sync.Map

type expression struct{ re *re2.Regexp }

// bytesAbove finds escapes of single bytes that are no ASCII. Such an expression is about bytes, not characters.
var bytesAbove = regexp.MustCompile(`\\x[89a-fA-F][0-9a-fA-F]`)

func newExpression(o plugintypes.OperatorOptions) (plugintypes.Operator, error) {
	compile := re2.Compile
	if bytesAbove.MatchString(o.Arguments) {
		compile = experimental.CompileLatin1
	}
	// Engines share what is compiled. The modes are those in which the core rules are written.
	re, err := o.Memoizer.Do("re2:"+o.Arguments, func() (any, error) {
		if re, err := compile("(?sm)" + o.Arguments); err == nil {
			return re, nil
		}
		return re2.Compile("(?sm)" + o.Arguments) // it may also have characters beyond Latin-1
	})
	if err != nil {
		return nil, err
	}
	return &expression{re.(*re2.Regexp)}, nil
}

// Evaluate searches a text, and keeps up to 9 groups for those rules that use them.
func (e *expression) Evaluate(tx plugintypes.TransactionState, text string) bool {
	if ctx, ok := judging.Load(tx); ok && ctx.(context.Context).Err() != nil {
		return false
	}
	if !tx.Capturing() {
		return e.re.MatchString(text)
	}
	groups := e.re.FindStringSubmatch(text)
	for n, group := range groups[:min(len(groups), 10)] {
		tx.CaptureField(n, group)
	}
	return len(groups) > 0
}
