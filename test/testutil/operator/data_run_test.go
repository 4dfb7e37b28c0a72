package operator

import (
	"errors"
	"maps"
	"strings"
	"testing"
)

// oneStore is a DataDriver for the plan of TestRunData. Its tamper function changes what a read returns.
type oneStore struct {
	values  map[Item]string
	setting string
	// moved is set once the setting has been turned off.
	moved  bool
	tamper func(region string, item Item, got *Fetched)
}

func (s *oneStore) Do(a Action) (Result, error) {
	if s.moved = a.Verb == EndSurvival; s.moved {
		s.setting = Setting(a.Region, nil, "")
	} else {
		s.setting = Setting("", membersBesides(a.Peer), a.Peer)
	}
	return Result{}, nil
}

func (s *oneStore) Write(_ string, changes []Change) (created []Change, _ error) {
	for _, c := range changes {
		if c.Kind == KindSecret {
			created = append(created, Change{Item{KindSecretVersion, c.Name + "?version=" + c.Value}, c.Value})
		}
	}
	for _, c := range append(created, changes...) {
		s.values[c.Item] = c.Value
	}
	return created, nil
}

func (*oneStore) WriteOtherKeys(string) error { return nil }

func (s *oneStore) Fetch(region string, item Item, _ bool) []Fetched {
	values := maps.Clone(s.values)
	values[Item{Kind: KindSetting}] = s.setting
	got := Fetched{API: "fake", Value: values[item]}
	if s.moved && item.Kind == KindKey && region != "us" {
		got.Err = errors.New("moved")
	}
	if s.moved {
		s.tamper(region, item, &got)
	}
	return []Fetched{got}
}

func TestRunData(t *testing.T) {
	plan := Plan{Actions: []Action{
		{ID: 1, Verb: Update, Region: "eu"},
		{ID: 2, Verb: Survive, Region: "eu", Peer: "ap"},
		{ID: 3, Verb: Update, Region: "us"},
		{ID: 4, Verb: EndSurvival, Region: "us"},
	}}
	for name, tt := range map[string]struct {
		region, item string
		got          Fetched
		want         Rule
	}{
		"nothing is lost":           {"", "", Fetched{}, ""},
		"an old version is lost":    {"us", "secret-version web?version=1001", Fetched{}, ServesData},
		"a secret cannot be read":   {"us", "secret web", Fetched{Err: errors.New("conflict")}, ServesData},
		"a copy stays old":          {"ap", "route web", Fetched{Value: "1001"}, ServesData},
		"a deleted key returns":     {"us", "kv toggled", Fetched{Value: "1001"}, ServesData},
		"a region has another home": {"ap", "setting", Fetched{Value: Setting("eu", nil, "")}, KeepsSetting},
		"a former member is empty":  {"eu", "kv constant", Fetched{}, RefusesMovedData},
	} {
		d := &oneStore{values: map[Item]string{}, setting: Setting("eu", nil, "")}
		d.tamper = func(region string, item Item, got *Fetched) {
			if region == tt.region && item.String() == tt.item {
				*got = tt.got
			}
		}
		f := RunData(t.Context(), plan, d, 0)
		if (f == nil) != (tt.want == "") || f != nil && (f.Rule != tt.want || f.Steps != 4 || !strings.Contains(f.Detail, tt.region)) {
			t.Errorf("%s: got %v, want %q", name, f, tt.want)
		}
	}
}
