// Package proxylist lists the xDS clients of a region, which are spread over its nodes.
//
// Nodes are asked only for the IDs that a caller needs, a bounded number at a time. The cost of a page therefore does not
// depend on the size of the fleet, apart from sorting IDs, and no reply exceeds the size of a message between nodes.
//
// A Region is safe for concurrent use if its fields are.
package proxylist

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// batchSize is the number of IDs for which a node describes its clients in one reply.
const batchSize = 250

// Source describes the clients of one node.
type Source interface {
	Proxies() []*pb.Proxy
}

// Selector is a Source that can describe some of its clients for less than it costs to describe all.
type Selector interface {
	// ProxyIDs returns the ID of each client, in any order.
	ProxyIDs() []string
	// ProxiesWhere describes the clients whose IDs are wanted.
	ProxiesWhere(wanted func(id string) bool) []*pb.Proxy
}

// Region gives access to the clients of all nodes.
type Region struct {
	// Node is the name of this node, and Local its clients. Local may be nil.
	Node  string
	Local Source
	// Ask passes a question to Answer on every other node, and their replies to take, one at a time.
	Ask func(ctx context.Context, question []byte, take func(node string, reply []byte) error)
}

// question is what a node is asked. The zero value asks for all clients.
type question struct {
	// From is the lowest ID. If Only is set, it is also the highest.
	From string `json:"from,omitempty"`
	Only bool   `json:"only,omitempty"`
	// Limit bounds the number of IDs. The reply then has the first omitted one as its next page token.
	Limit int `json:"limit,omitempty"`
	// Count asks for the number of clients instead, in decimal.
	Count bool `json:"count,omitempty"`
}

func (q question) encode() []byte {
	text, _ := json.Marshal(q) //nolint:errchkjson // strings, numbers and booleans cannot fail
	return text
}

func (q question) wants(id string) bool { return id == q.From || id > q.From && !q.Only }

// Order returns a key that orders clients by ID, and distinguishes the connections of one ID.
func Order(p *pb.Proxy) string { return p.GetId() + "\x00" + p.GetNode() + "\x00" + p.GetAddress() }

// Answer replies to a question of another node. It treats one that it does not understand as a question for all clients.
func (r Region) Answer(text []byte) ([]byte, error) {
	var q question
	if json.Unmarshal(text, &q) != nil {
		q = question{}
	}
	if q.Count {
		return strconv.AppendInt(nil, int64(r.LocalCount()), 10), nil
	}
	return proto.Marshal(r.local(q))
}

// LocalCount returns the number of clients of this node.
func (r Region) LocalCount() int {
	if s, ok := r.Local.(Selector); ok {
		return len(s.ProxyIDs())
	}
	return len(r.local(question{}).GetProxies())
}

func (r Region) local(q question) *pb.ListProxiesResponse {
	reply := &pb.ListProxiesResponse{}
	s, selects := r.Local.(Selector)
	if !selects {
		if r.Local != nil {
			reply.Proxies = r.Local.Proxies()
		}
		return reply
	}
	if q.Limit > 0 {
		ids := slices.DeleteFunc(s.ProxyIDs(), func(id string) bool { return !q.wants(id) })
		slices.Sort(ids)
		if ids = slices.Compact(ids); len(ids) > q.Limit {
			reply.NextPageToken = ids[q.Limit]
		}
	}
	reply.Proxies = s.ProxiesWhere(func(id string) bool { return q.wants(id) && before(id, reply.GetNextPageToken()) })
	return reply
}

// before reports whether an ID precedes an end. The empty end follows all IDs.
func before(id, end string) bool { return end == "" || id < end }

// gather asks all nodes. It returns their clients in order, up to the first ID that any node omitted, and that ID.
func (r Region) gather(ctx context.Context, q question) (all []*pb.Proxy, next string) {
	add := func(reply *pb.ListProxiesResponse) {
		all = append(all, reply.GetProxies()...)
		if omitted := reply.GetNextPageToken(); omitted > q.From && before(omitted, next) {
			next = omitted
		}
	}
	add(r.local(q))
	r.Ask(ctx, q.encode(), func(_ string, encoded []byte) error {
		var reply pb.ListProxiesResponse
		err := proto.Unmarshal(encoded, &reply)
		add(&reply)
		return err
	})
	all = slices.DeleteFunc(all, func(p *pb.Proxy) bool { return !q.wants(p.GetId()) || !before(p.GetId(), next) })
	slices.SortFunc(all, func(a, b *pb.Proxy) int {
		return cmp.Or(strings.Compare(a.GetId(), b.GetId()), strings.Compare(a.GetNode(), b.GetNode()), strings.Compare(a.GetAddress(), b.GetAddress()))
	})
	return all, next
}

// From lists the clients in Order, starting with the ID of a key of that order. The empty key starts with the first.
func (r Region) From(ctx context.Context, key string) iter.Seq[*pb.Proxy] {
	return func(yield func(*pb.Proxy) bool) {
		from, _, _ := strings.Cut(key, "\x00")
		for {
			batch, next := r.gather(ctx, question{From: from, Limit: batchSize})
			for _, p := range batch {
				if !yield(p) {
					return
				}
			}
			if from = next; next == "" {
				return
			}
		}
	}
}

// Named returns the connections of the clients with an ID.
func (r Region) Named(ctx context.Context, id string) []*pb.Proxy {
	all, _ := r.gather(ctx, question{From: id, Only: true})
	return all
}

// Counts returns the number of clients by node.
func (r Region) Counts(ctx context.Context) map[string]int {
	counts := map[string]int{r.Node: r.LocalCount()}
	r.Ask(ctx, question{Count: true}.encode(), func(node string, encoded []byte) error {
		if n, err := strconv.Atoi(string(encoded)); err == nil {
			counts[node] = n
			return nil
		}
		var reply pb.ListProxiesResponse
		err := proto.Unmarshal(encoded, &reply)
		counts[node] = len(reply.GetProxies())
		return err
	})
	return counts
}
