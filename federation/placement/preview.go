package placement

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// counter counts hidden records by the rules with which the state machine retains them.
type counter struct {
	r          state.Reader
	protection state.Protection
}

func newHidden(region string, own bool) Hidden {
	return Hidden{Region: region, Own: own, Records: map[record.Kind]int{}}
}

// add counts a record, unless it is already retained.
func (c *counter) add(h *Hidden, k record.Key) error {
	if state.Retainable(k.Kind) {
		if mark, err := state.ReadRetention(c.r, k); err != nil || mark.Alias != 0 {
			return err
		}
		rec, _, err := state.Get(c.r, k, 0)
		if err != nil {
			return err
		}
		if needed, err := c.protection.Needs(c.r, k, rec.Value); err != nil {
			return err
		} else if needed {
			if h.Protective == nil {
				h.Protective = map[record.Kind]int{}
			}
			h.Protective[k.Kind]++
		}
	}
	h.Records[k.Kind]++
	return nil
}

// countShown counts the visible placed records of another region that a change hides.
func (tb *Table) countShown(region [16]byte, tenant uint32, hides func(*record.FeedKey) bool) (Hidden, error) {
	h := newHidden(tb.peers.Name(region), false)
	err := tb.here.Read(func(r state.Reader) error {
		c := counter{r: r}
		return state.EachFederated(r, func(t, namespace uint32, ns *record.FederatedNamespace) error {
			if tenant != 0 && t != tenant {
				return nil
			}
			return eachPlaced(r, t, namespace, "", func(rec *record.Record) error {
				if rec.Origin.Home != region || !hides(&record.FeedKey{Namespace: ns.Namespace, Kind: rec.Key.Kind, Name: rec.Key.Name}) {
					return nil
				}
				return c.add(&h, rec.Key)
			})
		})
	})
	return h, err
}

// Unselected counts the placed records of a region that a new import selector hides.
func (tb *Table) Unselected(region [16]byte, next record.Selector) (Hidden, error) {
	return tb.countShown(region, 0, func(k *record.FeedKey) bool { return !next.Picks(k) })
}

// LinkedTo returns the local tenant that a tenant of a region is linked to, or 0.
func (tb *Table) LinkedTo(region, remote [16]byte) (tenant uint32, err error) {
	err = tb.here.Read(func(r state.Reader) error {
		alias, _, _, err := state.FindRegion(r, region)
		if err != nil {
			return err
		}
		links, err := state.Links(r, alias)
		if at := slices.IndexFunc(links, func(l state.TenantLink) bool { return l.Remote == remote }); at >= 0 {
			tenant = links[at].Tenant
		}
		return err
	})
	return tenant, err
}

// Unexported counts, for each peer, the placed records that it stops receiving if a channel changes.
func (tb *Table) Unexported(changed record.Channel) (all []Hidden, err error) {
	peers, _ := tb.peers.Locations()
	for _, p := range peers {
		h := newHidden(tb.peers.Name(tb.here.Identity.RegionID), true)
		h.Peer = tb.peers.Name(p.ID)
		all = append(all, h)
	}
	err = tb.here.Read(func(r state.Reader) error {
		now, err := state.Channels(r)
		at := slices.IndexFunc(now, func(c record.Channel) bool { return c.ID == changed.ID })
		if err != nil || at < 0 {
			return err
		}
		next, c := slices.Clone(now), counter{r: r}
		next[at].Selector, next[at].Audience = changed.Selector, changed.Audience
		return state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
			return eachPlaced(r, tenant, namespace, "", func(rec *record.Record) (err error) {
				k := &record.FeedKey{Tenant: ns.Tenant, Namespace: ns.Namespace, Kind: rec.Key.Kind, Name: rec.Key.Name}
				own := rec.Origin == record.Origin{} && ns.Home(k.Name).Home == state.AliasSelf
				for i := 0; own && err == nil && i < len(peers); i++ {
					sends := func(c record.Channel) bool { return carries(&c, k) && c.MayHave(peers[i].ID) }
					if sends(now[at]) && !slices.ContainsFunc(next, sends) {
						err = c.add(&all[i], rec.Key)
					}
				}
				return err
			})
		})
	})
	return all, err
}

// Leftovers describes what a change of placements leaves behind, apart from the records it hides.
type Leftovers struct {
	// Local counts this region's records that have another home afterwards, and so shadow its records.
	Local map[record.Kind]int
	// Examples are some of them, policies first.
	Examples []record.Key
	// RemovedHome is the name of the current home if it is no longer a peer.
	RemovedHome string
}

const maxExamples = 5

// LeftoversOf returns the leftovers of giving a prefix a home, or of deleting its placement if the
// home is empty.
func (tb *Table) LeftoversOf(tenant, namespace uint32, prefix, home string) (l Leftovers, err error) {
	var id [16]byte
	if home != "" {
		if id, err = tb.peers.RegionID(home); err != nil {
			return l, err
		}
	}
	l.Local = map[record.Kind]int{}
	err = tb.here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		if err != nil {
			return err
		}
		now, found, err := state.ReadFederated(r, tenant, namespace)
		if err != nil {
			return err
		}
		if !found && prefix != "" {
			return fault.New(fault.NotFound, "the namespace is not federated").WithHint("run `supercluster namespace federate` first")
		}
		if home == "" && (!found || prefix == "" || now.Home(prefix).Prefix != prefix) {
			return fault.New(fault.NotFound, "there is no placement with the prefix %q", prefix).WithHint("`supercluster placement ls` lists the placements")
		}
		if !found {
			now = &record.FederatedNamespace{}
		} else if former := regions[now.Home(prefix).Home-1]; former.Removed {
			l.RemovedHome = tb.peers.Name(former.ID)
		}
		next := placedAnew(now, regions, prefix, id, home == "")
		return eachPlaced(r, tenant, namespace, prefix, func(rec *record.Record) error {
			if rec.Origin == (record.Origin{}) && next.Home(rec.Key.Name).Home > state.AliasSelf {
				l.add(rec.Key)
			}
			return nil
		})
	})
	return l, err
}

func (l *Leftovers) add(k record.Key) {
	l.Local[k.Kind]++
	at := len(l.Examples)
	if state.IsPolicy(k.Kind) {
		at = 0
	}
	l.Examples = slices.Insert(l.Examples, at, k)[:min(len(l.Examples)+1, maxExamples)]
}

// Adoptable counts the records of other regions, or with own those of all regions, that an adoption
// of a prefix covers. That includes the hidden records of a removed or unlinked home.
func (tb *Table) Adoptable(tenant, namespace uint32, prefix string, own bool) (counts map[record.Kind]int, err error) {
	counts = map[record.Kind]int{}
	err = tb.here.Read(func(r state.Reader) error {
		ns, found, err := state.ReadFederated(r, tenant, namespace)
		if err != nil {
			return err
		} else if !found {
			return fault.New(fault.NotFound, "the namespace is not federated, so it has no records from another region")
		}
		p, seen := ns.Home(prefix), map[record.FeedKey]bool{}
		add := func(kind record.Kind, name string, counted bool) {
			if k := (record.FeedKey{Kind: kind, Name: name}); !seen[k] && strings.HasPrefix(name, prefix) && ns.Home(name) == p {
				if seen[k] = true; counted {
					counts[kind]++
				}
			}
		}
		if err := eachPlaced(r, tenant, namespace, prefix, func(rec *record.Record) error {
			add(rec.Key.Kind, rec.Key.Name, own || rec.Origin != record.Origin{})
			return nil
		}); err != nil || own || p.Home == state.AliasSelf {
			return err
		}
		return state.EachAdoptable(r, p.Home, tenant, ns.Namespace, func(k *record.FeedKey) { add(k.Kind, k.Name, true) })
	})
	return counts, err
}

// Shadowing returns the local policies that a change of placements would put in front of different policies of their new home, as
// far as those have arrived. p has the name of the namespace, and no home if the placement is deleted.
func (tb *Table) Shadowing(tenant, namespace uint32, p *pb.Placement) (all []record.Key, err error) {
	var home [16]byte
	if p.GetHome() != "" {
		if home, err = tb.peers.RegionID(p.GetHome()); err != nil {
			return nil, err
		}
	}
	err = tb.here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		if err != nil {
			return err
		}
		now, found, err := state.ReadFederated(r, tenant, namespace)
		if err != nil {
			return err
		} else if !found {
			now = &record.FederatedNamespace{}
		}
		next := placedAnew(now, regions, p.GetPrefix(), home, p.GetHome() == "")
		moved := map[uint32]map[record.FeedKey]record.Record{} // by the new home
		err = eachPlaced(r, tenant, namespace, p.GetPrefix(), func(rec *record.Record) error {
			k, to := rec.Key, next.Home(rec.Key.Name).Home
			if rec.Origin == (record.Origin{}) && state.IsPolicy(k.Kind) && to > state.AliasSelf && to != now.Home(k.Name).Home {
				if moved[to] == nil {
					moved[to] = map[record.FeedKey]record.Record{}
				}
				k.Name = strings.Clone(k.Name)
				whole, _, err := state.Get(r, k, 0)
				if err != nil {
					return err
				}
				moved[to][record.FeedKey{Kind: k.Kind, Name: k.Name}] = record.Record{Key: k, Value: whole.Value}
			}
			return nil
		})
		for to, local := range moved {
			err = cmp.Or(err, state.EachAdoptablePolicy(r, to, tenant, p.GetNamespace(), func(k *record.FeedKey, value []byte) {
				name := record.FeedKey{Kind: k.Kind, Name: k.Name}
				if own, collides := local[name]; collides && !samePolicy(k.Kind, own.Value, value) {
					all = append(all, own.Key)
					delete(local, name)
				}
			}))
		}
		return err
	})
	return all, err
}

// samePolicy reports whether two stored policies are equal apart from their metadata. It is false if one cannot be decoded.
func samePolicy(kind record.Kind, x, y []byte) bool {
	resource := new(pb.Resource).ProtoReflect()
	var decoded [2]proto.Message
	for i, value := range [][]byte{x, y} {
		m := resource.NewField(resource.Descriptor().Fields().ByName(registry.FieldOf(kind))).Message()
		if proto.Unmarshal(value, m.Interface()) != nil {
			return false
		}
		for _, name := range []protoreflect.Name{"tenant", "namespace", "description", "consul"} {
			if field := m.Descriptor().Fields().ByName(name); field != nil {
				m.Clear(field)
			}
		}
		decoded[i] = m.Interface()
	}
	return proto.Equal(decoded[0], decoded[1])
}
