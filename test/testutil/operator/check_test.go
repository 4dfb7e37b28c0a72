package operator

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"
)

// healthy returns the states of three peers that show one config entry and one intention.
func healthy() map[string]*State {
	states := map[string]*State{}
	for _, region := range []string{"eu", "us", "ap"} {
		states[region] = &State{
			Homes: map[string]string{"": "eu", "us/": "us"}, Peers: map[string]time.Duration{"eu": 0, "us": 0, "ap": 0},
			Records: map[string]string{"app/a": "v3", "db": Denied},
		}
		delete(states[region].Peers, region)
	}
	return states
}

func healthyModel(t *testing.T) *model {
	m := newModel([]string{"eu", "us", "ap"})
	m.states = healthy()
	m.apply(Action{ID: 1, Verb: Deny, Region: "eu", Name: "db"}, Result{})
	m.apply(Action{ID: 2, Verb: Write, Region: "eu", Name: "app/a"}, Result{})
	m.apply(Action{ID: 3, Verb: Write, Region: "eu", Name: "app/a"}, Result{})
	if f := m.check(healthy()); f != nil || m.divergence() != "" {
		t.Fatal(f, m.divergence())
	}
	return m
}

func TestCheck(t *testing.T) {
	type states = map[string]*State
	var (
		restore = Action{Verb: Restore, Region: "eu"}
		adopt   = Action{Verb: Adopt, Region: "eu", Peer: "eu"}
		remove  = Action{Verb: Remove, Region: "eu", Peer: "ap"}
		write   = Action{ID: 4, Verb: Write, Region: "eu", Name: "app/a"}
	)
	twoHomes := func(s states) { s["eu"].Writable, s["us"].Writable = []string{""}, []string{""} }
	revert := func(all states) {
		for _, s := range all {
			s.Records["app/a"] = "v2"
		}
	}
	for name, tt := range map[string]struct {
		actions []Action
		change  func(states)
		want    Rule
	}{
		"a move leaves two homes": {[]Action{{Verb: MoveHome, Region: "eu", Peer: "us"}}, twoHomes, HasOneHome},
		"a takeover leaves two":   {[]Action{{Verb: TakeOver, Region: "us", Peer: "eu"}}, twoHomes, ""},
		"a retired region stays":  {[]Action{{Verb: Retire, Region: "ap", Peer: "eu"}}, func(states) {}, KeepsWithdrawals},
		"peers revert":            {[]Action{restore}, revert, KeepsRecords},
		"a record disappears":     {nil, func(s states) { delete(s["us"].Records, "app/a") }, KeepsRecords},
		"a loss is not listed":    {[]Action{restore, adopt}, revert, KeepsRecords},
		"a loss is listed":        {[]Action{restore, adopt}, func(s states) { revert(s); s["us"].Superseded = []Record{{"app/a", "v3"}} }, ""},
		"a removal hides":         {[]Action{remove}, func(s states) { delete(s["eu"].Peers, "ap"); delete(s["ap"].Records, "app/a") }, ""},
		"a removal allows":        {[]Action{remove}, func(s states) { delete(s["eu"].Peers, "ap"); delete(s["ap"].Records, "db") }, KeepsProtections},
		"a peer returns":          {[]Action{remove}, func(states) {}, KeepsWithdrawals},
		"a relay leaks":           {[]Action{remove, write}, func(s states) { delete(s["eu"].Peers, "ap"); s["ap"].Records["app/a"] = "v4" }, KeepsWithdrawals},
	} {
		m, after, got := healthyModel(t), healthy(), Rule("")
		for _, a := range tt.actions {
			m.apply(a, Result{})
		}
		tt.change(after)
		if f := m.check(after); f != nil {
			got = f.Rule
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestCheckReading(t *testing.T) {
	m, late := healthyModel(t), Reading{Err: errors.New("late"), TimedOut: true}
	for _, tt := range []struct {
		reading          Reading
		converged, valid bool
	}{{Reading{Value: "v3"}, true, true}, {Reading{Value: "v2"}, false, false}, {Reading{}, false, false}, {late, false, true}, {late, true, false}} {
		if f := m.checkReading("us", m.versions[2], tt.reading, tt.converged); (f == nil) != tt.valid {
			t.Errorf("%+v: %v", tt, f)
		}
	}
}

func TestGenerate_SeedsUseEveryVerb(t *testing.T) {
	used := map[Verb]bool{}
	for seed := uint64(1); seed <= 10; seed++ {
		p := Generate(seed, true)
		if !reflect.DeepEqual(p, Generate(seed, true)) {
			t.Errorf("seed %d has two plans", seed)
		}
		for _, a := range p.Actions {
			used[a.Verb] = true
		}
	}
	for seed := range uint64(10) {
		for _, a := range append(Generate(FirstMoveSeed+seed, true).Actions, Generate(FirstOutageSeed+seed, true).Actions...) {
			if a.Verb >= MoveHome {
				used[a.Verb] = true
			}
		}
	}
	for seed := range uint64(30) {
		for _, a := range Generate(FirstDataSeed+seed, true).Actions {
			if a.Verb >= Update {
				used[a.Verb] = true
			}
		}
	}
	if len(used) != int(verbCount) {
		t.Errorf("only these verbs are used: %v", used)
	}
}

func TestShrink(t *testing.T) {
	whole, causes := Generate(1, false), []int{3, 11, 20}
	run := func(p Plan) *Failure {
		if len(p.Only(causes).Actions) < len(causes) {
			return nil
		}
		return &Failure{Steps: len(p.Actions)}
	}
	if got, _ := Shrink(whole, run(whole), run); !slices.Equal(got.Actions, whole.Only(causes).Actions) {
		t.Errorf("got %v", got.Actions)
	}
}

func TestCheckEffects(t *testing.T) {
	for _, verb := range []Verb{Wait, Write, Deny, Register, Withdraw} {
		m := healthyModel(t)
		m.states["us"].HasSecret = true
		m.apply(Action{ID: 4, Verb: verb, Region: "eu", Name: "new"}, Result{})
		if f := m.checkEffects(); (f == nil) != (verb == Wait) {
			t.Errorf("verb %d has no effect: %v", verb, f)
		}
	}
}

func TestCheckTakeovers(t *testing.T) {
	for verb, value := range map[Verb]string{Write: "v5", Delete: ""} {
		for _, outcome := range []string{"missing", "listed", "adopted", "destroyed"} {
			m := healthyModel(t)
			m.apply(Action{ID: 4, Verb: TakeOver, Region: "us", Peer: "eu"}, Result{})
			m.states["us"].Homes[""] = "us"
			m.apply(Action{ID: 5, Verb: verb, Region: "eu", Name: "app/a"}, Result{})
			m.settle()
			switch outcome {
			case "listed":
				m.states["eu"].Superseded = []Record{{"app/a", value}}
			case "adopted":
				m.states["us"].Records["app/a"] = value
			case "destroyed":
				m.apply(Action{ID: 6, Verb: Rebuild, Region: "eu"}, Result{})
			}
			if m.settle(); (m.checkTakeovers() != nil) != (outcome == "missing") {
				t.Errorf("the change to %q is %s: %v", value, outcome, m.checkTakeovers())
			}
		}
	}
}
