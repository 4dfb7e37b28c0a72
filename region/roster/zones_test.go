package roster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
)

// spread is a group whose servers join again whenever they have no replica, and whose leader takes every step at once.
type spread struct {
	t *testing.T
	*Roster
	zones   Zones
	raft    Group
	servers []string
	down    map[string]bool
}

// newSpread founds a group. Each size is that of a zone a, b, c and so on.
func newSpread(t *testing.T, witness string, sizes ...int) *spread {
	s := &spread{t: t, zones: Zones{Witness: witness}, down: map[string]bool{}, raft: Group{Voters: []uint64{1}}}
	for i, size := range sizes {
		zone := string(rune('a' + i))
		s.zones.All = append(s.zones.All, zone)
		for n := range size {
			s.servers = append(s.servers, InZone(fmt.Sprint("n", n+1), zone))
		}
	}
	s.Roster = &Roster{Origin: 1, Next: 2, Members: []Member{{Name: s.servers[0], Replica: 1, Role: Voter}}}
	s.settle()
	return s
}

func (s *spread) up(m Member) bool { return s.Has(m.Replica) && !s.down[m.Name] }

func (s *spread) reports() Reports {
	reports := Reports{}
	for _, m := range s.Members {
		reports[m.Replica] = Report{Answers: s.up(m), UpToDate: s.up(m), SilentNanos: 1}
	}
	return reports
}

func (s *spread) hasMajority() bool { return missing(s.Voters(), s.reports()) == 0 }

func (s *spread) join(name string) {
	if err := s.Enter(name, "host:1", "claim", s.zones); err != nil {
		s.t.Fatal(err)
	}
}

// settle takes steps until there is none. No step may cost the majority.
func (s *spread) settle() {
	s.t.Helper()
	for steps := 0; s.hasMajority(); steps++ {
		for _, name := range s.servers {
			if s.Named(name) == nil && !s.down[name] {
				s.join(name)
			}
		}
		step := s.Step(s.raft, s.reports())
		if step.Action == "" {
			step = s.Spread(s.zones, s.reports(), 1)
		}
		id := step.Member.Replica
		switch step.Action {
		case "":
			return
		case Add:
			s.raft.NonVoters = append(s.raft.NonVoters, id)
		case Promote:
			s.raft.Voters = append(s.raft.Voters, id)
		case Remove:
			s.raft.Removed = append(s.raft.Removed, id)
		case Record:
		}
		s.Observe(s.raft)
		if !s.hasMajority() || steps > 500 {
			s.t.Fatalf("after %d steps and %s of %s, the voters are %s", steps, step.Action, step.Member.Name, s.layout())
		}
	}
}

// layout returns the number of voters in each zone.
func (s *spread) layout() string {
	var counts []string
	for _, zone := range s.zones.All {
		counts = append(counts, fmt.Sprint(len(slices.DeleteFunc(s.Voters(), func(m Member) bool { return m.Zone() != zone }))))
	}
	return strings.Join(counts, "+")
}

func (s *spread) setZone(zone string, down bool) {
	for _, name := range s.servers {
		if _, in := SplitZone(name); in == zone {
			s.down[name] = down
		}
	}
	s.settle()
}

func (s *spread) expect(layout string, survives bool) {
	s.t.Helper()
	if got := s.layout(); got != layout || s.SurvivesLoss(s.up) != survives {
		s.t.Fatalf("the voters are %s and survive a loss: %v; want %s and %v", got, s.SurvivesLoss(s.up), layout, survives)
	}
}

func TestSpread_ChoosesVoters(t *testing.T) {
	for _, c := range []struct {
		witness string
		sizes   []int
		want    string
	}{
		{"c", []int{3, 3, 1}, "2+2+1"},
		{"c", []int{5, 3, 3}, "2+2+1"},
		{"a", []int{1, 3, 3}, "1+2+2"},
		{"", []int{3, 3, 3}, "2+2+2"},
		{"", []int{3, 3, 1}, "1+1+1"},
		{"c", []int{3, 1, 1}, "1+1+1"},
		{"", []int{1, 1, 1, 1}, "1+1+1+1"},
	} {
		newSpread(t, c.witness, c.sizes...).expect(c.want, true)
	}
}

func TestSpread_RegainsASpareVoteAndGivesItBack(t *testing.T) {
	s := newSpread(t, "c", 3, 3, 1)
	s.setZone("a", true)
	s.expect("1+3+1", false)
	s.down[InZone("n1", "b")] = true
	if !s.hasMajority() {
		t.Fatal("the loss of one more server costs the majority")
	}
	s.down[InZone("n1", "b")] = false
	s.setZone("a", false)
	s.expect("2+2+1", true)
}

func TestSpread_KeepsALostZoneWithoutStandbys(t *testing.T) {
	s := newSpread(t, "c", 2, 2, 1)
	s.setZone("b", true)
	s.expect("2+2+1", false)
}

func TestSpread_ReplacesADeadVoterInItsZone(t *testing.T) {
	s := newSpread(t, "c", 3, 3, 1)
	s.down[s.Voters()[0].Name] = true
	s.settle()
	s.expect("2+2+1", true)
}

func TestEnter_RejectsOtherZonesAndTooManyServers(t *testing.T) {
	s := newSpread(t, "", MaxZoneMembers, 1, 1)
	if err := s.Enter("n1@z", "host:1", "claim", s.zones); !fault.Is(err, fault.Denied) {
		t.Errorf("a server of another zone: %v", err)
	}
	if err := s.Enter("extra@a", "host:1", "claim", s.zones); !fault.Is(err, fault.Exhausted) {
		t.Errorf("one server too many: %v", err)
	}
	s.join("n2@a")
}

// Zones and single servers fail and return, also with empty disks. Each time that all are back, any zone can be lost.
func TestProperty_SpreadSurvivesAnyZone(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		sizes := make([]int, 3+random.IntN(2))
		for i := range sizes {
			sizes[i] = 1 + random.IntN(5)
		}
		s := newSpread(t, []string{"", "a", "c"}[random.IntN(3)], sizes...)
		for range 10 {
			zone, wipe := s.zones.All[random.IntN(len(sizes))], random.IntN(2) == 0
			for _, name := range s.servers {
				_, in := SplitZone(name)
				s.down[name] = in == zone && random.IntN(4) > 0
			}
			if !s.hasMajority() {
				t.Fatalf("seed %d: %s has no majority without zone %s", seed, s.layout(), zone)
			}
			s.settle()
			for _, name := range s.servers {
				if s.down[name] && wipe {
					s.join(name)
				}
				s.down[name] = false
				s.settle()
			}
			if !s.SurvivesLoss(s.up) {
				t.Fatalf("seed %d: zones of %v servers have the voters %s", seed, sizes, s.layout())
			}
		}
	}
}

// Two restored regions ask for successors at the same time. The second must wait until the first votes again.
func TestCheckSuccessor_KeepsAMajority(t *testing.T) {
	s := newSpread(t, "c", 1, 1, 1)
	voters := s.Voters()
	first, second := voters[0].Name, voters[1].Name
	if err := s.CheckSuccessor(first, s.reports()); err != nil {
		t.Fatal(err)
	}
	s.join(first)
	if err := s.CheckSuccessor(second, s.reports()); !fault.Is(err, fault.Unavailable) {
		t.Errorf("while %s is being replaced: %v", first, err)
	}
	s.settle()
	if err := s.CheckSuccessor(second, s.reports()); err != nil {
		t.Errorf("after %s was replaced: %v", first, err)
	}
	lagging := s.reports()
	lagging[s.Named(first).Replica] = Report{Answers: true}
	if err := s.CheckSuccessor(second, lagging); !fault.Is(err, fault.Unavailable) {
		t.Errorf("while %s responds, but is not up to date: %v", first, err)
	}
	s.down[first] = true
	if err := s.CheckSuccessor(second, s.reports()); !fault.Is(err, fault.Unavailable) {
		t.Errorf("while %s is down: %v", first, err)
	}
}

// change replaces the zones. New ones have a number of servers, and those that leave no longer join.
func (s *spread) change(witness string, size int, zones ...string) {
	s.t.Helper()
	s.servers = slices.DeleteFunc(s.servers, func(name string) bool { return !slices.Contains(zones, Member{Name: name}.Zone()) })
	for _, zone := range zones {
		for n := 0; n < size && !slices.Contains(s.zones.All, zone); n++ {
			s.servers = append(s.servers, InZone(fmt.Sprint("n", n+1), zone))
		}
	}
	s.zones = Zones{All: zones, Witness: witness}
	s.settle()
}

func (s *spread) outside() int {
	return len(slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return slices.Contains(s.zones.All, m.Zone()) }))
}

func TestSpread_KeepsAFormerZoneUntilTheNewOneVotes(t *testing.T) {
	s := newSpread(t, "c", 3, 3, 1)
	s.down["n1@d"], s.down["n2@d"] = true, true
	s.change("c", 2, "b", "c", "d")
	s.expect("2+1+0", true)
	if s.outside() != 3 {
		t.Fatalf("the former zone has %d members", s.outside())
	}
	s.setZone("d", false)
	s.expect("2+1+2", true)
	if s.outside() != 0 {
		t.Fatalf("the former zone has %d members", s.outside())
	}
}

// Zones are added, removed and replaced, while any one of them is lost. No step may cost the majority.
func TestProperty_SpreadFollowsItsZones(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 1))
		s := newSpread(t, "c", 1+random.IntN(4), 1+random.IntN(4), 1+random.IntN(4))
		for round := range 5 {
			lost := s.zones.All[random.IntN(len(s.zones.All))]
			s.setZone(lost, random.IntN(2) == 0)
			zones := slices.Clone(s.zones.All)
			random.Shuffle(len(zones), func(i, j int) { zones[i], zones[j] = zones[j], zones[i] })
			zones = zones[random.IntN(3):]
			for want := 3 + random.IntN(2); len(zones) < want; {
				zones = append(zones, fmt.Sprint("z", round, len(zones)))
			}
			s.change([]string{"", zones[0]}[random.IntN(2)], 1+random.IntN(3), zones...)
			s.setZone(lost, false)
			if s.outside() != 0 || !s.SurvivesLoss(s.up) {
				t.Fatalf("seed %d: the voters are %s, and %d members are in former zones", seed, s.layout(), s.outside())
			}
		}
	}
}
