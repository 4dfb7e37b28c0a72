package haproxy

import (
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// misspelledRule returns the key of the rules that an unknown directive seems to belong to, if it
// may restrict access. Otherwise it returns "".
func misspelledRule(l *line) string {
	refuses := func(word string) bool {
		return slices.Contains([]string{"deny", "reject", "tarpit", "auth", "silent-drop"}, word)
	}
	switch first := strings.ToLower(l.word(0)); {
	case strings.HasPrefix(first, "stat") || strings.HasPrefix(first, "no"):
		return ""
	case refuses(l.word(2)) || strings.HasPrefix(first, "tcp") && refuses(l.word(1)):
		return "tcp-request content"
	case refuses(l.word(1)) || refuses(first) || strings.HasPrefix(first, "req") && strings.Contains(first, "den"),
		strings.Contains(first, "req") && (l.word(1) == "del-header" || l.word(1) == "return" || l.word(1) == "redirect"):
		return "http-request"
	}
	return ""
}

var lastPort = lazy.Regexp(`:(?:\d+-)?(\d+)$`)

// checkPorts rejects a port number that is too high.
func checkPorts(l *line) error {
	addresses := map[string]string{"bind": l.word(1), "server": l.word(2)}[l.word(0)]
	for text := range strings.SplitSeq(addresses, ",") {
		if found := lastPort().FindStringSubmatch(text); found != nil && !strings.Contains(text, "/") {
			if _, err := strconv.ParseUint(found[1], 10, 16); err != nil {
				return conversion.Invalid(l.Position, "%s is not a port; use a number from 1 to 65535", found[1])
			}
		}
	}
	return nil
}

// conditionalKeys lists the keys of the directives that can end with a condition.
var conditionalKeys = strings.Split("block,http-request,http-response,http-after-response,tcp-request connection,tcp-request session,"+
	"tcp-request content,tcp-response content,redirect,use_backend,use-server,monitor fail", ",")

// checkACLNames rejects a condition with an undefined ACL, unless a part of the section may be missing.
func (c *converter) checkACLNames(p *proxy) error {
	if p.head == nil || p.parent == nil && slices.Contains(p.head.words, "from") || slices.ContainsFunc(p.own, func(l *line) bool {
		return l.word(0) == "acl" && len(l.unset) > 0 || strings.Contains(l.Text, "{{") || strings.Contains(l.Text, "{%") || strings.Contains(l.Text, "<%")
	}) {
		return nil
	}
	defined := map[string]bool{"": true}
	for _, l := range p.inherited("acl") {
		defined[l.word(1)] = true
	}
	c.spend(len(defined))
	for _, l := range p.own {
		at := conditionAt(l.words)
		if at == len(l.words) || len(l.unset) > 0 || !slices.Contains(conditionalKeys, keyOf(l)) {
			continue
		}
		alternatives, _ := splitCondition(l.words[at+1:]) // checkSyntax has accepted it
		for _, o := range slices.Concat(alternatives...) {
			if !defined[o.name] && predefined[o.name] == "" {
				return conversion.Invalid(l.Position, "the section does not define the ACL %q", o.name)
			}
		}
	}
	return c.stopped
}
