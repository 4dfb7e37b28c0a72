package engine

import (
	"html"
	"io"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/corazawaf/coraza/v3/experimental/plugins"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"

	"supercluster/waf/rules"
)

// Transaction variables for parseXML, which gets nothing else from the engine.
const (
	varXMLArgs  = "xml_args"
	varKeepsXML = "keeps_xml"
)

// useParsers replaces Coraza's parsers of JSON and XML. Those reject valid documents, and drop the
// names that rules and exceptions refer to.
var useParsers = sync.OnceFunc(func() {
	plugins.RegisterBodyProcessor("json", func() plugintypes.BodyProcessor { return parser(parseJSON) })
	plugins.RegisterBodyProcessor("xml", func() plugintypes.BodyProcessor { return parser(parseXML) })
	plugins.RegisterAction(rules.CopyNamesAction, func() plugintypes.Action { return copyNames{} })
})

// parser is a body processor for requests only.
type parser func([]byte, plugintypes.TransactionVariables, plugintypes.BodyProcessorOptions) error

func (p parser) ProcessRequest(r io.Reader, v plugintypes.TransactionVariables, o plugintypes.BodyProcessorOptions) error {
	body, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return p(body, v, o)
}

func (parser) ProcessResponse(io.Reader, plugintypes.TransactionVariables, plugintypes.BodyProcessorOptions) error {
	return nil
}

// copyNames is the action rules.CopyNamesAction.
type copyNames struct{}

func (copyNames) Init(plugintypes.RuleMetadata, string) error { return nil }

func (copyNames) Type() plugintypes.ActionType { return plugintypes.ActionTypeNondisruptive }

func (copyNames) Evaluate(_ plugintypes.RuleMetadata, tx plugintypes.TransactionState) {
	const n = len(rules.JSONPrefix)
	for _, arg := range tx.Variables().Args().FindAll() {
		if name := arg.Key(); len(name) >= n && strings.EqualFold(name[:n], rules.JSONPrefix) {
			tx.Variables().TX().Add(name, name[n:])
		}
	}
}

func variablesOf(tx types.Transaction) plugintypes.TransactionVariables {
	return tx.(plugintypes.TransactionState).Variables()
}

// set assigns a variable with a single value, which Coraza's interface only lets plugins read.
func set(variable any, value string) { variable.(interface{ Set(string) }).Set(value) }

// describe sets the variables that tell the directives about the body, and returns its format.
func (e *Engine) describe(v plugintypes.TransactionVariables, r *Request) rules.Format {
	var contentType string
	if all := v.RequestHeaders().Get("content-type"); len(all) > 0 {
		contentType = all[0]
	}
	format := rules.FormatOf(contentType, r.Body)
	v.TX().Add(rules.VarFormat, string(format))
	v.TX().Add(rules.VarSuffixType, rules.SuffixType(contentType))
	if format == rules.XML {
		v.TX().Set(varXMLArgs, e.xmlArgs)
		v.TX().Add(varKeepsXML, strconv.FormatBool(e.keepsXML))
	}
	if e.wholeBody && len(r.Body) > 0 {
		body := string(r.Body)
		set(v.RequestBody(), body)
		set(v.RequestBodyLength(), strconv.Itoa(len(body)))
		if decoded := unescaped(format, body); decoded != body {
			v.TX().Add(rules.VarDecodedBody, decoded)
		}
	}
	return format
}

var (
	formEscapes = regexp.MustCompile(`(?:%[0-9a-fA-F]{2}|\+)+`)
	jsonEscapes = regexp.MustCompile(`(?:\\u[0-9a-fA-F]{4}|\\["\\/bfnrt])+`)
)

// unescaped returns a body with the escapes of its format replaced by what they stand for.
func unescaped(format rules.Format, body string) string {
	switch format {
	case rules.Form:
		return formEscapes.ReplaceAllStringFunc(body, func(escapes string) string {
			text, _ := url.QueryUnescape(escapes) // the expression matches only valid ones
			return text
		})
	case rules.JSON:
		return jsonEscapes.ReplaceAllStringFunc(body, unescapeJSON)
	case rules.XML:
		return html.UnescapeString(body)
	}
	return body
}
