package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// caseWork is the work of converting an action for one value.
const caseWork = 100

// valueCase is a value of a sample, and the test under which the sample has it.
type valueCase struct {
	// test is nil for the default.
	test  *test
	value string
}

// withCases converts an action. If its words contain a sample with few possible values, such as a
// lookup in a map, it converts the action once for each value.
func (c *converter) withCases(p *proxy, l *line, words []string, convert func(words []string) *rule) *rule {
	at, source, cases, err := c.findCases(l, words)
	if at < 0 {
		return convert(words)
	}
	variant := func(value string) *rule {
		changed := slices.Clone(words)
		if source == "" { // the expression of set-var
			changed[at] = "str('" + value + "')"
		} else {
			changed[at] = strings.ReplaceAll(words[at], source, strings.ReplaceAll(value, "%", "%%"))
		}
		return convert(changed)
	}
	if err != nil {
		if r := convert(words); r == nil || r.continues {
			l.Manual("%s.", sentence(err))
			return r
		}
		return closing(err)
	}
	if c.spend(caseWork * len(cases)); c.exhausted() {
		return nil
	}
	var rules []*rule
	for _, k := range cases {
		r := variant(k.value)
		if r == nil {
			return nil
		}
		if do := r.do; do != nil {
			r.do = func(sc *scope) {
				sc.state.leave()
				do(sc)
			}
		}
		if r.line, r.redundant = l, nil; k.test != nil {
			r.condition = conditionOf(p, k.test)
		}
		rules = append(rules, r)
	}
	if len(rules) == 0 {
		l.NotNeeded("The map is empty.")
		return nil
	}
	return &rule{role: rules[0].role, continues: rules[0].continues, skipped: rules[0].skipped, do: func(sc *scope) { sc.state.push(rules...) }}
}

// findCases returns the index of the first word with such a sample, the sample as it is written,
// and its values. The index is negative if there is none.
func (c *converter) findCases(l *line, words []string) (at int, source string, cases []valueCase, err error) {
	if action := parseSample(wordAt(words, 0)); action.name == "set-var" && len(words) > 1 && c.readVariables[action.arg(0)] {
		if cases, found, err := c.casesOf(l, parseSample(words[1]), false); found {
			return 1, "", cases, err
		}
	}
	for i, word := range words {
		pieces := parseFormat(word)
		for n, piece := range pieces {
			if piece.sample == "" {
				continue
			}
			x := parseSample(piece.sample)
			if cases, found, err := c.casesOf(l, x, true); found {
				return i, piece.source, cases, err
			}
			if l.word(0) == "use_backend" && x.name != "var" && strings.Count(word, "%") == 1 {
				before, after := "", ""
				if n > 0 {
					before = pieces[0].literal
				}
				if n+1 < len(pieces) {
					after = pieces[n+1].literal
				}
				return i, piece.source, c.backendCases(l, x, before, after), nil
			}
		}
	}
	return -1, "", nil, nil
}

// backendCases returns the values of a sample for which it completes the name of a backend.
func (c *converter) backendCases(l *line, x sample, before, after string) (cases []valueCase) {
	c.spend(4 * len(c.backends))
	for _, name := range slices.Sorted(maps.Keys(c.backends)) {
		rest, starts := strings.CutPrefix(name, before)
		if value, ends := strings.CutSuffix(rest, after); starts && ends && value != "" {
			cases = append(cases, valueCase{&test{lines: []*line{l}, sample: x, method: "str", values: []string{value}}, value})
		}
	}
	return append(cases, valueCase{})
}

// casesOf returns the values of a sample. With orEmpty, a failed lookup gives the empty string.
func (c *converter) casesOf(l *line, x sample, orEmpty bool) (cases []valueCase, found bool, err error) {
	var last call
	if n := len(x.converters); n > 0 {
		last, x.converters = x.converters[n-1], x.converters[:n-1]
	}
	if x.name == "ssl_fc" && len(x.converters) == 0 && (last.name == "" || last.name == "iif" && last.arg(0) != "https") {
		yes, no := "1", "0"
		if last.name == "iif" {
			yes, no = last.arg(0), last.arg(1)
		}
		return []valueCase{{&test{lines: []*line{l}, sample: x}, yes}, {nil, no}}, true, nil
	}
	method, isMap := mapMethod(last.name)
	if !isMap {
		return nil, false, nil
	}
	entries, err := c.readMap(l, last.arg(0), method)
	byValue := map[string]*test{}
	for i, entry := range entries {
		// The order of the keys does not matter for exact matches.
		if t := byValue[entry[1]]; t != nil && (method == "str" || entries[i-1][1] == entry[1]) {
			t.values = append(t.values, entry[0])
			continue
		}
		byValue[entry[1]] = &test{lines: []*line{l}, sample: x, method: method, values: []string{entry[0]}}
		cases = append(cases, valueCase{byValue[entry[1]], entry[1]})
	}
	if orEmpty || len(last.args) > 1 {
		cases = append(cases, valueCase{nil, last.arg(1)})
	}
	return cases, true, err
}

// mapMethod returns the match method of a converter that looks up a map.
func mapMethod(converter string) (string, bool) {
	parts := strings.Split(converter, "_")
	return cmp.Or(wordAt(parts, 1), "str"), parts[0] == "map"
}

func mapEntry(entry string) (key, value string) {
	at := strings.IndexAny(entry+" ", " \t")
	return entry[:at], strings.TrimSpace(entry[at:])
}

// readMap returns the keys and values of a map in the order in which they are tried.
func (c *converter) readMap(l *line, file, method string) (entries [][2]string, err error) {
	if strings.HasPrefix(file, "virt@") || c.changedAtRuntime[file] {
		return nil, fmt.Errorf("%s changes while HAProxy runs; change the routes through the API instead", file)
	}
	lines, err := c.entries(l, strings.TrimPrefix(file, "opt@"))
	seen := map[string]bool{}
	for _, entry := range lines {
		key, value := mapEntry(entry)
		if method == "reg" {
			err = cmp.Or(err, checkExpressions([]string{key}))
		}
		if !seen[key] {
			seen[key], entries = true, append(entries, [2]string{key, value})
		}
	}
	switch method {
	case "beg": // the longest prefix wins
		slices.SortStableFunc(entries, func(a, b [2]string) int { return len(b[0]) - len(a[0]) })
	case "ip":
		lengths := make(map[string]int, len(entries))
		for _, entry := range entries {
			lengths[entry[0]] = maskLength(entry[0])
		}
		slices.SortStableFunc(entries, func(a, b [2]string) int { return lengths[b[0]] - lengths[a[0]] })
	}
	return entries, err
}

func maskLength(network string) int {
	if set, err := parseNetworks([]string{network}); err == nil && len(set.Prefixes()) == 1 {
		return set.Prefixes()[0].Bits()
	}
	return 0
}

// throughMap turns a test of the values of a map into a test of its keys.
func (w *walk) throughMap(k *criterion, lookup call, method string) error {
	if len(lookup.args) > 1 || k.method != "found" && method != "str" || len(k.lines) == 0 {
		return errors.New("routes cannot test the result of this lookup; list the keys in an ACL")
	}
	entries, err := w.readMap(k.lines[0], lookup.arg(0), method)
	if err != nil {
		return err
	}
	accepted, err := wholeValue.textOf(k.method, k.fold, k.values)
	if err != nil {
		return err
	}
	k.method, k.fold, k.values = method, false, nil
	for _, entry := range entries {
		if accepted.has(entry[1]) {
			k.values = append(k.values, entry[0])
		}
	}
	return nil
}
