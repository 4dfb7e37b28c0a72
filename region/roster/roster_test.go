package roster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
)

func founders(n uint64) (*Roster, *Group) {
	r, g := &Roster{Origin: 1, Next: n + 1}, &Group{}
	for id := uint64(1); id <= n; id++ {
		r.Members = append(r.Members, Member{Name: fmt.Sprint("n", id), Replica: id, Role: Voter})
		g.Voters = append(g.Voters, id)
	}
	return r, g
}

func up(ids ...uint64) Reports {
	reports := Reports{}
	for _, id := range ids {
		reports[id] = Report{Answers: true, UpToDate: true}
	}
	return reports
}

// works takes all steps, and compares the changes of the group.
func works(t *testing.T, r *Roster, g *Group, reports Reports, want ...string) {
	t.Helper()
	var got []string
	for s := r.Step(*g, reports); s.Action != ""; s = r.Step(*g, reports) {
		if s.Action == Record {
			continue
		}
		is := func(id uint64) bool { return id == s.Member.Replica }
		g.Voters, g.NonVoters = slices.DeleteFunc(g.Voters, is), slices.DeleteFunc(g.NonVoters, is)
		list := map[Action]*[]uint64{Add: &g.NonVoters, Promote: &g.Voters, Remove: &g.Removed}[s.Action]
		*list, got = append(*list, s.Member.Replica), append(got, fmt.Sprint(s.Action, " ", s.Member.Replica))
		r.Observe(*g)
	}
	if !slices.Equal(got, want) {
		t.Errorf("steps %q, want %q", got, want)
	}
}

func says(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestReplace(t *testing.T) {
	r, g := founders(5)
	first, second := Offer{Node: "n4", Replaces: 4, ReplacesName: "n4"}, Offer{Node: "n5", Replaces: 5, ReplacesName: "n5"}
	says(t, r.mayJoin(first, up(1, 2, 3, 4)), "n4 is alive")
	_, err := r.Admit(first, "a:1", "claim", up(1, 2, 3))
	says(t, err, "")
	says(t, r.mayJoin(second, up(1, 2, 3)), "only one node can be replaced at a time")
	works(t, r, g, up(1, 2, 3), "add 6")
	works(t, r, g, up(1, 2, 3, 6), "remove 4", "promote 6")
	says(t, r.mayJoin(second, up(1, 2, 3, 6)), "")
	says(t, r.mayJoin(first, up(1, 2, 3)), "already has a node named n4")
}

func TestRemove_KeepsTheQuorum(t *testing.T) {
	r, g := founders(5)
	says(t, r.Remove("n1", up(1, 2, 3)), "1 node must recover first")
	says(t, r.Remove("n1", up(1, 2)), "2 nodes must recover first")
	says(t, r.Remove("n1", up(1, 2, 3, 4)), "")
	works(t, r, g, up(1, 2, 3)) // n4 died after the request
	works(t, r, g, up(1, 2, 3, 4), "remove 1")

	r, _ = founders(2)
	says(t, r.Remove("n1", up(1, 2)), "")
	says(t, r.Remove("n2", up(1, 2)), "last voter")
}

func TestStandby_OnlyWhenAskedAndDue(t *testing.T) {
	r, g := founders(3)
	_, err := r.Admit(Offer{Node: "n4", Standby: true}, "a:1", "claim", nil)
	says(t, err, "")
	reports := up(1, 2, 4)
	reports[3] = Report{SilentNanos: 9}
	works(t, r, g, reports, "add 4")
	reports[4] = Report{Answers: true, UpToDate: true, TakeOverNanos: 10}
	works(t, r, g, reports)
	reports[3] = Report{SilentNanos: 10}
	works(t, r, g, reports, "remove 3", "promote 4")
}

func TestReplica_FollowsItsConfigurationAndNeverTakesOver(t *testing.T) {
	r, g := founders(3)
	_, err := r.Admit(Offer{Node: "n4", Standby: true}, "a:1", "claim", nil)
	says(t, err, "")
	reports := up(1, 2, 4)
	reports[3] = Report{SilentNanos: 10}
	works(t, r, g, reports, "add 4")
	for _, c := range []struct {
		report Report
		want   Role
	}{
		{Report{Answers: true, UpToDate: true, AsReplica: true, TakeOverNanos: 1}, Replica},
		{Report{}, Replica},
		{Report{Answers: true, UpToDate: true}, Standby},
	} {
		reports[4] = c.report
		if works(t, r, g, reports); r.Named("n4").Shown() != c.want {
			t.Errorf("after %+v: %+v, want a %s", c.report, r.Named("n4"), c.want)
		}
	}
}

func TestParseToken_Cut(t *testing.T) {
	text := (&Token{RegionID: strings.Repeat("ab", 16), Ask: map[string]string{"n1": "a:1"}, Secret: "s"}).Encode()
	if got, err := ParseToken(text + "\n"); err != nil || got.Secret != "s" {
		t.Errorf("%v, %v", got, err)
	}
	for i := range text {
		for _, part := range []string{text[:i], text[:i] + text[i+1:]} {
			_, err := ParseToken(part)
			says(t, err, "join token is incomplete")
		}
	}
}

func TestRemove_SlowVotersAreWaitedFor(t *testing.T) {
	r, _ := founders(3)
	for answers, want := range map[bool]fault.Kind{true: fault.Unavailable, false: fault.Conflict} {
		reports := up(1, 2)
		reports[3] = Report{Answers: answers}
		if err := r.Remove("n1", reports); !fault.Is(err, want) {
			t.Errorf("n3 answers: %v; got %v", answers, fault.KindOf(err))
		}
	}
}

func TestLeavesAlone(t *testing.T) {
	for third, want := range map[Role]uint64{Voter: 0, Joining: 0, Standby: 2} {
		r, _ := founders(3)
		r.Members[1].Leaving, r.Members[2].Role = true, third
		if got := [3]uint64{r.LeavesAlone(1), r.LeavesAlone(2), r.LeavesAlone(3)}; got != [3]uint64{want} {
			t.Errorf("beside a %s: %v", third, got)
		}
	}
}

func TestPromote_WaitsWhileOneOfTwoLeaves(t *testing.T) {
	r, g := founders(2)
	says(t, r.Remove("n2", up(1, 2)), "")
	_, err := r.Admit(Offer{Node: "n3"}, "a:1", "claim", nil)
	says(t, err, "")
	works(t, r, g, up(2, 3), "add 3")
	works(t, r, g, up(1, 2, 3), "remove 2", "promote 3")
}

// The servers of a group leave and join again at the same address, and a roster must fit the frame of a guest.
func TestObserve_RemembersAnAddressOnce(t *testing.T) {
	r := &Roster{}
	for replica, address := range []string{"a:1", "b:1", "a:1"} {
		r.Members = []Member{{Replica: uint64(replica), Address: address}}
		r.Observe(Group{Removed: []uint64{uint64(replica)}})
	}
	if got := strings.Join(r.Vacated, " "); got != "b:1 a:1" {
		t.Errorf("the vacated addresses are %s", got)
	}
}
