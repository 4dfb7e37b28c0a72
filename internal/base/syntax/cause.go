package syntax

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Parsers report where they gave up, which is often neither the flaw nor its line. The functions here
// look for common flaws once a parser has rejected a text. They never quote it: it may be a secret.

// Language is the syntax that a text was read as.
type Language string

// The languages.
const (
	LanguageYAML Language = "YAML"
	LanguageJSON Language = "JSON"
	LanguageTOML Language = "TOML"
)

// Explain returns the error for a text that a parser rejected with a message at a line and a column,
// both from 1; column is 0 if unknown. It replaces the message if it finds a flaw that the message
// hides, adds a fix to it if it knows one, and otherwise leaves it as it is.
func Explain(language Language, text []byte, line, column int, message string) *Error {
	s := newSource(language, text, line, column)
	if e := s.flaw(); e != nil && !strings.Contains(message, "a tab character") {
		return e
	}
	return &Error{Line: max(line, 1), Column: column, Text: message, Hint: s.fix(message)}
}

// source is a rejected text and the place of the parser's error.
type source struct {
	language Language
	text     []byte
	lines    []string
	// at indexes lines. before and after are the two parts of that line around the column.
	at            int
	before, after string
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

func newSource(language Language, text []byte, line, column int) *source {
	s := &source{language: language, text: text, lines: strings.Split(string(text), "\n")}
	if language == LanguageYAML { // the only one in which a lone CR ends a line
		s.lines = strings.Split(lineEnds.Replace(string(text)), "\n")
	}
	s.at = min(max(line, 1), len(s.lines)) - 1
	runes := []rune(s.lines[s.at])
	cut := min(max(column, 1)-1, len(runes))
	s.before, s.after = string(runes[:cut]), string(runes[cut:])
	return s
}

// flaw finds what does not belong in the language at all.
func (s *source) flaw() *Error {
	for _, find := range []func() *Error{s.otherFile, s.foreignLine, s.tab, s.oddCharacter, s.comment} {
		if e := find(); e != nil {
			return e
		}
	}
	return nil
}

var htmlStart = regexp.MustCompile(`(?i)^\s*<(!doctype html|html[\s>])`)

func (s *source) otherFile() *Error {
	switch {
	case bytes.HasPrefix(s.text, []byte(`{\rtf`)):
		return &Error{Line: 1, Text: "the text is in Rich Text Format: save it as plain text"}
	case htmlStart.Match(s.text):
		return &Error{Line: 1, Text: fmt.Sprintf("the text is an HTML page, not %s: download the raw file", s.language)}
	case s.language == LanguageTOML && strings.Contains(strings.TrimSuffix(s.lines[s.at], "\r"), "\r") && !bytes.Contains(s.text, []byte("\n")):
		return &Error{Line: 1, Text: "lines end with a bare carriage return (CR): save the text with LF or CRLF line endings"}
	}
	return nil
}

// foreignLines are lines that other tools leave in a text. In YAML an indented one may be part of a
// block scalar, so it counts only in the line of the error.
var foreignLines = []struct {
	start *regexp.Regexp
	text  string
}{
	{regexp.MustCompile("^\\s*(```|~~~)"), "the line is a Markdown code fence: remove the opening and closing fences"},
	{regexp.MustCompile(`^(<{7}|>{7})( |$)`), "the line is a merge conflict marker: resolve the conflict"},
	{regexp.MustCompile(`^(\$ \w|cat .*<<|EOF\s*$)`), "the line is part of a shell command: remove it"},
	{regexp.MustCompile(`^\s*(\{\{[- ]|\{%)`), "the line is a template directive: render the template first"},
}

func (s *source) foreignLine() *Error {
	for i, line := range s.lines[:s.at+1] {
		if i < s.at && (s.language == LanguageTOML || strings.TrimLeft(line, " \t") != line) {
			continue
		}
		for _, foreign := range foreignLines {
			if foreign.start.MatchString(line) {
				return &Error{Line: i + 1, Text: foreign.text}
			}
		}
	}
	return nil
}

const tabFix = "YAML must be indented with spaces, not tabs: replace the tab"

var tabIndent = regexp.MustCompile(`^( *- )* *-?\t`)

func (s *source) tab() *Error {
	if s.language != LanguageYAML || !tabIndent.MatchString(s.lines[s.at]) || strings.Trim(s.before, " \t-") != "" {
		return nil
	}
	return &Error{Line: s.at + 1, Text: tabFix}
}

// suspects returns the indexes of the lines that can have caused the error. YAML joins a line that it
// does not understand with the next ones, so there they include the last few lines with content.
func (s *source) suspects() []int {
	all := []int{s.at}
	for i := s.at - 1; i >= 0 && len(all) < 3 && s.language == LanguageYAML; i-- {
		if line := strings.Trim(s.lines[i], " \t"); line != "" && line[0] != '#' {
			all = append([]int{i}, all...)
		}
	}
	return all
}

// oddInYAML finds characters that look like syntax and stand where syntax would: in the indentation,
// after a dash, and in or right after a key.
var oddInYAML = regexp.MustCompile(`(?:^[ \t-]*|(?:^[ \t-]*|[{\[,] *)(?:[\w.-]+|"[\w.-]+"):?|[\]},] *)([^\x00-\x7f])`)

func (s *source) oddCharacter() *Error {
	if s.language != LanguageYAML {
		if r, size := utf8.DecodeRuneInString(s.after); size > 0 && describe(r) != "" {
			return &Error{Line: s.at + 1, Text: describe(r), flaw: oddCharacter}
		}
		return nil
	}
	if strings.Contains(s.lines[s.at], "\x1b[") {
		return &Error{Line: s.at + 1, Text: describe('\x1b'), flaw: oddCharacter}
	}
	for _, i := range s.suspects() {
		for _, m := range oddInYAML.FindAllStringSubmatch(s.lines[i], -1) {
			if text := OddCharacter(m[1]); text != "" {
				return &Error{Line: i + 1, Text: text, flaw: oddCharacter}
			}
		}
	}
	return nil
}

var (
	commentLine = regexp.MustCompile(`^\s*(//|/\*|; )`)
	jsonStart   = regexp.MustCompile(`(?s)^(\s|//[^\r\n]*|/\*.*?\*/)*[\[{]`)
)

const noJSONComments = "JSON does not allow comments: remove the comment"

func (s *source) comment() *Error {
	if s.language == LanguageJSON {
		if strings.HasPrefix(s.after, "//") || strings.HasPrefix(s.after, "/*") || strings.HasPrefix(s.after, "#") {
			return &Error{Line: s.at + 1, Text: noJSONComments, flaw: commentInJSON}
		}
		return nil
	}
	first := 0
	for first < s.at && strings.TrimSpace(s.lines[first]) == "" {
		first++
	}
	if s.language == LanguageYAML && commentLine.MatchString(s.lines[first]) && jsonStart.Match(s.text) {
		return &Error{Line: first + 1, Text: noJSONComments, flaw: commentInJSON}
	}
	for _, i := range s.suspects() {
		if commentLine.MatchString(s.lines[i]) || i == s.at && s.language == LanguageTOML && commentLine.MatchString(s.after) {
			return &Error{Line: i + 1, Text: fmt.Sprintf("comments in %s start with #", s.language)}
		}
	}
	return nil
}

// OddCharacter describes the first character of a text that is invisible or only looks like ASCII
// syntax, as pasting from a web page or a word processor leaves them. It is empty if there is none.
func OddCharacter(text string) string {
	for _, r := range text {
		if description := describe(r); description != "" {
			return description
		}
	}
	return ""
}

func describe(r rune) string {
	name, fix := "", "remove it"
	switch {
	case r == '\x1b':
		name, fix = "a terminal escape sequence", "save the text without colors"
	case r <= unicode.MaxASCII:
		return ""
	case r == '\u00a0' || r == '\u202f' || r == '\u2007':
		name, fix = "a no-break space", "replace it with a plain space"
	case unicode.IsSpace(r):
		name, fix = "a Unicode space", "replace it with a plain space"
	case r == '\u200b':
		name = "a zero-width space"
	case r == '\ufeff':
		name = "a byte-order mark"
	case unicode.Is(unicode.Cf, r):
		name = "an invisible character"
	case r >= '\u2018' && r <= '\u201f':
		name, fix = "a typographic quote", `replace it with " or '`
	case r >= '\u2010' && r <= '\u2015' || r == '\u2212' || r == '\u2022':
		name, fix = "a typographic dash or bullet", "replace it with -"
	case r == '\uff1a' || r == '\uff0c' || r == '\uff1d':
		name, fix = "a full-width character", fmt.Sprintf("replace it with %q", r-0xfee0)
	default:
		return ""
	}
	return fmt.Sprintf("the line contains %s (%U): %s", name, r, fix)
}
