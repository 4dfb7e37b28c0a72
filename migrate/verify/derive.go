package verify

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"supercluster/internal/base/fault"
	yamlsyntax "supercluster/internal/base/syntax"
	"supercluster/migrate/conversion"
)

// unknownHost is a host that no configuration names.
const unknownHost = "unknown.invalid"

// Configuration holds the parts of gateways and routes from which requests are derived.
type Configuration struct {
	listeners []listener
	routes    []document
	// unconverted are the paths in directives that are left to the user, by position.
	unconverted [][2]string
}

type listener struct {
	Name, Protocol string
	Port           int
}

// document has the fields of a route or a gateway.
type document struct {
	Kind, Name, Prefix string
	Hosts, Listeners   []any
	Match              struct {
		Prefix, Path, Regex string
		StartsWith          string `yaml:"starts_with"`
		HostPattern         string `yaml:"host_pattern"`
		Methods             []string
		Headers, Query      map[string]string
		HeaderPatterns      map[string]string `yaml:"header_patterns"`
		QueryPatterns       map[string]string `yaml:"query_patterns"`
	}
}

// Read adds the gateways and routes of a YAML or JSON file.
func (c *Configuration) Read(file string, data []byte) error {
	nodes, err := yamlsyntax.File(file, data)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		var head struct{ Kind string }
		var gateway struct{ Listeners []listener }
		var route document
		switch err = n.Decode(&head); {
		case strings.EqualFold(head.Kind, "gateway"):
			err = n.Decode(&gateway)
			c.listeners = append(c.listeners, slices.DeleteFunc(gateway.Listeners, func(l listener) bool {
				return !slices.Contains([]string{"", "http", "https"}, l.Protocol)
			})...)
		case strings.EqualFold(head.Kind, "route"):
			err = n.Decode(&route)
			c.routes = append(c.routes, route)
		}
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "%s:%d: cannot read the document", file, n.Line)
		}
	}
	return nil
}

// Unconverted adds the paths that manual directives match, since no route may exist for them.
func (c *Configuration) Unconverted(directives []*conversion.Directive) {
	for _, d := range directives {
		words := strings.Fields(d.Text)
		if d.Verdict != conversion.Manual || len(words) == 0 || words[0] != "location" && !strings.Contains(d.Text, " path") {
			continue
		}
		for _, word := range words {
			if strings.HasPrefix(word, "/") {
				c.unconverted = append(c.unconverted, [2]string{d.String(), word})
			}
		}
	}
}

// Ports returns the sorted ports of the HTTP and HTTPS listeners.
func (c *Configuration) Ports() (ports []int) {
	for _, l := range c.listeners {
		ports = append(ports, l.Port)
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

func (c *Configuration) serves(port int, route document) bool {
	return len(route.Listeners) == 0 || slices.ContainsFunc(c.listeners, func(l listener) bool {
		return l.Port == port && slices.Contains(route.Listeners, any(l.Name))
	})
}

// namedHost returns the first host name in the routes of the listeners on a port, or "".
func (c *Configuration) namedHost(port int) string {
	for _, route := range c.routes {
		for _, host := range route.Hosts {
			if name := fmt.Sprint(host); ValidHost(name) && net.ParseIP(name) == nil && c.serves(port, route) {
				return name
			}
		}
	}
	return ""
}

// Derive adds requests for the routes of the listeners on a port: first those that match each route,
// so that a limit does not leave routes out, and then near misses.
func (p *Plan) Derive(c *Configuration, port int) {
	skipped := p.Skipped // derived requests overlap, which is of no interest
	defer func() { skipped.OverLimit = p.Skipped.OverLimit; p.Skipped = skipped }()
	if p.NeedsName {
		p.Host = cmp.Or(c.namedHost(port), p.Host)
	}
	var matching []Request
	hosts := map[string]bool{unknownHost: true}
	for _, route := range c.routes {
		if !c.serves(port, route) {
			continue
		}
		for _, r := range route.requests(p.Methods) {
			p.add(r)
			matching, hosts[r.Host] = append(matching, r), true
		}
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		for _, path := range append([][2]string{{"host", "/"}, {"host", "/no-such-path"}}, c.unconverted...) {
			p.add(Request{Method: "GET", Host: host, Target: path[1], Origin: path[0]})
		}
	}
	for _, r := range matching {
		if p.Skipped.OverLimit {
			return
		}
		path, _, _ := strings.Cut(r.Target, "?")
		p.add(Request{Method: "HEAD", Host: r.Host, Target: path, Origin: r.Origin})
		for _, target := range nearMisses(path) {
			p.add(Request{Method: "GET", Host: r.Host, Target: target, Origin: r.Origin})
		}
	}
}

// requests returns a request that matches the route for each of its hosts.
func (d document) requests(allowed []string) (all []Request) {
	m := d.Match
	r := Request{Method: "GET", Origin: "route " + d.Name, Target: cmp.Or(m.Path, m.StartsWith, m.Prefix, d.Prefix, example(m.Regex))}
	r.Target = strings.ReplaceAll("/"+strings.TrimPrefix(r.Target, "/"), " ", "%20")
	if at := slices.IndexFunc(m.Methods, func(method string) bool { return slices.Contains(allowed, method) }); at >= 0 {
		r.Method = m.Methods[at]
	}
	r.Headers = slices.DeleteFunc(pairs(m.Headers, m.HeaderPatterns, ": "), func(line string) bool { return !ValidHeader(line) })
	if query := pairs(m.Query, m.QueryPatterns, "="); len(query) > 0 {
		r.Target += "?" + strings.Join(query, "&")
	}
	for _, host := range d.Hosts {
		switch name := fmt.Sprint(host); {
		case m.HostPattern != "":
			r.Host = example(m.HostPattern)
		case name == "*":
			r.Host = ""
		default:
			r.Host = strings.Replace(name, "*", "x", 1)
		}
		all = append(all, r)
	}
	return all
}

func pairs(values, patterns map[string]string, separator string) (all []string) {
	for name, value := range values {
		all = append(all, name+separator+value)
	}
	for name, pattern := range patterns {
		all = append(all, name+separator+example(pattern))
	}
	slices.Sort(all)
	return all
}

// nearMisses returns the spellings and neighbors of a path on which proxies tend to disagree.
func nearMisses(path string) []string {
	bare := strings.TrimRight(path, "/")
	if bare == "" {
		return []string{"/?a=1"}
	}
	return []string{
		path, bare, bare + "/", bare + "x", bare + "/x", path + "?a=1", bare + "?a=1", "/" + path, "/x/.." + path, "/x/..%2F" + path[1:],
		fmt.Sprintf("/%%%02X%s", path[1], path[2:]), strings.ToUpper(path),
	}
}

// example returns a short text that a regular expression matches, unless it has assertions in odd places.
func example(pattern string) string {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return ""
	}
	return exampleOf(re)
}

func exampleOf(re *syntax.Regexp) string {
	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase != 0 {
			return strings.ToLower(string(re.Rune))
		}
		return string(re.Rune)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return "x"
	case syntax.OpCharClass:
		return member(re.Rune)
	case syntax.OpCapture, syntax.OpPlus, syntax.OpAlternate:
		return exampleOf(re.Sub[0])
	case syntax.OpRepeat:
		return strings.Repeat(exampleOf(re.Sub[0]), re.Min)
	case syntax.OpConcat:
		var b strings.Builder
		for _, sub := range re.Sub {
			b.WriteString(exampleOf(sub))
		}
		return b.String()
	default:
		return ""
	}
}

// member returns a character from a list of ranges, preferably a plain one.
func member(ranges []rune) string {
	for _, c := range "xa1A/-" {
		for i := 0; i < len(ranges); i += 2 {
			if ranges[i] <= c && c <= ranges[i+1] {
				return string(c)
			}
		}
	}
	if at := slices.IndexFunc(ranges, unicode.IsGraphic); at >= 0 {
		return string(ranges[at])
	}
	return ""
}
