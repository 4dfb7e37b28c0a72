package adoption

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/normalize"
)

// Standing reports whether a peer is the home of a placement, and names a region that has taken one over
// from it without the peer having followed.
func (a *Adopter) Standing(r state.Reader, peer *peering.Peer) (home bool, successor string, err error) {
	err = state.EachFederated(r, func(tenant, namespace uint32, _ *record.FederatedNamespace) error {
		s, err := readSpace(r, Space{tenant, namespace})
		if err != nil {
			return err
		}
		for _, p := range s.Placements {
			switch step := stepFrom(s.current(p.Prefix), peer.ID); {
			case p.Home == peer.Alias:
				home = true
			case step != nil && step.GetKind() != pb.AdoptionStep_KIND_MOVE && s.governing(peer.Alias, p.Prefix).home == peer.Alias:
				successor = a.cfg.Peers.Name(regionID(step.GetHome()))
			}
		}
		return nil
	})
	return home, successor, err
}

// setAside counts the changes that one region has set aside in a namespace.
type setAside struct {
	total int
	// protections has the number of those that may restrict access, by kind. It has no names, because
	// the readers of the status may not be allowed to list them.
	protections map[string]int
}

func (c *setAside) add(kind record.Kind, deleted bool) {
	c.total++
	withdrawn := deleted && (kind == record.KindRoute || kind == record.KindGateway)
	if state.IsPolicy(kind) || kind == record.KindConsumer || withdrawn {
		if c.protections == nil {
			c.protections = map[string]int{}
		}
		c.protections[kind.Name()]++
	}
}

func (c *setAside) warning() string {
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(c.protections)) {
		kinds = append(kinds, fmt.Sprintf("%s: %d", kind, c.protections[kind]))
	}
	if len(kinds) == 0 {
		return ""
	}
	return fmt.Sprintf(", including protections (%s), so requests that they deny may be allowed", strings.Join(kinds, ", "))
}

// Problems lists the namespaces in which this region has set records aside, and those in which it is the
// home and lacks changes that a former home has set aside.
func (a *Adopter) Problems(r state.Reader) (all []*pb.FederationProblem, err error) {
	peers, _ := a.cfg.Peers.List()
	err = state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
		report := func(region string, c *setAside, what, where string) error {
			return state.EachHead(r, record.Range{Shard: record.ShardSystem, Kind: record.KindTenant}, func(t *record.Record) error {
				if uint32(t.Attributes.Flags) == tenant {
					all = append(all, &pb.FederationProblem{
						Code: "superseded-records", Region: region,
						Command: fmt.Sprintf("supercluster federation superseded --tenant %s -n %s", t.Key.Name, ns.Namespace),
						Summary: fmt.Sprintf("namespace %s/%s %s set aside (%d)%s; apply those that you need with --restore or --export, "+
							"then --discard them%s", t.Key.Name, ns.Namespace, what, c.total, c.warning(), where),
					})
				}
				return nil
			})
		}
		in := Space{tenant, namespace}
		c, err := a.setAsideHere(r, in)
		if err == nil && c.total > 0 {
			err = report("", &c, "has records that a recovery or an adoption", "")
		}
		if err == nil {
			c, err = dataSetAside(r, in)
		}
		if err == nil && c.total > 0 {
			err = report("", &c, "has keys, secrets or logins that a restore or an abandoned retirement", "")
		}
		adopted := slices.ContainsFunc(ns.Placements, func(p record.Placement) bool {
			return p.Home == state.AliasSelf && (p.From != 0 || p.Epoch > 1)
		})
		for i := 0; adopted && err == nil && i < len(peers); i++ {
			if c, err = setAsideBy(r, in, ns, peers[i]); err == nil && c.total > 0 {
				name := a.cfg.Peers.Name(peers[i].ID)
				err = report(name, &c, "lacks changes that its former home "+name+" acknowledged and then", " in "+name)
			}
		}
		return err
	})
	return all, err
}

func (a *Adopter) setAsideHere(r state.Reader, in Space) (c setAside, err error) {
	err = state.EachHead(r, in.records(record.KindSuperseded, record.ScopeRegion, ""), func(head *record.Record) error {
		original, _, deleted := deletionOf(head.Key)
		if !deleted {
			original, _ = record.SupersededOf(head.Key)
		}
		c.add(original.Kind, deleted)
		return nil
	})
	if err != nil {
		return c, err
	}
	err = a.eachDropped(r, in, "", func(_ record.Key, lost *Superseded) {
		if lost != nil {
			c.add(lost.Kept.Key.Kind, lost.Kept.Deleted)
		}
	})
	return c, err
}

func dataSetAside(r state.Reader, in Space) (c setAside, err error) {
	err = eachData(r, in.records(record.KindDropped, record.ScopeRegion, ""), func(string, [16]byte) error {
		c.total++
		return nil
	})
	return c, err
}

// setAsideBy counts the changes of a former home that belong here and are not in effect.
func setAsideBy(r state.Reader, in Space, ns *record.FederatedNamespace, peer *peering.Peer) (c setAside, err error) {
	err = state.EachHead(r, in.records(record.KindSuperseded, peer.Alias, ""), func(head *record.Record) error {
		one, err := superseded(r, head.Key, peer.ID)
		if err != nil || one == nil || ns.Home(one.Kept.Key.Name).Home != state.AliasSelf {
			return err
		}
		if one.Kept.Deleted || one.Current == nil || !normalize.SameValue(one.Kept.Key.Kind, one.Current.Value, one.Kept.Value) {
			c.add(one.Kept.Key.Kind, one.Kept.Deleted)
		}
		return nil
	})
	return c, err
}
