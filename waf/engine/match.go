package engine

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"
	"github.com/corazawaf/coraza/v3/types/variables"

	"supercluster/waf/rules"
)

// secretPlace finds the parts of a request whose values are not kept.
var secretPlace = regexp.MustCompile(`(?i)cookie|auth|pass|pwd|token|secret|key|session|^REQUEST_(BODY|URI|LINE)|^QUERY_STRING|^TX|^MATCHED`)

// fieldName matches names that may be logged. Anything else is content that was parsed as a name,
// such as JSON that a client sent as a form.
var fieldName = regexp.MustCompile(`^[\pL\pN_.\[\]$@*/:-]+$`)

// maxFieldName bounds such a name, in characters. As a count in the expression, it would make every
// start of the program compile the Unicode classes 128 times.
const maxFieldName = 128

// maxValue bounds what is kept of the text that matched, in bytes.
const maxValue = 100

func matchOf(m types.MatchedRule, v plugintypes.TransactionVariables, format rules.Format) Match {
	out := Match{Rule: rules.Name(m.Rule().ID()), Message: m.Message(), Severity: m.Rule().Severity().String()}
	all := m.MatchedDatas()
	if len(all) == 0 {
		return out
	}
	collection, key := placeOf(all[0], v, format)
	out.Where = collection
	if key != "" && (utf8.RuneCountInString(key) > maxFieldName || !fieldName.MatchString(key)) {
		return out
	}
	if key != "" {
		out.Where += ":" + key
	}
	if value := all[0].Value(); !secretPlace.MatchString(out.Where) {
		out.Value = strings.ToValidUTF8(value[:min(len(value), maxValue)], "")
	}
	return out
}

// placeOf returns the part of the request that a match is in. Transaction variables that hold
// copies are reported as their source.
func placeOf(m types.MatchData, v plugintypes.TransactionVariables, format rules.Format) (collection, key string) {
	collection, key = m.Variable().Name(), m.Key()
	copied := m.Variable() == variables.TX
	switch {
	case copied && key == rules.VarDecodedBody:
		return variables.RequestBody.Name(), ""
	case copied && strings.HasPrefix(key, rules.JSONPrefix):
		return variables.ArgsNames.Name(), key
	case copied && strings.HasPrefix(key, rules.XMLPrefix):
		return variables.XML.Name(), strings.TrimPrefix(key, rules.XMLPrefix)
	case format == rules.Text && strings.HasPrefix(collection, "ARGS") && len(v.ArgsPost().Get(key)) > 0:
		return variables.RequestBody.Name(), "" // a text has no fields
	}
	return collection, key
}
