package nginx

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// A table is a `map` or `geo` block, with its rows in the order in which they are tested.
type table struct {
	rows     []row
	fallback string
	// usable is false if the block has entries that cannot be converted.
	usable bool
	// skipsEmpty is set if an expression matches the empty value, which NGINX does not test against expressions.
	skipsEmpty bool
}

type row struct {
	test     comparison
	networks []netip.Prefix
	result   string
}

// maxKeys is the number of bytes of keys with the same result that one expression tests.
const maxKeys = 300

func (c *converter) tableOf(n *node) *table {
	t := c.tables[n]
	if t == nil {
		t = &table{usable: n.name != "split_clients" && n.own(missing) == nil}
		c.tables[n] = t
		if n.name == "geo" {
			t.readNetworks(n)
		} else {
			t.readKeys(n)
			t.skipsEmpty = n.own("") == nil && slices.ContainsFunc(t.rows, func(r row) bool {
				p := c.patternFor(r.test, nil)
				return p != nil && p.matches("")
			})
		}
	}
	return t
}

func (t *table) readKeys(n *node) {
	var leading, trailing, regexes []row
	open, size := map[string]int{}, map[string]int{} // by result: the row that takes more keys, and their length
	for _, e := range n.children {
		key, result := e.name, e.arg(0)
		isWild := n.own("hostnames") != nil && (strings.HasPrefix(key, ".") || strings.Contains(key, "*"))
		switch {
		case key == "include" || len(e.args) == 0 && (key == "hostnames" || key == "volatile"):
		case len(e.args) != 1:
			t.usable = false
		case key == "default":
			t.fallback = result
		case strings.HasPrefix(key, "~"):
			source, fold := strings.CutPrefix(key[1:], "*")
			regexes = append(regexes, row{test: comparison{regex: source, fold: fold}, result: result})
		case isWild && strings.HasSuffix(key, "*"):
			trailing = append(trailing, row{test: comparison{regex: "^" + hostExpression(key) + "$", fold: true}, result: result})
		case isWild:
			leading = append(leading, row{test: comparison{regex: "^" + hostExpression(key) + "$", fold: true}, result: result})
		default:
			key = strings.TrimPrefix(key, `\`)
			if _, ok := open[result]; !ok || size[result] > maxKeys || key == "" {
				open[result], size[result] = len(t.rows), 0
				t.rows = append(t.rows, row{test: comparison{fold: true}, result: result})
			}
			keys := &t.rows[open[result]].test.texts
			*keys, size[result] = append(*keys, key), size[result]+len(key)+1
			if key == "" {
				delete(open, result)
			}
		}
	}
	moreLabels := func(a, b row) int { return strings.Count(b.test.regex, `\.`) - strings.Count(a.test.regex, `\.`) }
	slices.SortStableFunc(leading, moreLabels)
	slices.SortStableFunc(trailing, moreLabels)
	t.rows = slices.Concat(t.rows, leading, trailing, regexes)
}

func (t *table) readNetworks(n *node) {
	var rows []row
	at := map[netip.Prefix]int{}
	for _, e := range n.children {
		network, ok := parseNetwork(e.name)
		i, repeated := at[network]
		switch {
		case e.name == "default":
			t.fallback = e.arg(0)
		case ok && repeated: // the last value counts
			rows[i].result = e.arg(0)
		case ok:
			at[network] = len(rows)
			rows = append(rows, row{networks: []netip.Prefix{network}, result: e.arg(0)})
		case e.name != "include":
			t.usable = false
		}
	}
	t.usable = t.usable && (len(n.args) == 1 || n.arg(0) == "$remote_addr")
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(b.networks[0].Bits(), a.networks[0].Bits()) })
	for _, r := range rows {
		if last := len(t.rows) - 1; last >= 0 && t.rows[last].result == r.result && len(t.rows[last].networks) < maxClients {
			t.rows[last].networks = append(t.rows[last].networks, r.networks...)
		} else {
			t.rows = append(t.rows, r)
		}
	}
}

// lookUpTable returns the value of the variable that a `map` or `geo` block defines.
func (r *request) lookUpTable(n *node, depth int) value {
	t := r.tableOf(n)
	if !t.usable {
		n.Manual("The block has entries that cannot be converted. Express it with `match` in routes.")
		return unknown(n.last())
	}
	n.Converted()
	var key value
	if n.name == "map" {
		key = r.expandAt(n, n.arg(0), depth)
	} else {
		r.checkClientAddress(n)
	}
	if name := key.name(); name != "" && len(t.rows) == 1 && slices.Equal(t.rows[0].test.texts, []string{""}) && t.fallback == n.arg(0) {
		// The map supplies a default for an empty value.
		if other := r.expandAt(n, t.rows[0].result, depth).name(); other != "" {
			return variable(name + "|" + other)
		}
	}
	rows := t.rows
	if t.skipsEmpty && key.isOptional() {
		rows = append([]row{{test: comparison{texts: []string{""}}, result: t.fallback}}, rows...)
	}
	index, decided := r.first(len(rows), func(i int, w condition) []branch {
		if n.name == "geo" {
			return w.forkClients(rows[i].networks)
		}
		return r.fork(w, n, key, rows[i].test)
	})
	switch {
	case !decided:
		n.Manual("No route can express the conditions of this block. Use `match` in routes, or `lua` in a transform policy.")
		return unknown(n.last())
	case index < 0:
		return r.expandAt(n, t.fallback, depth)
	case rows[index].test.regex != "":
		r.capture(r.patternFor(rows[index].test, key), key)
	}
	return r.expandAt(n, rows[index].result, depth)
}

// isOptional reports whether a value is empty, or is a part of the request that can be absent.
func (v value) isOptional() bool {
	kind, _, _ := strings.Cut(v.name(), ".")
	return len(v) == 0 || kind == "header" || kind == "query" || kind == "cookie"
}
