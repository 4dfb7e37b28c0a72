package engine

import (
	"context"
	"sync"

	"github.com/corazawaf/coraza/v3/experimental/plugins"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"

	"supercluster/waf/internal/prefilter"
)

// useOperators replaces the operators that take most of the time.
var useOperators = sync.OnceFunc(func() {
	plugins.RegisterOperator("rx", newExpression)
	plugins.RegisterOperator("pm", newPhrases)
	plugins.RegisterOperator("pmf", newPhrasesFromFile)
	plugins.RegisterOperator("pmFromFile", newPhrasesFromFile)
	plugins.RegisterOperator("detectXSS", newMarkup)
})

// judging has the inspection of each transaction that is in progress. The engine hands operators nothing else, and they are global.
var judging sync.Map

// maxSummaries bounds the summaries of one request together with their texts, in bytes. Further texts are always searched.
const maxSummaries = 16 << 20

// inspection is the state that the operators share for one request.
type inspection struct {
	ctx        context.Context
	unfiltered bool
	summaries  map[string]*prefilter.Summary
	bytes      int
}

// worthSearching reports whether a text may match, and the request still waits for its verdict.
func worthSearching(tx plugintypes.TransactionState, f *prefilter.Filter, text string) bool {
	found, _ := judging.Load(tx)
	in, ok := found.(*inspection)
	return !ok || in.ctx.Err() == nil && (in.unfiltered || in.admits(f, text))
}

func (in *inspection) admits(f *prefilter.Filter, text string) bool {
	if len(text) < prefilter.LongText {
		s := prefilter.Summarize(text)
		return f.Admits(&s)
	}
	s := in.summaries[text]
	if s == nil {
		if in.bytes > maxSummaries {
			return true
		}
		s = new(prefilter.Summarize(text))
		in.summaries[text] = s
		in.bytes += len(text) + s.Size()
	}
	return f.Admits(s)
}
