package haproxy

import (
	"errors"
	"slices"
	"strings"

	"supercluster/internal/base/lazy"
)

// legacyFilter splits a directive that HAProxy 2.1 removed, such as `reqirep`, into `req` or `rsp`
// and its action. The action is empty for other directives.
func legacyFilter(keyword string) (side, action string) {
	if !strings.HasPrefix(keyword, "req") && !strings.HasPrefix(keyword, "rsp") {
		return "", ""
	}
	side, action = keyword[:3], strings.TrimPrefix(keyword[3:], "i")
	if !slices.Contains([]string{"add", "del", "rep", "deny", "allow", "pass", "tarpit", "setbe"}, action) {
		return "", ""
	}
	return side, action
}

var (
	// headerLine matches an expression for a header line: the name, and what follows the colon and its spaces.
	headerLine = lazy.Regexp(`^\^?([A-Za-z0-9_-]+)(?::(?: \*?|\\s[*+]?)?(.*)|(\.\*)?)$`)
	// requestLine matches an expression for the request line: the part for the method, and the rest.
	requestLine = lazy.Regexp(`^\^?(\(?)(?:\[\^ :?\][*+]|\[\^: \][*+]|\.[*+]|\\S[*+]|\[A-Z\][*+])(\)?) (.*)$`)
)

// legacyRule converts the directives that apply an expression to the lines of a message.
func (c *converter) legacyRule(p *proxy, l *line, words []string) *rule {
	side, action := legacyFilter(words[0])
	response, fold, expression := side == "rsp", words[0][3] == 'i', wordAt(words, 1)
	header := headerLine().FindStringSubmatch(expression)
	switch {
	case action == "add":
		name, value, _ := strings.Cut(expression, ":")
		return c.headerRule(l, "add-header", []string{name, strings.ReplaceAll(strings.TrimSpace(value), "%", "%%")}, response)
	case action == "del" && header != nil && slices.Contains([]string{"", ".*", ".*$"}, header[2]):
		if !strings.Contains(expression, ":") {
			l.Differs("Only the header with exactly this name is removed, not those whose names start with it.")
		}
		return c.headerRule(l, "del-header", header[1:2], response)
	case action == "rep" && header != nil:
		name, value, _ := strings.Cut(wordAt(words, 2), ":")
		if strings.EqualFold(name, header[1]) {
			return c.headerRule(l, "replace-header", []string{name, "^" + header[2], strings.ReplaceAll(strings.TrimSpace(value), "%", "%%")}, response)
		}
	case action == "rep" && !response:
		if path, substitution, ok := requestLineRewrite(expression, wordAt(words, 2)); ok {
			if fold {
				path = "^(?i)" + path[1:]
			}
			return c.rewriteRule(l, "replace-uri", []string{path, strings.ReplaceAll(substitution, "%", "%%")})
		}
	case !response && (action == "deny" || action == "tarpit" || action == "allow"):
		if t := legacyTest(l, expression, fold); t != nil {
			r := c.actionRule(p, l, "http-request", []string{action})
			r.condition = conditionOf(p, t)
			return r
		}
	}
	err := errors.New("the importer cannot tell which part of the message the expression is for; rewrite the line with http-request or http-response and import again")
	if action == "allow" || action == "pass" || response && action != "deny" {
		return unconvertedHeader(l, true, err)
	}
	return closing(err)
}

// requestLineRewrite turns a replacement in the request line into one in the URL.
func requestLineRewrite(expression, replacement string) (path, substitution string, ok bool) {
	parts := requestLine().FindStringSubmatch(expression)
	if parts == nil || parts[1] == "" {
		return "", "", false
	}
	if parts[2] == "" { // the first group also holds the start of the URL
		path, substitution, ok = "^("+parts[3], replacement, strings.HasPrefix(replacement, `\1`)
	} else {
		substitution, ok = strings.CutPrefix(replacement, `\1 `)
		path, substitution = "^"+parts[3], renumbered(substitution, -1)
	}
	// The HTTP version is either in the last group of the URL, or in a group of its own.
	if url, version, found := strings.Cut(strings.ReplaceAll(path, "[^ ]", "."), " "); found {
		target, _, separate := strings.Cut(substitution, " ")
		return url + "$", target, ok && separate && slices.Contains([]string{"(.*)", "(.*)$", "(HTTP.*)", "(HTTP/.*)"}, version)
	}
	return path, substitution, ok
}

// legacyTest converts an expression for a header line or for the request line.
func legacyTest(l *line, expression string, fold bool) *test {
	t := &test{lines: []*line{l}, method: "reg", fold: fold}
	if header := headerLine().FindStringSubmatch(expression); header != nil && strings.Contains(expression, ":") {
		t.sample, t.values = parseSample("req.fhdr("+header[1]+")"), []string{"^" + header[2]}
	} else if parts := requestLine().FindStringSubmatch(expression); parts != nil && len(parts[1]) == len(parts[2]) && !strings.Contains(parts[3], " ") {
		t.sample, t.values = parseSample("url"), []string{"^" + parts[3]}
	} else {
		return nil
	}
	t.err = checkExpressions(t.values)
	return t
}
