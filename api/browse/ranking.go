package browse

import (
	"cmp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

const defaultLimit = 5

// rank orders the ways in which a name can match a query, best first.
type rank int

const (
	exact rank = iota
	prefix
	substring
	noMatch
)

// ranking keeps the best matches of each kind. Among equals, the earlier one wins.
type ranking struct {
	query  string
	limit  int
	byKind map[string][]hit
	added  int
	// more is set once a match has been dropped.
	more bool
}

type hit struct {
	name
	rank  rank
	order int
	// consulName is the name in the Consul API that matched, if any.
	consulName string
}

func (h hit) compare(other hit) int {
	return cmp.Or(cmp.Compare(h.rank, other.rank), cmp.Compare(h.order, other.order))
}

func newRanking(query string, limit int) *ranking {
	return &ranking{query: strings.ToLower(query), limit: cmp.Or(limit, defaultLimit), byKind: map[string][]hit{}}
}

// match returns the best rank of some texts.
func (r *ranking) match(texts []string) rank {
	best := noMatch
	for _, text := range texts {
		switch text = strings.ToLower(text); {
		case text == r.query:
			best = exact
		case strings.HasPrefix(text, r.query):
			best = min(best, prefix)
		case strings.Contains(text, r.query):
			best = min(best, substring)
		}
	}
	return best
}

func (r *ranking) add(h hit) {
	hits := r.byKind[h.kind]
	if slices.ContainsFunc(hits, func(other hit) bool { return other.name == h.name }) { // two regions can use one instance ID
		return
	}
	r.added++
	h.order = r.added
	at, _ := slices.BinarySearchFunc(hits, h, hit.compare)
	if hits = slices.Insert(hits, at, h); len(hits) > r.limit {
		hits, r.more = hits[:r.limit], true
	}
	r.byKind[h.kind] = hits
}

func (r *ranking) results() (all []*pb.SearchResult) {
	var hits []hit
	for _, some := range r.byKind {
		hits = append(hits, some...)
	}
	slices.SortFunc(hits, hit.compare)
	for _, h := range hits {
		all = append(all, &pb.SearchResult{Kind: h.kind, Tenant: h.tenant, Namespace: h.namespace, Name: h.name.name, ConsulName: h.consulName})
	}
	return all
}
