package load

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/rpc"
	"supercluster/federation/spill"
	"supercluster/internal/base/election"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/plan"
)

const (
	// nodeExpiry is how long the rates of a silent node count. Its clients report to another one by then.
	nodeExpiry = 8 * time.Second
	// maxServices bounds the services that a region plans by load.
	maxServices = 1000
	// idle is the rate below which a service counts as unused.
	idle = 0.01
	// warmUp is how long a new leader keeps the shares of the last one, while links and clients reconnect.
	warmUp = 8 * time.Second
	// reconnectWithin is how long it then waits for the reports that are still missing. Clients back off for up to 30 s.
	reconnectWithin = 35 * time.Second
	// reconnected is the part of a service's earlier rate from which its clients count as reporting again.
	reconnected = 0.9
)

// term is what a node knows while it leads.
type term struct {
	*Exchange
	// inherited is when the term began with the result of an earlier one, or zero.
	inherited time.Time
	// awaited has the earlier rates of the services whose clients have not reported as much since.
	awaited map[registry.ServiceKey]float64
	rates   map[registry.ServiceKey]*spill.Rate

	received sync.Mutex
	nodes    map[string]nodeRates
	peers    map[uint32]peerReport // by alias
}

type nodeRates struct {
	at       time.Time
	services []*pb.ServiceLoad
}

type peerReport struct {
	at      time.Time
	demands map[uint64]spill.Demand
}

func newTerm(x *Exchange) *term {
	t := &term{Exchange: x, rates: map[registry.ServiceKey]*spill.Rate{}, nodes: map[string]nodeRates{}, peers: map[uint32]peerReport{}}
	if loads, report, _ := x.state(); report != nil {
		t.inherited, t.awaited = time.Now(), map[registry.ServiceKey]float64{}
		for k, l := range loads {
			t.awaited[k] = l.Rate
		}
	}
	return t
}

// holds reports whether a new leader still keeps the last shares. It also waits for the peers that they depend on.
func (t *term) holds(current plan.Loads) bool {
	if age := time.Since(t.inherited); age < warmUp || age > expiry {
		return age < warmUp
	}
	for _, l := range current {
		for alias, share := range l.Shares {
			if _, reports := t.peers[alias]; share > 0 && alias != record.ScopeRegion && !reports {
				return true
			}
		}
	}
	return false
}

// keepDemand adds the demand that this region reported before the term, for services whose clients may yet reconnect.
func (t *term) keepDemand(report, last *pb.LoadReport) {
	if time.Since(t.inherited) > reconnectWithin {
		return
	}
	for _, d := range last.GetServices() {
		same := func(x *pb.ServiceDemand) bool { return x.GetService() == d.GetService() }
		if len(report.GetServices()) < maxServices && !slices.ContainsFunc(report.GetServices(), same) {
			report.Services = append(report.Services, d)
		}
	}
}

func (t *term) round(ctx context.Context, v *registry.View) error {
	current, last, _ := t.state()
	if err := t.collect(ctx, v, current, last); err != nil {
		return err
	}
	if t.holds(current) {
		t.set(maps.Clone(current), last)
		return nil
	}
	rates, reach := t.smoothed(), *t.cfg.Reach()
	reach.Loads = nil
	p := planner{term: t, view: v, reach: &reach, report: &pb.LoadReport{}}
	next := plan.Loads{}
	return t.cfg.Here.Read(func(rows state.Reader) error {
		for _, k := range busiest(rates) {
			l, err := p.plan(rows, k, rates[k], current[k])
			if err != nil {
				return err
			}
			if l != nil {
				next[k] = l
			}
		}
		t.keepDemand(p.report, last)
		t.set(next, p.report)
		return nil
	})
}

// collect sends the last result to the other nodes, and gets their rates and the reports of the peers.
func (t *term) collect(ctx context.Context, v *registry.View, loads plan.Loads, report *pb.LoadReport) error {
	payload, err := encodeResult(loads, report)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, election.Of(t.cfg.Here.Store).Extend(every, 0.25))
	defer cancel()
	var all sync.WaitGroup
	for _, node := range t.cfg.Here.Store.Alive() {
		if node != t.cfg.Here.Node {
			all.Go(func() { t.askNode(ctx, node, payload) })
		}
	}
	for r := range v.Regions() {
		if !r.IsLocal() && t.cfg.Here.Identity.Group == nil { // a group has no traffic to plan
			all.Go(func() { t.askPeer(ctx, r) })
		}
	}
	all.Wait()
	maps.DeleteFunc(t.nodes, func(_ string, n nodeRates) bool { return time.Since(n.at) > nodeExpiry })
	maps.DeleteFunc(t.peers, func(_ uint32, p peerReport) bool { return time.Since(p.at) > expiry })
	return nil
}

func (t *term) askNode(ctx context.Context, node string, payload []byte) {
	answer := &pb.NodeLoad{}
	if body, err := t.cfg.Here.Store.Call(ctx, node, noderpc.Load, payload); err == nil && proto.Unmarshal(body, answer) == nil {
		t.received.Lock()
		defer t.received.Unlock()
		t.nodes[node] = nodeRates{time.Now(), answer.GetServices()}
	}
}

func (t *term) askPeer(ctx context.Context, r *registry.RegionView) {
	report := &pb.LoadReport{}
	if body, err := t.cfg.Ask(ctx, r.ID, rpc.Load, nil); err != nil || proto.Unmarshal(body, report) != nil || len(report.GetServices()) > maxServices {
		return
	}
	demands := map[uint64]spill.Demand{}
	for _, s := range report.GetServices() {
		if d := (spill.Demand{Region: shortID(r.ID), Rate: s.GetRate(), Options: s.GetRegions(), Shares: s.GetShares(), Fixed: s.GetFixed()}); d.Valid() {
			demands[s.GetService()] = d
		}
	}
	t.received.Lock()
	defer t.received.Unlock()
	t.peers[r.Alias] = peerReport{time.Now(), demands}
}

// smoothed returns the rate of each service that the region's clients call.
func (t *term) smoothed() map[registry.ServiceKey]float64 {
	sum := map[registry.ServiceKey]float64{}
	maps.Copy(sum, t.cfg.Rates())
	for _, node := range t.nodes {
		for _, s := range node.services {
			sum[keyOf(s)] += s.GetRate()
		}
	}
	maps.DeleteFunc(t.awaited, func(k registry.ServiceKey, rate float64) bool {
		return sum[k] >= reconnected*rate || time.Since(t.inherited) > reconnectWithin
	})
	maps.Copy(sum, t.awaited)
	for k := range sum {
		t.rates[k] = cmp.Or(t.rates[k], &spill.Rate{})
	}
	for k, rate := range t.rates {
		rate.Add(min(sum[k], spill.MaxRate))
		if sum[k] = rate.Value; rate.Value < idle {
			delete(t.rates, k)
			delete(sum, k)
		}
	}
	return sum
}

// busiest returns at most maxServices services. The tenants take turns, so that one cannot displace the others.
func busiest(rates map[registry.ServiceKey]float64) []registry.ServiceKey {
	keys := slices.SortedFunc(maps.Keys(rates), func(a, b registry.ServiceKey) int { return cmp.Or(cmp.Compare(rates[b], rates[a]), a.Compare(b)) })
	turn, taken := make(map[registry.ServiceKey]int, len(keys)), map[string]int{}
	for _, k := range keys {
		turn[k] = taken[k.Tenant]
		taken[k.Tenant]++
	}
	slices.SortStableFunc(keys, func(a, b registry.ServiceKey) int { return turn[a] - turn[b] })
	return keys[:min(len(keys), maxServices)]
}
