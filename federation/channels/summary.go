package channels

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// Summaries writes a record for each service with the number, health and weight of its instances by zone, if the region has a channel of summaries. Health can
// change a thousand times a second, so it writes at most once per summaryEvery.
type Summaries struct {
	here *local.Region
	from func() *registry.View // may be nil
	next time.Time
	// seen is the view from which each summary was made. As long as it is the same the summary is, too.
	seen map[registry.ServiceKey]*registry.ServiceView
	view *registry.View
}

// NewSummaries returns Summaries for one leader term. If view is nil nothing is written.
func NewSummaries(here *local.Region, view func() *registry.View) *Summaries {
	return &Summaries{here: here, from: view, seen: map[registry.ServiceKey]*registry.ServiceView{}}
}

const (
	summaryEvery = time.Second
	// summariesAtOnce bounds the records in one transaction.
	summariesAtOnce = 256
)

// Update writes summaries that have changed, if summaryEvery is over.
func (s *Summaries) Update(ctx context.Context) error {
	now := time.Now()
	if s.from == nil || now.Before(s.next) {
		return nil
	}
	v := s.from()
	if v == s.view {
		return nil
	}
	var spaces []summarySpace
	wanted := false
	if err := s.here.Read(func(r state.Reader) error {
		docs, err := state.Channels(r)
		if err != nil {
			return err
		}
		wanted = slices.ContainsFunc(docs, func(c record.Channel) bool { return c.Class == record.ClassSummaries })
		return state.EachFederated(r, func(tenant, namespace uint32, fed *record.FederatedNamespace) error {
			spaces = append(spaces, summarySpace{tenant, namespace, fed.Namespace})
			return nil
		})
	}); err != nil || !wanted {
		return err
	}
	for _, space := range spaces {
		if err := s.space(ctx, v, space); err != nil {
			clear(s.seen) // some of these summaries may not have been written
			return err
		}
	}
	s.view, s.next = v, now.Add(summaryEvery)
	return nil
}

type summarySpace struct {
	tenant, namespace uint32
	name              string
}

// space updates the summaries of one namespace.
func (s *Summaries) space(ctx context.Context, v *registry.View, space summarySpace) error {
	tenant, ok := v.TenantName(space.tenant)
	if !ok {
		return nil // the view does not have the tenant yet
	}
	have, err := s.written(space)
	if err != nil {
		return err
	}
	var ops []record.TxnOp
	live := map[string]bool{}
	for sv := range v.Services(tenant, space.name) {
		if sv.LocalCounts.Instances == 0 || slices.ContainsFunc(sv.Local(), (*registry.InstanceView).IsNode) {
			continue
		}
		name := sv.Key.Name
		live[name] = true
		if s.seen[sv.Key] == sv && have[name] != nil {
			continue
		}
		s.seen[sv.Key] = sv
		value, err := local.Encode(summaryOf(sv))
		if err != nil {
			return err
		}
		if !bytes.Equal(value, have[name]) {
			ops = append(ops, record.TxnOp{Type: record.TxnPut, Key: space.key(name), Value: value})
		}
	}
	for name := range have {
		if !live[name] {
			delete(s.seen, registry.ServiceKey{Tenant: tenant, Namespace: space.name, Name: name})
			ops = append(ops, record.TxnOp{Type: record.TxnDelete, Key: space.key(name)})
		}
	}
	slices.SortFunc(ops, func(a, b record.TxnOp) int { return cmp.Compare(a.Key.Name, b.Key.Name) })
	for part := range slices.Chunk(ops, summariesAtOnce) {
		txn := &record.Txn{Shard: record.ShardData, Then: part, Writer: record.Writer{Actor: "federation", Message: "summaries"}}
		if _, err := s.here.Propose(ctx, record.Op{Type: record.OpTxn, Tenant: space.tenant, Txn: txn}); err != nil {
			return err
		}
	}
	return nil
}

func (s summarySpace) key(name string) record.Key {
	return record.Key{
		Shard: record.ShardData, Tenant: s.tenant, Namespace: s.namespace, Kind: record.KindSummary, Scope: record.ScopeRegion, Name: name,
	}
}

// written reads the summaries of a namespace from the store, by service.
func (s *Summaries) written(space summarySpace) (map[string][]byte, error) {
	have := map[string][]byte{}
	err := s.here.Read(func(r state.Reader) error {
		k := space.key("")
		res, err := state.ReadRange(r, record.Range{
			Shard: k.Shard, Tenant: k.Tenant, Namespace: k.Namespace, Kind: k.Kind, Scope: k.Scope,
		}, 0)
		for i := range res.Records {
			have[res.Records[i].Key.Name] = res.Records[i].Value
		}
		return err
	})
	return have, err
}

// summaryOf makes the summary of a service from its instances in this region.
func summaryOf(sv *registry.ServiceView) *pb.CapacitySummary {
	out := &pb.CapacitySummary{Service: sv.Key.Name}
	zones := map[string]*pb.ZoneCapacity{}
	for _, i := range sv.Local() {
		zone := i.Instance.GetZone()
		z := zones[zone]
		if z == nil {
			z = &pb.ZoneCapacity{Zone: zone}
			zones[zone] = z
			out.Zones = append(out.Zones, z)
		}
		z.Instances++
		if i.Health != pb.Health_HEALTH_CRITICAL && !i.Instance.GetDraining() && i.Instance.GetPort() != 0 {
			z.Serving++
			z.Weight += uint64(i.Instance.GetWeight())
		}
	}
	slices.SortFunc(out.Zones, func(a, b *pb.ZoneCapacity) int { return cmp.Compare(a.Zone, b.Zone) })
	return out
}
