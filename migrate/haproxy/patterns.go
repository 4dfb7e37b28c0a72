package haproxy

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"net/netip"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"go4.org/netipx"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// form says where a value stands in the text that a route matches, such as a cookie in its header.
type form struct {
	before, after string
	// any matches a part of the value, and separators lists what separates the labels for `dom`.
	any, separators string
	// unquoted, if set, matches any text that does not end within quotes.
	unquoted string
}

var (
	wholeValue = form{any: ".*", separators: `[./:?]`}
	hostName   = form{any: ".*", separators: `\.`}
	listItem   = form{before: `(?:.*,\s*)?`, after: `(?:\s*,.*)?`, any: ".*", separators: `[./:?]`}
)

func cookieValue(name string) form {
	return form{before: `(?:.*[;,]\s*)?` + regexp.QuoteMeta(name) + `\s*=\s*`, after: `(?:\s*[;,].*)?`, any: `[^;]*`, separators: `[./:?]`}
}

// outsideQuotes returns the form of a list in which, as in HAProxy, a separator within quotes is text.
func (f form) outsideQuotes() form {
	f.unquoted = `(?:[^"]|"(?:[^"\\]|\\.)*")*`
	f.before, f.any = strings.Replace(f.before, ".*", f.unquoted, 1), strings.Replace(f.any, ";", ";,", 1)
	return f
}

func parameterValue(name string) form {
	return form{before: `[^?]*\?(?:.*[&;])?` + regexp.QuoteMeta(name) + `=`, after: `(?:[&;].*)?`, any: `[^&;]*`, separators: `[./:?]`}
}

// around returns the expressions for values that have lead before them and trail after them.
func (f form) around(lead, trail string, fold bool, values []string) []string {
	before, after := f.before+lead, trail+f.after
	if lead == ".*" {
		if before = lead; trail != ".*" {
			before = cmp.Or(f.unquoted, lead)
		}
	}
	if trail == ".*" {
		after = trail
	}
	switch {
	case !fold:
		return joined(before, after, values)
	case f.any == ".*":
		return joined("(?i)"+before, after, values)
	}
	return joined(before+"(?i:", ")"+after, values) // the names of cookies and parameters keep their case
}

// textOf returns the texts that a match method accepts.
func (f form) textOf(method string, fold bool, values []string) (*text, error) {
	plain := f.before == "" && !fold
	switch method {
	case "", "str":
		if plain {
			return &text{exact: distinct(values)}, nil
		}
		return &text{patterns: f.around("", "", fold, quoted(values))}, nil
	case "beg":
		if plain {
			return &text{prefixes: distinct(values)}, nil
		}
		return &text{patterns: f.around("", f.any, fold, quoted(values))}, nil
	case "end":
		return &text{patterns: f.around(f.any, "", fold, quoted(values))}, nil
	case "sub":
		return &text{patterns: f.around(f.any, f.any, fold, quoted(values))}, nil
	case "dir", "dom":
		separators, cut := f.separators, "./:?"
		if method == "dir" {
			separators, cut = "[/?]", "/?"
		}
		trimmed := make([]string, len(values))
		for i, value := range values {
			trimmed[i] = regexp.QuoteMeta(strings.Trim(value, cut))
		}
		return &text{patterns: f.around("(?:"+f.any+separators+")?", "(?:"+separators+f.any+")?", fold, trimmed)}, nil
	case "found":
		return &text{patterns: []string{f.before + ".*"}}, nil
	case "reg":
		return f.expressions(fold, values), nil
	case "len":
		if in, ok := parseIntegers(values); ok && in.uniformFrom(1) {
			lengths := map[[2]bool][]string{{true, true}: {f.any}, {true, false}: {""}, {false, true}: {strings.TrimSuffix(f.any, "*") + "+"}}
			return &text{patterns: joined(f.before+"(?:", ")"+f.after, lengths[[2]bool{in.has(0), in.has(1)}])}, nil
		} else if t := f.ofLengths(in); ok && t != nil {
			return t, nil
		}
	}
	return nil, fmt.Errorf("routes have no equivalent of this use of `-m %s`", method)
}

func distinct(values []string) []string {
	seen := make(map[string]bool, len(values))
	return slices.DeleteFunc(slices.Clone(values), func(value string) bool {
		repeated := seen[value]
		seen[value] = true
		return repeated
	})
}

// expressions converts regular expressions that match anywhere into ones for the whole text.
func (f form) expressions(fold bool, values []string) *text {
	t := &text{}
	for _, value := range values {
		value, folded := strings.CutPrefix(value, "(?i)")
		core, start, end := anchors(value)
		lead, trail := f.any, f.any
		if start {
			lead = ""
		}
		if end {
			trail = ""
		}
		if f.before != "" { // an anchor that is left, as in `^a$|^b$`, refers to one value
			core = replaceAnchor(core, '$', f.after+"$")
			if first := replaceAnchor(core, '^', "(?:)"); first != core {
				t.patterns = append(t.patterns, f.around("", trail, fold || folded, []string{first})...)
			}
		}
		switch word, ok := literalOf(core); {
		case !ok || !start || fold || folded || f.before != "":
			t.patterns = append(t.patterns, f.around(lead, trail, fold || folded, []string{cmp.Or(core, "(?:)")})...)
		case end:
			t.exact = append(t.exact, word)
		default:
			t.prefixes = append(t.prefixes, word)
		}
	}
	return t
}

// anchors removes the anchors of an expression, and the `.*` at its ends.
func anchors(expression string) (core string, start, end bool) {
	if hasAlternatives(expression) {
		return expression, false, false
	}
	core, start = strings.CutPrefix(expression, "^")
	if rest, ok := cutUnescaped(core, "$"); ok {
		core, end = rest, true
	}
	if rest, ok := cutUnescaped(core, ".*"); ok {
		core, end = rest, false
	}
	if rest, ok := strings.CutPrefix(core, ".*"); ok && !strings.HasPrefix(rest, "?") {
		core, start = rest, false
	}
	if _, err := syntax.Parse(core, syntax.Perl); err != nil {
		return expression, false, false
	}
	return core, start, end
}

// replaceAnchor replaces each `^` or each `$` that is an anchor.
func replaceAnchor(expression string, anchor byte, with string) string {
	var out strings.Builder
	class, escaped := false, false
	for _, c := range []byte(expression) {
		switch {
		case escaped || c == '\\':
			escaped = !escaped
		case c == '[' || c == ']':
			class = c == '['
		case c == anchor && !class:
			out.WriteString(with)
			continue
		}
		out.WriteByte(c)
	}
	return out.String()
}

// cutUnescaped removes a suffix that no backslash escapes.
func cutUnescaped(expression, suffix string) (string, bool) {
	rest, ok := strings.CutSuffix(expression, suffix)
	return rest, ok && (len(rest)-len(strings.TrimRight(rest, `\`)))%2 == 0
}

// literalOf returns the only text that an expression matches.
func literalOf(expression string) (string, bool) {
	r, err := syntax.Parse(expression, syntax.Perl)
	if err != nil || r.Op != syntax.OpLiteral || r.Flags&syntax.FoldCase != 0 {
		return "", false
	}
	return string(r.Rune), true
}

func checkExpressions(values []string) error {
	for _, value := range values {
		if err := valid.Regexp("the expression", value); err != nil {
			return fmt.Errorf("%s; rewrite it in RE2 syntax", fault.TextOf(err))
		}
	}
	return nil
}

// integers is a union of closed ranges.
type integers [][2]int64

func (in integers) has(n int64) bool {
	return slices.ContainsFunc(in, func(r [2]int64) bool { return r[0] <= n && n <= r[1] })
}

// uniformFrom reports whether all numbers from n upwards are in the set, or none of them.
func (in integers) uniformFrom(n int64) bool {
	return slices.ContainsFunc(in, func(r [2]int64) bool { return r[0] <= n && r[1] == math.MaxInt64 }) ||
		!slices.ContainsFunc(in, func(r [2]int64) bool { return r[1] >= n })
}

func isOperator(word string) bool {
	return slices.Contains([]string{"eq", "ge", "gt", "le", "lt"}, word)
}

// parseIntegers reads numbers, ranges such as `1:5`, and comparisons such as `gt 3`.
func parseIntegers(values []string) (in integers, ok bool) {
	operator := "eq"
	for _, value := range values {
		if isOperator(value) {
			operator = value
			continue
		}
		low, high, isRange := strings.Cut(strings.Replace(value, "-", ":", 1), ":")
		if !isRange {
			high = low
		}
		from, err1 := strconv.ParseInt(cmp.Or(low, "0"), 10, 62)
		to, err2 := strconv.ParseInt(cmp.Or(high, "2000000000000000000"), 10, 62)
		if err1 != nil || err2 != nil {
			return nil, false
		}
		if high == "" {
			to = math.MaxInt64
		}
		in = append(in, map[string][2]int64{
			"eq": {from, to}, "ge": {from, math.MaxInt64}, "gt": {from + 1, math.MaxInt64}, "le": {math.MinInt64, to}, "lt": {math.MinInt64, to - 1},
		}[operator])
	}
	return in, true
}

// parseNetworks reads addresses and networks, also with masks such as /255.255.0.0.
func parseNetworks(values []string) (set *netipx.IPSet, err error) {
	set = buildSet(func(b *netipx.IPSetBuilder) {
		for _, value := range values {
			host, mask, masked := strings.Cut(strings.Replace(wordAt(strings.Fields(value), 0), "localhost", "127.0.0.1", 1), "/")
			address, failed := netip.ParseAddr(host)
			bits := address.BitLen()
			if dotted, notDotted := netip.ParseAddr(mask); notDotted == nil {
				ones, size := net.IPMask(dotted.AsSlice()).Size()
				if bits = ones; size == 0 {
					bits = -1
				}
			} else if masked && failed == nil {
				bits, failed = strconv.Atoi(mask)
			}
			prefix := netip.PrefixFrom(address, bits)
			if failed != nil || !prefix.IsValid() {
				err = fmt.Errorf("%q is not an IP address or a network; replace it with one", value)
				return
			}
			b.AddPrefix(prefix.Masked())
		}
	})
	return set, err
}
