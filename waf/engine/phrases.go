package engine

import (
	"io/fs"
	"path"
	"strings"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	ahocorasick "github.com/petar-dambovaliev/aho-corasick"

	"supercluster/waf/internal/prefilter"
)

// maxCaptures is the number of the variables TX.0 to TX.9.
const maxCaptures = 10

// phrases is the operators @pm and @pmFromFile. It uses the same matcher as Coraza's, behind a prefilter.
type phrases struct {
	matcher ahocorasick.AhoCorasick
	filter  *prefilter.Filter
	count   int
}

func newPhrases(o plugintypes.OperatorOptions) (plugintypes.Operator, error) {
	return compilePhrases(o, strings.Split(strings.ToLower(o.Arguments), " "), true)
}

func newPhrasesFromFile(o plugintypes.OperatorOptions) (plugintypes.Operator, error) {
	name := o.Arguments
	if !path.IsAbs(name) { // a core rule, whose file is in one of these directories
		for _, dir := range o.Path {
			if _, err := fs.ReadFile(o.Root, path.Join(dir, name)); err == nil {
				name = path.Join(dir, name)
				break
			}
		}
	}
	text, err := fs.ReadFile(o.Root, name)
	if err != nil {
		return nil, err
	}
	var list []string
	for line := range strings.Lines(strings.ToLower(string(text))) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			list = append(list, line)
		}
	}
	return compilePhrases(o, list, false) // the DFA of a long list takes megabytes
}

func compilePhrases(o plugintypes.OperatorOptions, list []string, dfa bool) (plugintypes.Operator, error) {
	p, err := o.Memoizer.Do("phrases:"+strings.Join(list, "\n"), func() (any, error) {
		builder := ahocorasick.NewAhoCorasickBuilder(ahocorasick.Opts{AsciiCaseInsensitive: true, MatchKind: ahocorasick.LeftMostLongestMatch, DFA: dfa})
		return &phrases{builder.Build(list), prefilter.ForPhrases(list), len(list)}, nil
	})
	if err != nil {
		return nil, err
	}
	return p.(*phrases), nil
}

// Evaluate searches a text, and keeps the first matches for the rules that use them.
func (p *phrases) Evaluate(tx plugintypes.TransactionState, text string) bool {
	// The cost of the filter grows with the list, and that of the matcher with the text.
	if 8*len(text) > p.count && !worthSearching(tx, p.filter, text) {
		return false
	}
	matches := p.matcher.Iter(text)
	for n := range maxCaptures {
		m := matches.Next()
		if m == nil {
			return n > 0
		}
		if !tx.Capturing() {
			break
		}
		tx.CaptureField(n, text[m.Start():m.End()])
	}
	return true
}
