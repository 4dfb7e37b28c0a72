// Package engine judges requests by policies of the web application firewall.
package engine

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/corazawaf/coraza-coreruleset/v4"
	"github.com/corazawaf/coraza/v3"
	"github.com/corazawaf/coraza/v3/experimental"
	"github.com/corazawaf/coraza/v3/types"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/internal/prefilter"
	"supercluster/waf/rules"
)

// Request is what a client asks for.
type Request struct {
	Client   string // its address
	Method   string
	URI      string // path and query
	Protocol string // such as HTTP/1.1
	Host     string
	Headers  [][2]string
	Body     []byte
}

// Match is a rule that a request matches.
type Match struct {
	Rule     int
	Message  string
	Severity string
	// Where is the part of the request, such as ARGS:q, and Value the beginning of it.
	Where, Value string
}

// Verdict is what becomes of a request.
type Verdict struct {
	Refused bool
	Status  int // of the answer to one that is refused
	// Suspect requests have the points to be refused, or match a rule that is not one of the core rules. Many others match some rule.
	Suspect bool
	Matches []Match
}

// Engine judges requests by one policy.
type Engine struct {
	waf     coraza.WAF
	body    int
	detects bool
	// wholeBody: rules may search the body whatever its format.
	wholeBody bool
	// xmlArgs are the names that exceptions give as arg, in lower case.
	xmlArgs []string
	// keepsXML: a rule set reads XML:/*, which must then have every value.
	keepsXML bool
	// unfiltered disables the prefilter, for the tests that compare verdicts.
	unfiltered bool
}

// New makes the engine of a policy. It takes some 0.2 s. files has the rule sets by their names.
func New(p *pb.Waf, files map[string]*rules.Set) (*Engine, error) {
	return build(p, files, false)
}

func build(p *pb.Waf, files map[string]*rules.Set, unfiltered bool) (*Engine, error) {
	useOperators()
	useParsers()
	var own ruleFiles
	for _, name := range p.GetRuleSets() {
		set, ok := files[name]
		if !ok {
			return nil, fmt.Errorf("rule set %q is not loaded: start supercluster waf or the built-in proxy with --rules %s=FILE", name, name)
		}
		own = append(own, set)
	}
	var root fs.FS = own
	if hasFixedLevel(p) && !unfiltered {
		root = trimmedRules{own, max(1, p.GetParanoia()), map[string]bool{}}
	}
	w, err := coraza.NewWAF(coraza.NewWAFConfig().WithRootFS(root).WithDirectives(rules.Of(p, own)))
	if err != nil {
		return nil, err
	}
	e := &Engine{
		waf: w, body: rules.BodyLimit(p), detects: p.GetMode() == pb.WafMode_WAF_MODE_DETECT,
		wholeBody: rules.InspectsBody(p), keepsXML: own.readXML(), unfiltered: unfiltered,
	}
	for _, x := range p.GetExceptions() {
		if x.GetArg() != "" {
			e.xmlArgs = append(e.xmlArgs, strings.ToLower(x.GetArg()))
		}
	}
	return e, nil
}

// ruleFiles is all that directives can read: the data files of some rule sets, and the core rules.
type ruleFiles []*rules.Set

func (ruleFiles) Open(name string) (fs.File, error) { return coreruleset.FS.Open(name) }

func (f ruleFiles) ReadFile(name string) ([]byte, error) {
	for _, s := range f {
		if data, ok := s.Data[name]; ok {
			return data, nil
		}
	}
	return fs.ReadFile(coreruleset.FS, name)
}

func (f ruleFiles) readXML() bool {
	return slices.ContainsFunc(f, func(s *rules.Set) bool {
		return slices.ContainsFunc(s.Before, func(d rules.Directive) bool { return strings.Contains(strings.ToUpper(d.Text), "XML:") })
	})
}

// Close gives back the memory of an engine. Requests that it still judges go on.
func (e *Engine) Close() error {
	if c, ok := e.waf.(experimental.WAFCloser); ok {
		return c.Close()
	}
	return nil
}

// Judge decides on a request. When ctx ends it gives up after the expression that it is at.
func (e *Engine) Judge(ctx context.Context, r *Request) (Verdict, error) {
	r, unread := e.plain(r)
	if unread != nil {
		return *unread, nil
	}
	tx := e.waf.NewTransaction()
	judging.Store(tx, &inspection{ctx: ctx, unfiltered: e.unfiltered, summaries: map[string]*prefilter.Summary{}})
	defer func() { judging.Delete(tx); _ = tx.Close() }()
	tx.ProcessConnection(r.Client, 0, "", 0)
	tx.ProcessURI(r.URI, r.Method, r.Protocol)
	tx.SetServerName(r.Host)
	for _, h := range r.Headers {
		tx.AddRequestHeader(h[0], h[1])
	}
	format := e.describe(variablesOf(tx), r)
	stop, body := tx.ProcessRequestHeaders(), r.Body
	if stop == nil && format == rules.Multipart {
		var named bool
		if body, named = withPlainNames(variablesOf(tx).RequestHeaders().Get("content-type")[0], body); !named {
			return *e.unread(400, rules.NotStrict, "a multipart field has two names, or a control character in its name"), nil
		}
	}
	if stop == nil && len(body) > 0 {
		var err error
		if stop, _, err = tx.WriteRequestBody(body); err != nil {
			return Verdict{}, err
		}
	}
	if stop == nil {
		var err error
		if stop, err = tx.ProcessRequestBody(); err != nil {
			return Verdict{}, err
		}
	}
	if err := ctx.Err(); err != nil {
		return Verdict{}, err // expressions were skipped
	}
	return verdictOf(tx, stop, format), nil
}

func verdictOf(tx types.Transaction, stop *types.Interruption, format rules.Format) Verdict {
	v := Verdict{Refused: stop != nil}
	if stop != nil {
		v.Status = cmp.Or(stop.Status, 403)
	}
	for _, m := range tx.MatchedRules() {
		l, ok := m.(interface{ Log() bool })
		switch {
		case slices.Contains(m.Rule().Tags(), "anomaly-evaluation"): // it judges the sum of the others
			v.Suspect = true
		case ok && !l.Log() || m.Message() == "" && (stop == nil || stop.RuleID != m.Rule().ID()): // it sets something
		default:
			v.Suspect = v.Suspect || !slices.Contains(m.Rule().Tags(), "OWASP_CRS")
			v.Matches = append(v.Matches, matchOf(m, variablesOf(tx), format))
		}
	}
	return v
}
