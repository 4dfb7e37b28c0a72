package syntax

import (
	"regexp"
	"strings"
)

// rule recognizes a common mistake. All of its patterns that are set must match.
type rule struct {
	// message is a part of the parser's message.
	message string
	// line matches the line of the error, after the part from its column, and previous the last
	// line with content before it.
	line, after, previous *regexp.Regexp
	fix                   string
}

var (
	noSpace     = regexp.MustCompile(`^[ -]*[A-Za-z_][\w-]*:[^\s:/]\S*\s*$`)
	assignment  = regexp.MustCompile(`^\s*([\w.-]+ *=|\[[\w.-]+\]\s*$)`)
	spaceFix    = "a colon after a key needs a space after it"
	assignedFix = "this looks like TOML or INI; YAML has `key: value`"
)

var yamlRules = []rule{
	{message: "a tab character", fix: tabFix},
	{after: regexp.MustCompile(`^\*(\.|[\s,\]}]|$)`), fix: "put a value that begins with * in quotes"},
	{message: "expected alphabetic or numeric", line: regexp.MustCompile(`[\s\[,]\*([.\s,\]}]|$)`), fix: "put a value that begins with * in quotes"},
	{message: "cannot start any token", after: regexp.MustCompile("^[@%`]"), fix: "put a value that begins with @, % or ` in quotes"},
	{message: "unknown escape character", fix: "in double quotes a backslash begins an escape: use single quotes"},
	{message: "expected hexd", fix: "in double quotes a backslash begins an escape: use single quotes"},
	{message: "unexpected end of stream", fix: "a quote is not closed"},
	{message: "unexpected document indicator", fix: "a quote is not closed"},
	{line: noSpace, fix: spaceFix},
	{line: assignment, fix: assignedFix},
	{message: "mapping values are not allowed", line: regexp.MustCompile(`: .*:( |$)`), fix: `put a value that contains ": " in quotes`},
	{previous: noSpace, fix: "in the line before, " + spaceFix},
	{previous: assignment, fix: assignedFix},
	{message: "mapping values are not allowed", fix: "the line is indented too far, or the line before lacks its colon"},
}

var jsonRules = []rule{
	{after: regexp.MustCompile(`^'`), fix: "JSON strings are in double quotes"},
	{message: "in string escape code", fix: `write a backslash in a JSON string as \\`},
	{message: `'\n' in string`, fix: `a quote is not closed; write a line break in a JSON string as \n`},
	{message: `'\r' in string`, fix: `a quote is not closed; write a line break in a JSON string as \n`},
	{message: "looking for beginning of", after: regexp.MustCompile(`^[\]}]`), previous: regexp.MustCompile(`,\s*$`), fix: "JSON allows no comma after the last item"},
	{after: regexp.MustCompile(`^(True|False|None|NaN|Infinity|undefined)\b`), fix: "JSON has only true, false, null and finite numbers"},
	{message: "beginning of object key", after: regexp.MustCompile(`^\w`), fix: "JSON keys are in double quotes"},
	{message: "after object key:value pair", after: regexp.MustCompile(`^"`), fix: "a comma is missing before it"},
	{message: "after array element", after: regexp.MustCompile(`^["{\[]`), fix: "a comma is missing before it"},
	{message: "after top-level value", after: regexp.MustCompile(`^[{\[]`), fix: "there must be one JSON value: put several in a list"},
	{message: "unexpected EOF", fix: "the text is cut off, or a bracket or quote is not closed"},
	{line: regexp.MustCompile(`^(---|[\w-]+:( |$))`), fix: "this looks like YAML, not JSON"},
}

var tomlRules = []rule{
	{line: regexp.MustCompile(`^\s*[\w.-]+:( |\s*$)`), fix: "TOML has `key = value`"},
	{line: regexp.MustCompile(`^\s*\{`), fix: "this looks like JSON, not TOML"},
	{message: "escape", fix: "in double quotes a backslash begins an escape: use single quotes"},
	{line: regexp.MustCompile(`^[^=#]+= *(True|False|TRUE|FALSE)\b`), fix: "TOML has true and false in lower case"},
	{line: regexp.MustCompile(`^[^=#]+= *[A-Za-z/]`), after: regexp.MustCompile(`^[A-Za-z/]`), fix: "TOML strings are in quotes"},
}

// fix returns advice for the parser's error; empty if no rule recognizes the mistake.
func (s *source) fix(message string) string {
	rules, previous := yamlRules, ""
	if s.language == LanguageJSON {
		rules, previous = jsonRules, s.before // what precedes the error, wherever the line breaks are
	} else if s.language == LanguageTOML {
		rules = tomlRules
	}
	for i := s.at - 1; i >= 0 && strings.TrimSpace(previous) == ""; i-- {
		previous = s.lines[i]
	}
	matches := func(re *regexp.Regexp, text string) bool { return re == nil || re.MatchString(text) }
	for _, r := range rules {
		if strings.Contains(message, r.message) && matches(r.line, s.lines[s.at]) && matches(r.after, s.after) && matches(r.previous, previous) {
			return r.fix
		}
	}
	return ""
}
