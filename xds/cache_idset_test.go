package xds

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"supercluster/xds/resources"
)

// An idSet behaves like a map in both of its forms, and its size depends only on the number of members.
func TestIDSet_BehavesLikeAMap(t *testing.T) {
	ids := rapid.OneOf(rapid.Uint32Range(0, 100), rapid.Uint32Range(0, 3000), rapid.SampledFrom([]uint32{1 << 20, math.MaxUint32}))
	forms := map[bool]int{}
	rapid.Check(t, func(t *rapid.T) {
		var s idSet
		want := map[uint32]bool{}
		add := func(id uint32) {
			if s.add(id) == want[id] {
				t.Fatalf("add(%d) = %v", id, want[id])
			}
			want[id] = true
		}
		remove := func(id uint32) {
			if s.remove(id) != want[id] {
				t.Fatalf("remove(%d) = %v", id, !want[id])
			}
			delete(want, id)
		}
		t.Repeat(map[string]func(*rapid.T){
			"add":    func(t *rapid.T) { add(ids.Draw(t, "id")) },
			"remove": func(t *rapid.T) { remove(ids.Draw(t, "id")) },
			"add a range": func(t *rapid.T) {
				first := rapid.Uint32Range(0, 3000).Draw(t, "first")
				for n := range rapid.Uint32Range(1, 100).Draw(t, "count") {
					add(first + n)
				}
			},
			"remove while iterating": func(t *rapid.T) {
				keep, before := rapid.Uint32Range(2, 64).Draw(t, "keep"), slices.Sorted(maps.Keys(want))
				var visited []uint32
				for id := range s.all() {
					if visited = append(visited, id); id%keep != 0 {
						remove(id)
					}
				}
				if !slices.Equal(visited, before) {
					t.Fatalf("visited %v, want %v", visited, before)
				}
			},
			"": func(t *rapid.T) {
				forms[s.dense]++
				if got := slices.Collect(s.all()); s.len() != len(want) || !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
					t.Fatalf("%d members %v, want %v", s.len(), got, want)
				}
				if id := ids.Draw(t, "probe"); s.has(id) != want[id] {
					t.Fatalf("has(%d) = %v", id, !want[id])
				}
				if cap(s.words) > 3*sparseAt*s.len() {
					t.Fatalf("%d words for %d members", cap(s.words), s.len())
				}
			},
		})
	})
	if forms[true] == 0 || forms[false] == 0 {
		t.Errorf("not both forms were tested: %v", forms)
	}
}

func TestIDSet_Size(t *testing.T) {
	for _, c := range []struct{ members, step uint32 }{{20, 500}, {1000, 1}} {
		var s idSet
		for n := range c.members {
			s.add(1 + n*c.step)
		}
		if size := 4 * cap(s.words); size > 256 {
			t.Errorf("%d ids at a distance of %d take %d bytes", c.members, c.step, size)
		}
	}
}

// Entries and subscriptions agree on who subscribes to what, also when their ids are reused.
func TestSubscription_NamesAndSubscribersAgree(t *testing.T) {
	type pair struct {
		sub  *subscription
		name string
	}
	rapid.Check(t, func(t *rapid.T) {
		tenant := newTenantResources(clientKind(0))
		table := &tenant.tables[resources.Cluster]
		subs := make([]*subscription, 5)
		for n := range subs {
			subs[n] = &subscription{typ: resources.Cluster, owner: &subscriber{audience: audience{tenant: tenant}}}
		}
		want := map[pair]bool{}
		for _, step := range rapid.SliceOfN(rapid.IntRange(0, 4*len(subs)-1), 0, 60).Draw(t, "steps") {
			p := pair{subs[step%len(subs)], fmt.Sprint(step / len(subs))}
			e, err := tenant.entryFor(resources.Cluster, p.name)
			if err != nil {
				t.Fatal(err)
			}
			if added := p.sub.subscribe(e); added == want[p] {
				t.Fatalf("subscribe = %v", added)
			} else if want[p] = true; !added {
				p.sub.unsubscribe(e)
				tenant.forget(resources.Cluster, e)
				delete(want, p)
			}
			byEntry, bySub, active := map[pair]bool{}, map[pair]bool{}, map[*subscription]bool{}
			for _, e := range table.entries {
				e.eachSubscriber(func(sub *subscription) { byEntry[pair{sub, e.name}], active[sub] = true, true })
			}
			for _, sub := range subs {
				sub.eachNamed(func(e *entry) { bySub[pair{sub, e.name}] = true })
			}
			if !maps.Equal(byEntry, want) || !maps.Equal(bySub, want) {
				t.Fatalf("by entry %v, by subscription %v, want %v", byEntry, bySub, want)
			}
			if ids := &table.subscribers; len(ids.values)-len(ids.free) != len(active) || len(ids.values) > len(subs) {
				t.Fatalf("%d ids, %d of them free, for %d subscribers", len(ids.values), len(ids.free), len(active))
			}
		}
	})
}

// distinct keeps the last entry of each name, whether the entries are in one table, in several or in none.
func TestDistinct_KeepsTheLastEntryOfEachName(t *testing.T) {
	var entries []*entry
	for _, tenant := range []*tenantResources{newTenantResources(clientKind(0)), newTenantResources(clientKind(0))} {
		for n := range 10 {
			e := &entry{name: fmt.Sprint((n + len(entries)/10) % 10)} // the tables give a name different ids
			tenant.tables[resources.Cluster].insert(e)
			entries = append(entries, e)
		}
	}
	entries = append(entries, &entry{name: "0"}, &entry{name: "1"})
	rapid.Check(t, func(t *rapid.T) {
		var list, want []*entry
		for _, n := range rapid.SliceOfN(rapid.IntRange(0, len(entries)-1), 0, 8).Draw(t, "list") {
			e := entries[n]
			list = append(list, e)
			if at := slices.IndexFunc(want, func(other *entry) bool { return other.name == e.name }); at >= 0 {
				want[at] = e
			} else {
				want = append(want, e)
			}
		}
		if got := distinct(list); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
