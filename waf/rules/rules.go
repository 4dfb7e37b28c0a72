// Package rules turns a policy of the web application firewall into directives of SecLang, the language of its engine.
package rules

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// DefaultBody is the largest body that is looked at, in bytes.
	DefaultBody = 64 << 10
	// maxValues bounds the arguments of a request. Looking at each costs some 100 µs; 1,000 of them would take 0.2 s of a core.
	maxValues = 500
	// ownFrom is added to the numbers of own rules, which files of rules may use as well.
	ownFrom = 8_000_000
	// ownNumbers is added once more for each more general policy that has a rule of the same number, four at most.
	ownNumbers = 100_000
	// exceptionsFrom and settingsFrom begin the numbers of the rules that carry exceptions and settings.
	exceptionsFrom = 8_500_000
	settingsFrom   = 8_900_000
)

// Metadata of the calls to the firewall.
const (
	// Metadata has the policy: the message in base64, with what is about rules alone. So the firewall needs to know no policies, and judges
	// each request by the version that its proxy has.
	Metadata = "supercluster-waf"
	// NameMetadata has the tenant and namespace of the request and the name of the policy, with slashes between them.
	NameMetadata = "supercluster-waf-name"
	// CallMetadata is there for a call to a gRPC service, which comes without its body.
	CallMetadata = "supercluster-waf-grpc"
)

// The numbers of rules that say that a request could not be looked at. They refuse with a status of their own.
const (
	TooManyValues = settingsFrom + 10 + iota
	NotParsed
	NotStrict
	BadURI
	NotDecoded
	TooLarge
)

// Methods are those that are allowed without others being named.
var Methods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}

// types are the content types that are allowed. Those that no parser knows are looked at as one text.
const types = "|application/x-www-form-urlencoded| |multipart/form-data| |multipart/related| |text/xml| |application/xml| |application/soap+xml| " +
	"|application/json| |application/cloudevents+json| |application/cloudevents-batch+json| |application/problem+json| |application/merge-patch+json| " +
	"|application/json-patch+json| |application/ld+json| |application/vnd.api+json| |application/graphql| |application/x-ndjson| |text/plain| |text/csv| |application/octet-stream|"

// Name gives the number of a rule as its policy or rule set has it.
func Name(id int) int {
	if id > ownFrom && id < exceptionsFrom {
		return id % ownNumbers
	}
	return id
}

// Of returns the directives of a policy. sets are its rule sets, in their order.
func Of(p *pb.Waf, sets []*Set) string {
	b := &strings.Builder{}
	line := func(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }
	engine := "On"
	if p.GetMode() == pb.WafMode_WAF_MODE_DETECT {
		engine = "DetectionOnly"
	}
	line("SecRuleEngine %s\nSecRxPreFilter On\nSecRequestBodyAccess On\nSecResponseBodyAccess Off\nSecAuditEngine Off", engine)
	line("SecRequestBodyLimit %d\nSecRequestBodyInMemoryLimit %d\nSecRequestBodyLimitAction Reject", BodyLimit(p)+1, BodyLimit(p)+1) // it refuses a body of this size
	line("SecRequestBodyJsonDepthLimit 64\nSecArgumentsLimit %d", maxValues)
	line(`SecRule REQUEST_HEADERS:Content-Type "^(?:application/(?:[a-z0-9.-]+\+)?|text/)xml" "id:%d,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=XML"`, settingsFrom+1)
	line(`SecRule REQUEST_HEADERS:Content-Type "^application/(?:[a-z0-9.-]+\+)?json" "id:%d,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=JSON"`, settingsFrom+2)
	// A text is looked at as one value, and has lines. Bytes are no text.
	line(`SecRule REQUEST_HEADERS:Content-Type "^(?:text/(?:plain|csv)|application/(?:graphql|x-ndjson))" "id:%d,phase:1,t:none,t:lowercase,pass,nolog,ctl:ruleRemoveTargetById=921150;ARGS_NAMES"`, settingsFrom+4)
	line(`SecRule REQUEST_HEADERS:Content-Type "^application/octet-stream" "id:%d,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=RAW"`, settingsFrom+5)
	// What a parser gave up on has not been looked at.
	line(`SecRule URI_PARSE_ERROR "@eq 1" "id:%d,phase:1,t:none,log,deny,status:400,msg:'the address cannot be parsed'"`, BadURI)
	line(`SecRule ARGUMENTS_LIMIT_REACHED "@eq 1" "id:%d,phase:2,t:none,log,deny,status:413,msg:'more than %d values'"`, TooManyValues, maxValues)
	line(`SecRule REQBODY_ERROR "!@eq 0" "id:%d,phase:2,t:none,log,deny,status:400,msg:'the body cannot be parsed'"`, NotParsed)
	line(`SecRule MULTIPART_STRICT_ERROR "!@eq 0" "id:%d,phase:2,t:none,log,deny,status:400,msg:'the parts of the body are malformed'"`, NotStrict)

	methods := p.GetMethods()
	if len(methods) == 0 {
		methods = Methods
	}
	level, threshold := max(1, p.GetParanoia()), p.GetThreshold()
	if threshold == 0 {
		threshold = 5
	}
	line(`SecDefaultAction "phase:1,log,noauditlog,pass"` + "\n" + `SecDefaultAction "phase:2,log,noauditlog,pass"`)
	line(`SecAction "id:%d,phase:1,pass,t:none,nolog,setvar:tx.crs_setup_version=4250,setvar:tx.blocking_paranoia_level=%d,setvar:tx.detection_paranoia_level=%d,`+
		`setvar:tx.inbound_anomaly_score_threshold=%d,setvar:tx.crs_skip_response_analysis=1,setvar:'tx.allowed_methods=%s',setvar:'tx.allowed_request_content_type=%s'"`,
		settingsFrom+3, level, level, threshold, strings.Join(methods, " "), types)
	for n, e := range p.GetExceptions() {
		line("%s", exception(exceptionsFrom+n, e))
	}
	for _, s := range sets {
		write(b, s.Before)
	}
	line("Include @owasp_crs/REQUEST-901-INITIALIZATION.conf")
	taken := map[uint32]uint32{}
	for _, r := range p.GetRules() { // after the scores begin with 0, before their sum is judged
		line("%s", own(r, taken[r.GetId()]))
		taken[r.GetId()]++
	}
	line("Include @owasp_crs/REQUEST-9[1-4]*.conf")
	for _, s := range sets {
		write(b, s.After)
	}
	return b.String()
}

func write(b *strings.Builder, all []Directive) {
	for _, d := range all {
		b.WriteString(d.Text + "\n")
	}
}

// BodyLimit is the largest body that a policy takes, in bytes.
func BodyLimit(p *pb.Waf) int {
	if p.GetMaxBody() == 0 {
		return DefaultBody
	}
	return int(p.GetMaxBody())
}

var places = map[string]string{
	"": "ARGS|ARGS_NAMES", "args": "ARGS|ARGS_NAMES", "path": "REQUEST_FILENAME", "headers": "REQUEST_HEADERS", "cookies": "REQUEST_COOKIES", "body": "REQUEST_BODY",
}

var collections = map[string]string{"arg": "ARGS", "header": "REQUEST_HEADERS", "cookie": "REQUEST_COOKIES"}

// Place returns where a rule looks, in SecLang; false if the word for it is none.
func Place(in string) (string, bool) {
	if place, ok := places[in]; ok {
		return place, true
	}
	kind, name, _ := strings.Cut(in, ":")
	of, ok := collections[kind]
	return of + ":" + name, ok && IsName(name)
}

var name = regexp.MustCompile(`^[A-Za-z0-9_.\[\]-]+$`)

// IsName reports whether a text can stand for an argument, header or cookie.
func IsName(text string) bool { return name.MatchString(text) }

var tag = regexp.MustCompile(`^[A-Za-z0-9/_-]+$`)

// IsTag reports whether a text can be a tag of rules.
func IsTag(text string) bool { return tag.MatchString(text) }

var scores = map[pb.WafSeverity][2]string{
	pb.WafSeverity_WAF_SEVERITY_UNSPECIFIED: {"CRITICAL", "critical_anomaly_score"},
	pb.WafSeverity_WAF_SEVERITY_CRITICAL:    {"CRITICAL", "critical_anomaly_score"},
	pb.WafSeverity_WAF_SEVERITY_ERROR:       {"ERROR", "error_anomaly_score"},
	pb.WafSeverity_WAF_SEVERITY_WARNING:     {"WARNING", "warning_anomaly_score"},
	pb.WafSeverity_WAF_SEVERITY_NOTICE:      {"NOTICE", "notice_anomaly_score"},
}

func own(r *pb.WafRule, earlier uint32) string {
	place, _ := Place(r.GetIn())
	severity, does := scores[r.GetSeverity()], "deny,status:403"
	switch r.GetAction() {
	case pb.WafAction_WAF_ACTION_SCORE:
		does = "pass,setvar:'tx.inbound_anomaly_score_pl1=+%{tx." + severity[1] + "}'"
	case pb.WafAction_WAF_ACTION_LOG:
		does = "pass"
	}
	return fmt.Sprintf(`SecRule %s "@rx %s" "id:%d,phase:2,t:none,log,severity:'%s',%s,tag:'own-%[6]d',msg:'own rule %[6]d'"`,
		place, quoted(r.GetPattern()), ownFrom+earlier*ownNumbers+r.GetId(), severity[0], does, r.GetId())
}

// quoted writes an expression so that it can stand between quotes. What means something to the parser of directives is written in its
// other form.
func quoted(pattern string) string {
	if parsed, err := syntax.Parse(pattern, syntax.Perl); err == nil && strings.Contains(pattern, `\Q`) {
		pattern = parsed.String() // escapes mean nothing between \Q and \E
	}
	b := &strings.Builder{}
	for i := 0; i < len(pattern); i++ {
		escaped := pattern[i] == '\\' && i+1 < len(pattern)
		if escaped {
			i++
		}
		switch c := pattern[i]; {
		case c == '"' || c == '\\' || c <= ' ':
			fmt.Fprintf(b, `\x%02x`, c)
		case escaped:
			b.WriteByte('\\')
			b.WriteByte(c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// exception is the rule that makes an exception, before all others.
func exception(id int, e *pb.WafException) string {
	what, of := "Id", fmt.Sprint(e.GetRule())
	if e.GetTag() != "" {
		what, of = "Tag", e.GetTag()
	} else if e.GetRule() < ownNumbers {
		what, of = "Tag", "own-"+of
	}
	does := "ctl:ruleRemoveBy" + what + "=" + of
	if e.GetArg() != "" {
		does = fmt.Sprintf("ctl:ruleRemoveTargetBy%s=%s;ARGS:%s", what, of, e.GetArg())
	}
	if e.GetPath() == "" {
		return fmt.Sprintf(`SecAction "id:%d,phase:1,pass,t:none,nolog,%s"`, id, does)
	}
	path := quoted(regexp.QuoteMeta(strings.TrimSuffix(e.GetPath(), "/")))
	return fmt.Sprintf(`SecRule REQUEST_FILENAME "@rx ^%s(?:/|$)" "id:%d,phase:1,pass,t:none,nolog,%s"`, path, id, does)
}
