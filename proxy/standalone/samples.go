package standalone

import (
	"cmp"
	"maps"
	"net/netip"
	"regexp/syntax"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy/pattern"
	"supercluster/xds/ir"
	"supercluster/xds/routing"
)

// Samples are guesses. One counts only if the matcher of the proxy confirms it.

// maxSamples bounds the texts for each part of an expression.
const maxSamples = 256

// textsOf returns texts for an expression. Unlike urlpath.Examples, it tries each alternative once, and no combinations.
func textsOf(regex string) []string {
	re, err := syntax.Parse(routing.Whole(regex), syntax.Perl)
	if err != nil {
		return []string{""}
	}
	return alternatives(re.Simplify())
}

func alternatives(re *syntax.Regexp) (all []string) {
	switch re.Op {
	case syntax.OpLiteral:
		all = []string{string(re.Rune)}
		if re.Flags&syntax.FoldCase != 0 {
			all = []string{strings.ToLower(all[0]), all[0]}
		}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		all = []string{"x", "/"}
	case syntax.OpCharClass:
		for _, c := range "abcdefghijklmnopqrstuvwxyz0123456789AZ-_./" {
			for n := 0; n < len(re.Rune); n += 2 {
				if re.Rune[n] <= c && c <= re.Rune[n+1] {
					all = append(all, string(c))
				}
			}
		}
		if len(all) > 10 { // a shorter class is often a list of alternatives, as in v1|v2
			all = []string{all[0], all[len(all)-1]}
		}
		if len(all) == 0 && len(re.Rune) > 0 {
			all = []string{string(re.Rune[0])}
		}
	case syntax.OpCapture, syntax.OpPlus:
		all = alternatives(re.Sub[0])
	case syntax.OpStar, syntax.OpQuest:
		all = append(alternatives(re.Sub[0]), "")
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			all = append(all, alternatives(sub)...)
		}
	case syntax.OpConcat:
		all = []string{""}
		for _, sub := range re.Sub {
			start, ends := all[0], alternatives(sub)
			for n := range all {
				all[n] += ends[0]
			}
			for _, end := range ends[1:min(len(ends), 1+maxSamples-len(all))] {
				all = append(all, start+end)
			}
		}
	}
	if len(all) == 0 {
		return []string{""}
	}
	return all[:min(len(all), maxSamples)]
}

// pathsOf returns paths that a route matches.
func pathsOf(r *pb.Route, matches func(string) bool) []string {
	m := matchOf(r)
	below := strings.TrimSuffix(m.path, "/") + "/"
	all := []string{m.path, below, below + "x", below + "x/1.y", m.path + "x"}
	if m.compare == ir.CompareRegex {
		all = textsOf(m.path)
	}
	for n, path := range all {
		all[n] = "/" + strings.TrimPrefix(path, "/")
	}
	return slices.DeleteFunc(all, func(path string) bool { return !matches(path) })
}

// clientsOf returns the first and the last address of each network.
func clientsOf(networks []string) (all []netip.Addr) {
	for _, text := range networks {
		if p, ok := pattern.Network(text); ok {
			last := p.Addr().AsSlice()
			for bit := p.Bits(); bit < 8*len(last); bit++ {
				last[bit/8] |= 0x80 >> (bit % 8)
			}
			end, _ := netip.AddrFromSlice(last)
			all = append(all, p.Addr(), end)
		}
	}
	return all
}

// valuesOf returns the values to try for each header or query parameter.
func valuesOf(all map[string][]string, exact, patterns map[string]string) {
	for name, regex := range patterns {
		all[name] = append(all[name], textsOf(regex)...)
	}
	for name, value := range exact {
		all[name] = slices.Insert(all[name], 0, value)
	}
}

// samples returns a request with the conditions of some routes, and others that differ from it in one respect.
func samples(host string, paths []string, routes ...*pb.Route) (all []ir.Request) {
	methods := []string{"GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"}
	headers, query, excepted := map[string][]string{}, map[string][]string{}, map[string][]string{}
	var clients, exceptedClients []netip.Addr
	var hosts []string
	for _, r := range routes {
		m := r.GetMatch()
		methods = slices.Concat(m.GetMethods(), without(methods, m.GetExcept().GetMethods()), m.GetExcept().GetMethods())
		clients = append(clientsOf(m.GetClients()), clients...)
		exceptedClients = append(exceptedClients, clientsOf(m.GetExcept().GetClients())...)
		valuesOf(headers, m.GetHeaders(), m.GetHeaderPatterns())
		valuesOf(query, m.GetQuery(), m.GetQueryPatterns())
		valuesOf(excepted, nil, m.GetExcept().GetHeaderPatterns())
		for _, regex := range m.GetExcept().GetPaths() {
			paths = slices.Concat(paths, textsOf(regex))
		}
		for _, regex := range m.GetExcept().GetHostPatterns() {
			hosts = append(hosts, textsOf(regex)...)
		}
		if regex := m.GetHostPattern(); regex != "" && strings.HasPrefix(host, "*") {
			hosts = append(hosts, textsOf(regex)...)
			host = textsOf(regex)[0]
		}
	}
	if len(paths) == 0 {
		return nil
	}
	clients = slices.Concat(clients, []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}, exceptedClients)
	if suffix, wild := strings.CutPrefix(host, "*"); wild {
		host = "any" + cmp.Or(suffix, ".invalid")
	}
	target := func(path, other, value string) string {
		separator := "?"
		for _, name := range slices.Sorted(maps.Keys(query)) {
			path += separator + name + "="
			if name == other {
				path += value
			} else {
				path += query[name][0]
			}
			separator = "&"
		}
		return path
	}
	base := ir.Request{Host: host, Method: methods[0], Path: target(paths[0], "", ""), Client: clients[0], Headers: map[string]string{}}
	for name, values := range headers {
		base.Headers[name] = values[0]
	}
	vary := func(values []string, set func(*ir.Request, string)) {
		for _, value := range values {
			q := base
			set(&q, value)
			all = append(all, q)
		}
	}
	vary(paths, func(q *ir.Request, path string) { q.Path = target(path, "", "") })
	vary(methods[1:], func(q *ir.Request, method string) { q.Method = method })
	vary(hosts, func(q *ir.Request, host string) { q.Host = host })
	for _, client := range clients[1:] {
		all = append(all, base)
		all[len(all)-1].Client = client
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		vary(query[name][1:], func(q *ir.Request, value string) { q.Path = target(paths[0], name, value) })
	}
	for _, values := range []map[string][]string{headers, excepted} {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			vary(values[name], func(q *ir.Request, value string) { q.Headers = maps.Clone(q.Headers); q.Headers[name] = value })
		}
	}
	return all
}
