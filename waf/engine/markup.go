package engine

import (
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/libinjection-go"

	"supercluster/waf/internal/prefilter"
)

// markup is the operator @detectXSS behind a prefilter.
type markup struct{ filter *prefilter.Filter }

func newMarkup(plugintypes.OperatorOptions) (plugintypes.Operator, error) {
	// libinjection reports only tags, declarations, comments and the values of named attributes.
	return markup{prefilter.ForExpression("[<=]")}, nil
}

func (m markup) Evaluate(tx plugintypes.TransactionState, text string) bool {
	return worthSearching(tx, m.filter, text) && libinjection.IsXSS(text)
}
