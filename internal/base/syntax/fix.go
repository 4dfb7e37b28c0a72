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
	spaceFix    = "add a space after the colon that follows the key"
	assignedFix = "this looks like TOML or INI; YAML uses `key: value`"
)

var yamlRules = []rule{
	{message: "a tab character", fix: tabFix},
	{after: regexp.MustCompile(`^\*(\.|[\s,\]}]|$)`), fix: "quote a value that starts with *"},
	{message: "expected alphabetic or numeric", line: regexp.MustCompile(`[\s\[,]\*([.\s,\]}]|$)`), fix: "quote a value that starts with *"},
	{message: "cannot start any token", after: regexp.MustCompile("^[@%`]"), fix: "quote a value that starts with @, % or `"},
	{message: "unknown escape character", fix: "a backslash starts an escape sequence in double quotes: use single quotes"},
	{message: "expected hexd", fix: "a backslash starts an escape sequence in double quotes: use single quotes"},
	{message: "unexpected end of stream", fix: "a quote is not closed"},
	{message: "unexpected document indicator", fix: "a quote is not closed"},
	{line: noSpace, fix: spaceFix},
	{line: assignment, fix: assignedFix},
	{message: "mapping values are not allowed", line: regexp.MustCompile(`: .*:( |$)`), fix: `quote a value that contains ": "`},
	{previous: noSpace, fix: "on the previous line, " + spaceFix},
	{previous: assignment, fix: assignedFix},
	{message: "mapping values are not allowed", fix: "the line is indented too far, or the previous line is missing a colon"},
}

var jsonRules = []rule{
	{after: regexp.MustCompile(`^'`), fix: "JSON strings require double quotes"},
	{message: "invalid escape sequence", fix: `write a backslash in a JSON string as \\`},
	{message: `'\n' in string`, fix: `a quote is not closed; write a line break in a JSON string as \n`},
	{message: `'\r' in string`, fix: `a quote is not closed; write a line break in a JSON string as \n`},
	{
		message: "at start of", after: regexp.MustCompile(`^[\]}]`), previous: regexp.MustCompile(`,\s*$`),
		fix: "JSON does not allow a trailing comma",
	},
	{after: regexp.MustCompile(`^(True|False|None|NaN|Infinity|undefined)\b`), fix: "JSON allows only true, false, null and finite numbers"},
	{message: "at start of string", after: regexp.MustCompile(`^\w`), fix: "JSON keys require double quotes"},
	{message: "after object value", after: regexp.MustCompile(`^"`), fix: "a comma is missing before this item"},
	{message: "after array element", after: regexp.MustCompile(`^["{\[]`), fix: "a comma is missing before this item"},
	{message: "after top-level value", after: regexp.MustCompile(`^[{\[]`), fix: "only one top-level JSON value is allowed: put multiple values in a list"},
	{message: "unexpected end", fix: "the text is truncated, or a bracket or quote is not closed"},
	{line: regexp.MustCompile(`^(---|[\w-]+:( |$))`), fix: "this looks like YAML, not JSON"},
}

var tomlRules = []rule{
	{line: regexp.MustCompile(`^\s*[\w.-]+:( |\s*$)`), fix: "TOML uses `key = value`"},
	{line: regexp.MustCompile(`^\s*\{`), fix: "this looks like JSON, not TOML"},
	{message: "escape", fix: "a backslash starts an escape sequence in double quotes: use single quotes"},
	{line: regexp.MustCompile(`^[^=#]+= *(True|False|TRUE|FALSE)\b`), fix: "TOML requires true and false in lower case"},
	{line: regexp.MustCompile(`^[^=#]+= *[A-Za-z/]`), after: regexp.MustCompile(`^[A-Za-z/]`), fix: "TOML strings require quotes"},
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
