package differential

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
)

// The names are few, so that requests often meet the results of earlier ones. No check connects anywhere.
var (
	nodes     = []string{"alpha", "Beta", "c.example.org", "d_1"}
	services  = []string{"web", "Web_API", "db.v1", "ünï cöde"}
	ids       = []string{"s1", "S-2", "pg/n0", "10.0.0.1:80 x"}
	checkIDs  = []string{"c1", "Disk Usage", "mem:/x"}
	tags      = []string{"v1", "Primary", "a.b", "traefik.rule=Host(`x`)", ""}
	addresses = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "2001:db8::1", "db.example.org"}
	statuses  = []string{"passing", "passing", "passing", "warning", "critical"}
	keys      = []string{"a", "a/", "a/b", "a/b/c", "a/B", "ab", "b c", "ü/%/?", "lock"}
	prefixes  = []string{"", "a", "a/", "a/b", "ü", "none"}
	queries   = []string{"Q", "geo-", "geo-db"} // Consul removes a template's prefix only in the same letter case
)

// generator makes the requests of one seed.
type generator struct {
	*rand.Rand
	created map[string]int
}

// write is a request that may change something. key is the key whose index currentIndex stands for.
type write struct {
	request
	key string
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) some(from ...string) []string {
	list := []string{}
	for range g.IntN(4) {
		list = append(list, pick(g, from...))
	}
	return list
}

// id returns one of the latest IDs of a kind, or one that does not exist.
func (g *generator) id(kind string) string {
	if n := g.created[kind]; n > 0 && !g.oneIn(10) {
		return placeholder(kind, n-1-g.IntN(min(n, 3)))
	}
	return placeholder(kind, 999999)
}

func (g *generator) meta() map[string]string {
	return pick(g, map[string]string{}, map[string]string{"rack": "r1"}, map[string]string{"rack": "r2", "Snake_Key": ""})
}

func (g *generator) anyCase(name string) string {
	return pick(g, name, name, name, name, strings.ToLower(name), strings.ToUpper(name))
}

// object is a JSON object whose field names may be sent in any letter case.
type object map[string]any

// with adds each of some fields to an object, with a probability of one half.
func (g *generator) with(o, optional object) object {
	for _, name := range slices.Sorted(maps.Keys(optional)) {
		if g.oneIn(2) {
			o[name] = optional[name]
		}
	}
	return o
}

func (g *generator) respell(v any) any {
	switch v := v.(type) {
	case object:
		out := map[string]any{}
		for _, name := range slices.Sorted(maps.Keys(v)) {
			out[g.anyCase(name)] = g.respell(v[name])
		}
		return out
	case []object:
		out := []any{}
		for _, element := range v {
			out = append(out, g.respell(element))
		}
		return out
	}
	return v
}

func (g *generator) send(method, path string, body any) write {
	data, _ := json.Marshal(g.respell(body)) // it has only maps, slices and scalars
	return write{request: request{method, path, string(data)}}
}

func escape(path string) string { return (&url.URL{Path: path}).EscapedPath() }

// params returns a query string with each of some parameters, with a probability of one third.
func (g *generator) params(optional ...string) string {
	var chosen []string
	for _, p := range optional {
		if name, value, ok := strings.Cut(p, "="); ok {
			p = name + "=" + url.QueryEscape(value)
		}
		if g.oneIn(3) {
			chosen = append(chosen, p)
		}
	}
	return "?" + strings.Join(chosen, "&")
}
