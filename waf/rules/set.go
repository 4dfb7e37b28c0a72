package rules

import (
	"regexp"
	"slices"
	"strings"
)

// Set is the directives of a user's files, one to a line, sorted by where they must stand.
type Set struct {
	// Before come before the core rules, After behind them: those change rules, which must exist.
	Before, After []Directive
	// Data has the files that operators read, by the paths that the directives name.
	Data map[string][]byte
	// Ignored are the names of directives that configure the engine or a web server. The policy says that.
	Ignored []string

	// refusals are the actions by which SecDefaultAction refuses requests, by phase. The engine takes one default for all rules, and the
	// core rules need `pass`, so it is written into each rule instead.
	refusals map[string]string
	chained  bool // the next rule continues the last
}

// Directive is one directive, and where it stands, as FILE:LINE.
type Directive struct{ Text, At string }

var (
	actionList = regexp.MustCompile(`^(?i:(SecAction\s+)|(SecRule\s+(?:"[^"]*"|\S+)\s+(?:"(?:[^"\\]|\\.)*"|\S+)\s+))"?(.*?)"?$`)
	action     = regexp.MustCompile(`(?:[^,']|'(?:[^'\\]|\\.)*')+`)
	ruleParts  = regexp.MustCompile(`^(?i:SecRule)\s+("[^"]*"|\S+)\s+("(?:[^"\\]|\\.)*"|\S+)`)
	setting    = regexp.MustCompile(`^sec(ruleengine|conn|request|response|argument|audit|debug|pcre|tmp|datadir|upload|cookie|unicode|status|server|component|collection|webapp|sensor|stream|xml|rxprefilter)`)
)

// Add takes the next directive of a file. It reports whether it is one that is known.
func (s *Set) Add(d Directive) bool {
	first := strings.Fields(d.Text)[0]
	rest := strings.TrimSpace(d.Text[len(first):])
	switch name := strings.ToLower(first); {
	case name == "secrule" || name == "secaction" || name == "secmarker":
		s.Before = append(s.Before, Directive{s.rule(first + " " + rest), d.At})
	case strings.HasPrefix(name, "secruleremove") || strings.HasPrefix(name, "secruleupdate"):
		s.After = append(s.After, Directive{first + " " + rest, d.At})
	case name == "secdefaultaction":
		s.setDefault(actionsOf(strings.Trim(rest, `"`)))
	case name == "<ifmodule" || name == "</ifmodule>":
	case !setting.MatchString(name):
		return false
	case !slices.Contains(s.Ignored, first):
		s.Ignored = append(s.Ignored, first)
	}
	return true
}

// rule writes a rule as the engine wants it: single spaces, operator and actions in quotes, and with the default of its file.
func (s *Set) rule(text string) string {
	head, continues := "SecAction", s.chained
	s.chained = false
	if m := ruleParts.FindStringSubmatch(text); m != nil {
		if !strings.HasPrefix(m[2], `"`) {
			m[2] = `"` + m[2] + `"`
		}
		if head = "SecRule " + strings.Trim(m[1], `"`) + " " + m[2]; len(m[0]) == len(text) {
			return head
		}
	}
	m := actionList.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	list, all := m[3], actionsOf(m[3])
	s.chained = all.has("chain")
	if refusal := s.refusals[all.phase()]; refusal != "" && !continues && !all.has("pass", "allow", "deny", "drop", "redirect") {
		list = strings.Join(append([]string{refusal}, slices.DeleteFunc(all, func(a string) bool { return a == "block" })...), ",")
	}
	return head + ` "` + list + `"`
}

func (s *Set) setDefault(all actions) {
	if s.refusals == nil {
		s.refusals = map[string]string{}
	}
	refusal := ""
	if all.has("deny", "drop", "redirect") {
		refusal = "deny"
		if status, ok := all.value("status"); ok {
			refusal += ",status:" + status
		}
	}
	s.refusals[all.phase()] = refusal
}

// actions are those of a rule, as NAME or NAME:VALUE.
type actions []string

func actionsOf(list string) actions {
	all := action.FindAllString(list, -1)
	for n := range all {
		all[n] = strings.TrimSpace(all[n])
	}
	return all
}

func (all actions) value(name string) (string, bool) {
	for _, a := range all {
		if of, value, _ := strings.Cut(a, ":"); strings.EqualFold(of, name) {
			return strings.Trim(value, "' "), true
		}
	}
	return "", false
}

func (all actions) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { _, ok := all.value(name); return ok })
}

func (all actions) phase() string {
	if phase, ok := all.value("phase"); ok && phase != "request" {
		return phase
	}
	return "2"
}
