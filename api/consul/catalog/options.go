package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
)

// options are the query parameters that select and order results. There are no central service
// defaults, so `merge-central-config` has nothing to merge.
type options struct {
	tags     []string
	nodeMeta []string
	near     string
	filter   string
	passing  bool
}

func (c *Catalog) optionsOf(req *endpoint.Request) options {
	o := options{tags: req.Query["tag"], nodeMeta: req.Query["node-meta"], near: req.Query.Get("near"), filter: req.Query.Get("filter")}
	if o.near == "_agent" {
		o.near = c.cfg.Node
	}
	return o
}

func (o *options) key() string {
	switch {
	case len(o.tags)+len(o.nodeMeta)+len(o.near)+len(o.filter) > 0:
		return fmt.Sprintf("%q%q%q%q%t", o.tags, o.nodeMeta, o.near, o.filter, o.passing)
	case o.passing:
		return "passing"
	default:
		return ""
	}
}

// selectsNode reports whether a node has all the requested metadata.
func (o *options) selectsNode(n *wire.Node) bool {
	for _, pair := range o.nodeMeta {
		key, want, _ := strings.Cut(pair, ":")
		if value, ok := n.Meta[key]; !ok || value != want {
			return false
		}
	}
	return true
}

func (o *options) selects(e wire.ServiceEntry) bool {
	for _, want := range o.tags {
		if !slices.ContainsFunc(e.Service.Tags, func(tag string) bool { return strings.EqualFold(tag, want) }) {
			return false
		}
	}
	if o.passing && !isPassing(e) {
		return false
	}
	return o.selectsNode(e.Node)
}

func isPassing(e wire.ServiceEntry) bool {
	return !slices.ContainsFunc(e.Checks, func(c *wire.Check) bool { return c.Status != wire.Passing })
}

// entries selects and orders the instances of a service, in place.
func (o *options) entries(entries []wire.ServiceEntry) []wire.ServiceEntry {
	entries = slices.DeleteFunc(entries, func(e wire.ServiceEntry) bool { return !o.selects(e) })
	SortNear(o.near, entries)
	return entries
}

// nodes selects and orders nodes, in place.
func (o *options) nodes(nodes []Node) []Node {
	nodes = slices.DeleteFunc(nodes, func(n Node) bool { return !o.selectsNode(n.Node) })
	if o.near != "" {
		slices.SortStableFunc(nodes, func(a, b Node) int { return cmp.Compare(distance(o.near, a.Node.Node), distance(o.near, b.Node.Node)) })
	}
	return nodes
}

// SortNear moves the instances on a node to the front. There are no network coordinates, so the other
// nodes keep their order.
func SortNear(node string, entries []wire.ServiceEntry) {
	if node != "" {
		slices.SortStableFunc(entries, func(a, b wire.ServiceEntry) int {
			return cmp.Compare(distance(node, a.Node.Node), distance(node, b.Node.Node))
		})
	}
}

func distance(from, to string) int {
	if strings.EqualFold(from, to) {
		return 0
	}
	return 1
}
