package proxylist

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// node counts the clients that it describes.
type node struct {
	proxies   []*pb.Proxy
	described int
	// old nodes ignore questions.
	old bool
}

func (n *node) Proxies() []*pb.Proxy { return n.ProxiesWhere(func(string) bool { return true }) }

func (n *node) ProxyIDs() (ids []string) {
	for _, p := range n.proxies {
		ids = append(ids, p.GetId())
	}
	return ids
}

func (n *node) ProxiesWhere(wanted func(string) bool) []*pb.Proxy {
	all := slices.DeleteFunc(slices.Clone(n.proxies), func(p *pb.Proxy) bool { return !wanted(p.GetId()) })
	n.described += len(all)
	return all
}

// newRegion spreads clients unevenly over three nodes. Some share an ID. It also returns their sorted keys.
func newRegion(t *testing.T, seed uint64, clients int) (Region, []*node, []string) {
	random, nodes := rand.New(rand.NewPCG(seed, 1)), []*node{{}, {}, {}}
	var keys []string
	for i := range clients {
		n := min(random.IntN(4), 2)
		p := &pb.Proxy{Id: fmt.Sprint("proxy-", random.IntN(2*clients)), Node: fmt.Sprint("n", n), Address: fmt.Sprint(i)}
		nodes[n].proxies, keys = append(nodes[n].proxies, p), append(keys, Order(p))
	}
	slices.Sort(keys)
	return Region{Node: "n0", Local: nodes[0], Ask: func(_ context.Context, question []byte, take func(string, []byte) error) {
		for n := 1; n < len(nodes); n++ {
			asked := question
			if nodes[n].old {
				asked = nil
			}
			reply, err := Region{Local: nodes[n]}.Answer(asked)
			if err == nil {
				err = take(fmt.Sprint("n", n), reply)
			}
			if err != nil {
				t.Error(err)
			}
		}
	}}, nodes, keys
}

func TestRegion_ListsEveryClientOnce(t *testing.T) {
	for seed, clients := range []int{0, 1, 700, 2000, 2001} {
		r, nodes, want := newRegion(t, uint64(seed), clients)
		nodes[1].old = seed%2 == 0
		var got []string
		for p := range r.From(t.Context(), "") {
			got = append(got, Order(p))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d clients: the list has %d, or another order", clients, len(got))
		}
		for n, node := range nodes {
			if count := r.Counts(t.Context())[fmt.Sprint("n", n)]; count != len(node.proxies) {
				t.Errorf("%d clients: node %d counts %d, want %d", clients, n, count, len(node.proxies))
			}
		}
	}
}

func TestRegion_DescribesOnlyWhatIsAsked(t *testing.T) {
	r, nodes, keys := newRegion(t, 1, 10_000)
	described := func() (sum int) {
		for _, n := range nodes {
			sum, n.described = sum+n.described, 0
		}
		return sum
	}
	if r.Counts(t.Context()); described() != 0 {
		t.Error("counting describes clients")
	}
	id := nodes[2].proxies[0].GetId()
	named := r.Named(t.Context(), id)
	if n := described(); n == 0 || n != len(named) || slices.ContainsFunc(named, func(p *pb.Proxy) bool { return p.GetId() != id }) {
		t.Errorf("%d clients were described for %v", n, named)
	}
	for p := range r.From(t.Context(), keys[5000]) {
		if Order(p) == keys[5100] {
			break
		}
	}
	if n := described(); n > 4*batchSize {
		t.Errorf("%d clients were described for a page of 100", n)
	}
}
