// Package rules turns a policy of the web application firewall into directives of SecLang, the language of its engine.
package rules

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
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
	// NameMetadata has the tenant and namespace that list the events and the name of the policy, with slashes between them.
	NameMetadata = "supercluster-waf-name"
	// CallMetadata is there for a call to a gRPC service, which comes without its body.
	CallMetadata = "supercluster-waf-grpc"
	// ClientMetadata has the client's address as the proxy determined it from its trusted hops.
	ClientMetadata = "supercluster-waf-client"
)

// PartMetadata names part n, from 0, of a policy that is too large for one value of Metadata.
func PartMetadata(n int) string { return fmt.Sprintf("%s-part-%d", Metadata, n) }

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

// types are the content types that are allowed, along with those of SuffixType.
const types = "|application/x-www-form-urlencoded| |multipart/form-data| |multipart/related| |text/xml| |application/xml| |application/json| " +
	"|application/graphql| |application/x-ndjson| |text/plain| |text/csv| |application/octet-stream|"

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
	// The engine enforces max_body itself. Adding plain names to a multipart body can then triple its size.
	line("SecRequestBodyLimit %[1]d\nSecRequestBodyInMemoryLimit %[1]d\nSecRequestBodyLimitAction Reject", 4*BodyLimit(p))
	line("SecRequestBodyJsonDepthLimit 64\nSecArgumentsLimit %d", maxValues)
	b.WriteString(bodyDirectives(InspectsBody(p)))
	// What a parser gave up on has not been looked at.
	line(`SecRule URI_PARSE_ERROR "@eq 1" "id:%d,phase:1,t:none,log,deny,status:400,msg:'the URI cannot be parsed'"`, BadURI)
	line(`SecRule ARGUMENTS_LIMIT_REACHED "@eq 1" "id:%d,phase:2,t:none,log,deny,status:413,msg:'more than %d values'"`, TooManyValues, maxValues)
	line(`SecRule REQBODY_ERROR "!@eq 0" "id:%d,phase:2,t:none,log,deny,status:400,msg:'the body cannot be parsed'"`, NotParsed)
	line(`SecRule MULTIPART_STRICT_ERROR "!@eq 0" "id:%d,phase:2,t:none,log,deny,status:400,msg:'the multipart body is malformed'"`, NotStrict)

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
		`setvar:tx.inbound_anomaly_score_threshold=%d,setvar:tx.crs_skip_response_analysis=1,setvar:'tx.allowed_methods=%s',setvar:'tx.allowed_request_content_type=%s |%%{tx.%s}|'"`,
		settingsFrom+3, level, level, threshold, strings.Join(methods, " "), types, VarSuffixType)
	for n, e := range p.GetExceptions() {
		line("%s", exception(exceptionsFrom+n, e))
	}
	for _, s := range sets {
		write(b, s.Before)
	}
	line("Include @owasp_crs/REQUEST-901-INITIALIZATION.conf")
	if len(p.GetRules()) > 0 {
		line(`SecAction "id:%d,phase:2,pass,t:none,nolog,%s"`, settingsFrom+7, CopyNamesAction)
	}
	taken := map[uint32]uint32{}
	for _, r := range p.GetRules() { // after the scores begin with 0, before their sum is judged
		line("%s", own(r, taken[r.GetId()]))
		taken[r.GetId()]++
	}
	// REQUEST-905 is left out. It exempts Apache's requests to itself, which never pass a proxy,
	// and any client on loopback could imitate them.
	line("Include @owasp_crs/REQUEST-9[1-9]*.conf")
	// The dots that join the names of JSON members make `{"user": {"profile": 1}}` look like a
	// path to the file .profile.
	line(`SecRuleUpdateTargetById 930120 "!ARGS_NAMES:/^json(?:\.[a-z0-9_-]+)+$/"`)
	for _, s := range sets {
		write(b, s.After)
	}
	return b.String()
}

// InspectsBody reports whether a policy may have rules for the whole body. The engine then sets
// REQUEST_BODY for all formats.
func InspectsBody(p *pb.Waf) bool {
	return len(p.GetRuleSets()) > 0 || slices.ContainsFunc(p.GetRules(), func(r *pb.WafRule) bool { return r.GetIn() == "body" })
}

// bodyDirectives choose the parser of a body, and switch off the core rules that misread it.
func bodyDirectives(wholeBody bool) string {
	when := func(id int, formats Format, does string) string {
		return fmt.Sprintf(`SecRule TX:%s "@within %s" "id:%d,phase:1,t:none,pass,nolog,%s"`+"\n", VarFormat, formats, settingsFrom+id, does)
	}
	all := when(1, XML, "ctl:requestBodyProcessor=XML") + when(2, JSON, "ctl:requestBodyProcessor=JSON") +
		when(4, Text, "ctl:ruleRemoveTargetById=921150;ARGS_NAMES") + // a text has line breaks
		when(5, Binary, "ctl:requestBodyProcessor=RAW,ctl:ruleRemoveTargetById=920272-920273;REQUEST_BODY") // any byte is valid
	if wholeBody { // the core rules get the parsed values, and would count each match twice
		all += when(6, JSON+" "+XML+" "+Multipart, "ctl:ruleRemoveTargetByTag=OWASP_CRS;REQUEST_BODY")
	}
	return all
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
	severity, does := scores[r.GetSeverity()], "deny,status:403"
	transform, chained := "t:none", ""
	if r.GetIn() == "path" { // also as services read it that merge slashes and resolve dot segments
		transform = "t:none,t:normalizePathWin,multiMatch"
	}
	switch points := "setvar:'tx.inbound_anomaly_score_pl1=+%{tx." + severity[1] + "}'"; {
	case r.GetAction() == pb.WafAction_WAF_ACTION_LOG:
		does = "pass"
	case r.GetAction() != pb.WafAction_WAF_ACTION_SCORE:
	case r.GetIn() == "path" || r.GetIn() == "body": // counts once, however many readings match
		does, chained = "pass,chain", "\n"+`SecRule REQUEST_METHOD "@unconditionalMatch" "`+points+`"`
	default:
		does = "pass," + points
	}
	return fmt.Sprintf(`SecRule %s "@rx %s" "id:%d,phase:2,%s,log,severity:'%s',%s,tag:'own-%[7]d',msg:'custom rule %[7]d'"%s`,
		ownTargets(r), quoted(r.GetPattern()), ownFrom+earlier*ownNumbers+r.GetId(), transform, severity[0], does, r.GetId(), chained)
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
