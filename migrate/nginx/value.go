package nginx

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	regexes "supercluster/registry/policy/pattern"
)

// A value is a text with parts that depend on the request.
type value []part

type part struct {
	kind partKind
	// text is the literal text, the name of a template variable, or the variable of NGINX that is unknown.
	text string
	// A group of a pattern that the request's original path matches.
	of    *pattern
	group int
}

type partKind int

const (
	literalPart partKind = iota
	variablePart
	groupPart
	unknownPart
)

func text(s string) value {
	if s == "" {
		return nil
	}
	return value{{text: s}}
}

func variable(name string) value { return value{{kind: variablePart, text: name}} }
func unknown(name string) value  { return value{{kind: unknownPart, text: name}} }

func (p part) is(name string) bool { return p.kind == variablePart && p.text == name }

// The limits of a value, which `set` could otherwise double again and again.
const (
	maxParts = 64
	maxValue = 64 << 10
)

// join concatenates values. It merges literal parts, and recognizes a path that was taken apart and put together again.
func join(values ...value) value {
	var out value
	for _, p := range slices.Concat(values...) {
		last := len(out) - 1
		afterText := last >= 0 && out[last].kind == literalPart
		switch {
		case p.kind == literalPart && afterText:
			out[last].text += p.text
		case p.isTail() && p.of.lead == "":
			out = append(out, variable("path")...)
		case p.isTail() && afterText && strings.HasSuffix(out[last].text, p.of.lead) && !strings.HasSuffix(out[last].text, ":/"+p.of.lead): // not a host
			out = slices.Concat(out[:last], text(strings.TrimSuffix(out[last].text, p.of.lead)), variable("path"))
		default:
			out = append(out, p)
		}
		if len(out) > maxParts || len(out[len(out)-1].text) > maxValue {
			return unknown("a value of this length")
		}
	}
	return out
}

func (p part) isTail() bool { return p.kind == groupPart && p.group == p.of.tail }

// head returns the literal text that a value starts with, and the rest.
func (v value) head() (string, value) {
	if len(v) > 0 && v[0].kind == literalPart {
		return v[0].text, v[1:]
	}
	return "", v
}

func (v value) constant() (string, bool) {
	head, rest := v.head()
	return head, len(rest) == 0
}

// name returns the template variable that the value consists of, or "".
func (v value) name() string {
	if len(v) == 1 && v[0].kind == variablePart {
		return v[0].text
	}
	return ""
}

// splice reports whether a value is the original path, with the text added in the place of the prefix removed.
func (v value) splice() (added, removed string, ok bool) {
	added, rest := v.head()
	if len(rest) == 1 && rest[0].isTail() {
		return added, rest[0].of.lead, true
	}
	return added, "", rest.name() == "path"
}

// trim removes a prefix from a path that is known to start with it.
func (c *converter) trim(v value, prefix string) (value, bool) {
	head, rest := v.head()
	if after, ok := strings.CutPrefix(head, prefix); ok {
		return join(text(after), rest), true
	}
	_, removed, ok := v.splice()
	if !ok || !strings.HasPrefix(prefix, head) {
		return nil, false
	}
	p, err := c.literal(removed+prefix[len(head):], false, true)
	return value{{kind: groupPart, of: p, group: 1}}, err == nil
}

// cutQuery splits a URI at its question mark.
func (v value) cutQuery() (path, query value, found bool) {
	for i, p := range v {
		if before, after, ok := strings.Cut(p.text, "?"); ok && p.kind == literalPart {
			return join(v[:i], text(before)), join(text(after), v[i+1:]), true
		}
		if p.is("is_args") {
			return v[:i], v[i+1:], true
		}
	}
	return v, nil, false
}

// ownQuery separates the parameters that a query adds from those of the request.
func (v value) ownQuery() (own value, keeps bool) {
	for _, p := range v {
		if p.is("query") {
			keeps = true
			continue
		}
		own = join(own, value{p})
	}
	if keeps && len(own) > 0 {
		own = slices.Clone(own)
		if own[0].kind == literalPart {
			own[0].text = strings.TrimLeft(own[0].text, "&")
		}
		if last := &own[len(own)-1]; last.kind == literalPart {
			last.text = strings.TrimRight(last.text, "&")
		}
		own = slices.DeleteFunc(own, func(p part) bool { return p.kind == literalPart && p.text == "" })
	}
	return own, keeps
}

// appends reports whether a query has parameters of its own after those of the request.
func (v value) appends() bool {
	at := slices.IndexFunc(v, func(p part) bool { return p.is("query") })
	after, _ := v[max(at, 0):].ownQuery()
	return at >= 0 && len(after) > 0
}

// checkOrder returns the reason why a substitution for an expression cannot build a query.
func (v value) checkOrder(regex string) error {
	at := slices.IndexFunc(v, func(p part) bool { return p.is("query") })
	if before, _ := v[:at+1].ownQuery(); len(before) > 0 && v.appends() {
		return errors.New("it adds parameters both before and after those of the request")
	}
	if _, size := regexes.Compact(regex); size > regexes.MaxCompact {
		return errors.New("its expression is too large for a substitution with a query")
	}
	return nil
}

// unusable returns the reason why the gateway cannot compute a part.
func (p part) unusable() error {
	switch {
	case p.kind == groupPart:
		return errors.New("groups of the path cannot be used here")
	case p.is("is_args"):
		return errors.New("$is_args can only be used in $uri$is_args$args")
	case p.kind == variablePart:
		return fmt.Errorf("the request's %s cannot be used here", p.text)
	}
	return fmt.Errorf("the gateway has no equivalent of %s", p.text)
}

// template returns the value in the template syntax of the gateway.
func (v value) template() (string, error) {
	var b strings.Builder
	for i := 0; i < len(v); i++ {
		switch p := v[i]; {
		case p.kind == literalPart:
			b.WriteString(strings.ReplaceAll(p.text, "$", "$$"))
		case p.is("path") && i+2 < len(v) && v[i+1].is("is_args") && v[i+2].is("query"):
			b.WriteString("${uri}")
			i += 2
		case p.kind == variablePart && !p.is("is_args"):
			b.WriteString("${" + p.text + "}")
		default:
			return "", p.unusable()
		}
	}
	return b.String(), nil
}

// substitution returns an expression for the original path, and the replacement that produces the value.
func (v value) substitution() (regex, replacement string, err error) {
	for _, p := range v {
		if p.kind == groupPart && regex == "" {
			regex = p.of.replace
		}
	}
	var b strings.Builder
	for _, p := range v {
		switch {
		case p.kind == literalPart:
			b.WriteString(escapePath(p.text))
		case p.is("path") && regex == "":
			b.WriteString(`\1`)
		case p.is("path"):
			b.WriteString(`\0`)
		case p.kind == groupPart && p.of.replace != regex:
			return "", "", errors.New("it combines the groups of several expressions")
		case p.kind == groupPart && p.group <= 9:
			b.WriteString(`\` + strconv.Itoa(p.group))
		default:
			return "", "", p.unusable()
		}
	}
	if regex == "" {
		regex = "^(.*)$"
	}
	return regex, b.String(), nil
}

// escapePath encodes the characters that cannot be in a request target.
func escapePath(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' || strings.IndexByte("\"#<>\\^`{|}", c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// image returns a pattern for at least all paths that a rewritten path can be, or nil.
func (c *converter) image(v value) *pattern {
	var b strings.Builder
	for _, p := range v {
		switch {
		case p.kind == literalPart:
			b.WriteString(regexp.QuoteMeta(p.text))
		case p.kind == groupPart:
			b.WriteString(p.of.language(p.group))
		case p.is("path"):
			b.WriteString("/.*")
		default:
			b.WriteString(".*")
		}
	}
	p, _ := c.compile("^"+b.String()+"$", false, false) // nil if it is too large
	return p
}
