package state_test

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

var protectedNames = strings.Fields("service:db route:admin config:a transform:t gateway:g waf:w limit:l access:admin consumer:c intention:i mesh:m")

const protectiveNames = "service:db route:admin transform:t gateway:g waf:w limit:l access:admin intention:i mesh:m"

// protectedReceiver returns a region of a feature level that has imported protectedNames.
func protectedReceiver(t *testing.T, level uint32) (*replica, *source) {
	t.Helper()
	w, s := connected(t, record.ClassConfig)
	w.take(t, record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: level}})
	for _, name := range protectedNames {
		w.take(t, s.one(put(name, "v")))
	}
	return w, s
}

// settle applies lines and finishes the remaps that they start.
func (w *replica) settle(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		w.ok(t, line)
	}
	w.backfillAll(t, 2)
	checkFeed(t, w)
}

func (w *replica) retains(t *testing.T, want string) {
	t.Helper()
	var got []string
	err := state.EachRetained(w.kv, func(k record.Key, _ *record.Retention) error {
		got = append(got, k.Kind.Name()+":"+k.Name)
		return nil
	})
	if err != nil || strings.Join(got, " ") != want {
		t.Fatalf("retained: %v, want %q: %v", got, want, err)
	}
}

func unexportAll() (all []record.FeedChange) {
	for _, name := range protectedNames {
		all = append(all, record.FeedChange{Op: record.FeedUnexport, Key: wireKey(name)})
	}
	return all
}

func TestRetain_EveryWayOfHiding(t *testing.T) {
	for _, way := range []string{"unpeer 2 -", "unlink 2 9", "take 2 =other", "place 1 1 9 default - 1", "place 1 1 9 default - 3", "unexport", "snapshot", "audience"} {
		for level, want := range map[uint32]string{record.LevelHardened: "", record.LevelRecovery: protectiveNames} {
			t.Run(fmt.Sprint(way, " at level ", level), func(t *testing.T) {
				w, s := protectedReceiver(t, level)
				before, err := state.PositionsOf(w.kv)
				if err != nil {
					t.Fatal(err)
				}
				switch way {
				case "unexport":
					w.take(t, s.one(unexportAll()...))
				case "snapshot":
					s.record(unexportAll()...)
					w.take(t, s.snapshot("limit:a")...)
				case "audience":
					doc := record.ChannelDocument{Region: s.region, Channel: record.Channel{ID: s.channel, Audience: [][16]byte{regionID(3)}}}
					w.take(t, record.Op{Type: record.OpWithdraw, Withdraw: &record.Withdraw{RegionID: s.region, Channel: s.channel, Document: record.AppendChannelDocument(nil, &doc)}})
				default:
					w.ok(t, way)
				}
				w.settle(t)
				w.retains(t, want)
				for _, name := range protectedNames {
					if rec, found, err := state.Get(w.kv, key(name), 0); err != nil || found != strings.Contains(want, name) || found && rec.ModifyRevision > before.Data {
						t.Errorf("%s: found %v at revision %d: %v", name, found, rec.ModifyRevision, err)
					}
				}
			})
		}
	}
}

func TestRetain_Ends(t *testing.T) {
	w, s := protectedReceiver(t, record.LevelRecovery)
	w.take(t, s.one(del("mesh:m")))
	w.retains(t, "")
	w.settle(t, "unlink 2 9")
	w.take(t, s.one(del("waf:w"), del("limit@8.default:l"), put("access:admin", "new")))
	w.settle(t, "del transform:t")
	w.retains(t, "service:db route:admin gateway:g limit:l access:admin intention:i")
	w.settle(t, "link 2 9 1")
	w.retains(t, "")
	if got := w.shown(t, "access:admin", 0) + w.shown(t, "waf:w", 0) + w.shown(t, "mesh:m", 0); got != "new" {
		t.Errorf("shown: %q", got)
	}
	if r := w.line(t, "del limit:l"); r.Status != record.StatusNotHome {
		t.Errorf("a visible copy was deleted: %s", formatResult(r))
	}
	w.settle(t, "place 1 1 9 default - 1")
	w.take(t, s.one(del("limit:l"))) // by a region that is no longer the home
	w.settle(t, "put access:admin mine")
	w.retains(t, "service:db route:admin transform:t gateway:g limit:l intention:i")
}

func TestRetain_AdoptHidden(t *testing.T) {
	for _, way := range []string{"unpeer 2 -", "unlink 2 9"} {
		w, s := protectedReceiver(t, record.LevelRecovery)
		w.take(t, s.one(put("config:own/x", "v"), put("config@8.default:other", "v"), put("config:b", "v")))
		w.settle(t, "channel 0 2 all", way)
		w.take(t, adopting(1, 2))
		w.settle(t, "put config:b newer", "del waf:w")
		w.settle(t, "del config:a", "take 2")
		w.retains(t, "")
		for name, want := range map[string]string{
			"consumer:c": "v", "access:admin": "v", "config:b": "newer", "waf:w": "", "config:a": "", "config:own/x": "", "config:other": "",
		} {
			if rec, _, err := state.Get(w.kv, key(name), 0); err != nil || string(rec.Value) != want || rec.Origin != (record.Origin{}) {
				t.Errorf("%s: %s is %s, want %q: %v", way, name, formatRecord(rec), want, err)
			}
		}
	}
}

func TestRetain_DeletingAShadowLeavesNoGap(t *testing.T) {
	w, s := protectedReceiver(t, record.LevelRecovery)
	w.settle(t, "put access:own/a local", "unplace 1 1 9 default own/")
	w.take(t, s.one(put("access:own/a", "home")))
	w.ok(t, "del access:own/a")
	if got := w.shown(t, "access:own/a", 0); got != "home" {
		t.Errorf("after the deletion: %q", got)
	}
	w.take(t, s.one(del("access:own/a")))
	if got := w.shown(t, "access:own/a", 0); got != "" {
		t.Errorf("after the home's deletion: %q", got)
	}
}
