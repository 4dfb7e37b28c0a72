//go:build integration

package overrides

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testnode"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type fixture struct {
	testnode.Node
	t *testing.T
}

func start(t *testing.T) fixture { return fixture{testnode.Start(t, region.Config{}), t} }

func (f fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func ref(name string) registry.Ref { return registry.RefTo(record.KindConfig, "", "", name) }

func entry(name, value string) *pb.Resource {
	return registry.ResourceOf(record.KindConfig, &pb.Config{Name: name, Value: []byte(value)})
}

func (f fixture) key(name string) record.Key {
	k, err := registry.ResourceKey(f.Views.View(), ref(name))
	f.must(err)
	return k
}

func (f fixture) propose(op record.Op, err error) {
	f.must(err)
	_, err = f.Region.Propose(f.t.Context(), op)
	f.must(err)
	f.must(f.Views.Wait(f.t.Context(), f.Region.Freshness().Positions))
}

func (f fixture) override(name, value string, expires time.Time) {
	f.propose(PutOp(f.Views.View(), entry(name, value), expires, registry.Write{}))
}

// frozen is a view that has fallen behind the store.
type frozen struct{ view *registry.View }

func (f frozen) View() *registry.View { return f.view }

func text(r *record.Record) string {
	if Is(r) {
		return "override " + string(r.Value)
	}
	return string(r.Value)
}

var names = strings.Fields("a b c d e f")

// Gets, pages and events agree with a model at every revision, whether or not the view is current.
func TestOverlay_MatchesModel(t *testing.T) {
	f, random := start(t), rand.New(rand.NewPCG(1, 2))
	first := f.Region.Freshness().Positions
	overlays := []*Overlay{NewOverlay(f.Region, f.Views), NewOverlay(f.Region, frozen{f.Views.View()})}
	stored, overridden, history := map[string]string{}, map[string]string{}, map[uint64]map[string]string{}
	for i := range 120 {
		name, value := names[random.IntN(len(names))], fmt.Sprint(i)
		switch random.IntN(4) {
		case 0:
			op, _, err := registry.PutResourceOp(f.Views.View(), entry(name, value), registry.Condition{}, registry.Write{})
			f.propose(op, err)
			stored[name] = value
		case 1:
			f.propose(registry.DeleteResourceOp(f.Views.View(), ref(name), 0, registry.Write{}))
			delete(stored, name)
		case 2:
			f.override(name, value, time.Now())
			overridden[name] = "override " + value
		default:
			f.propose(registry.DeleteOverrideOp(f.key(name), 0, registry.Write{}))
			delete(overridden, name)
		}
		want := maps.Clone(stored)
		maps.Copy(want, overridden)
		history[f.Region.Freshness().Positions.Data] = want
		for _, o := range overlays {
			f.checkReads(o, 0, want)
		}
	}
	for _, o := range overlays {
		for revision, want := range history {
			f.checkReads(o, revision, want)
		}
		f.checkEvents(o, first, history)
	}
}

func (f fixture) checkReads(o *Overlay, revision uint64, want map[string]string) {
	for _, name := range names {
		rec, _, _, err := o.Get(f.t.Context(), f.key(name), revision, record.LevelLocal)
		if f.must(err); text(&rec) != want[name] {
			f.t.Fatalf("%s at %d is %q, want %q", name, revision, text(&rec), want[name])
		}
	}
	for _, limits := range []record.Range{{}, {Limit: 1}, {Limit: 2}, {MaxBytes: 4}, {CountOnly: true}} {
		rng, err := registry.ResourceRange(f.Views.View(), ref(""))
		f.must(err)
		rng.Limit, rng.MaxBytes, rng.CountOnly = limits.Limit, limits.MaxBytes, limits.CountOnly
		rest := slices.Sorted(maps.Keys(want))
		for more := true; more; {
			page, _, err := o.Range(f.t.Context(), rng, revision, record.LevelLocal)
			if f.must(err); int(page.Count) != len(rest) || rng.Limit > 0 && len(page.Records) > rng.Limit {
				f.t.Fatalf("%+v at %d returns %+v, want %v", rng, revision, page, rest)
			}
			for _, r := range page.Records {
				if r.Key.Name != rest[0] || text(&r) != want[rest[0]] {
					f.t.Fatalf("%+v at %d has %s=%s, want %v", rng, revision, r.Key.Name, text(&r), want)
				}
				rest, rng.From = rest[1:], r.Key.Name+"\x00"
			}
			more = page.More
		}
		if len(rest) > 0 && !rng.CountOnly {
			f.t.Fatalf("%+v at %d omits %v", rng, revision, rest)
		}
	}
}

func (f fixture) checkEvents(o *Overlay, from record.Positions, history map[uint64]map[string]string) {
	seen, done := map[string]string{}, errors.New("done")
	err := f.Region.Follow(f.t.Context(), from, 0, func(commits []record.Commit, at record.Positions) error {
		for i := range commits {
			c, err := o.Commit(f.t.Context(), &commits[i], nil)
			if f.must(err); c.Position.Shard != record.ShardData {
				continue
			}
			for _, e := range c.Events {
				if seen[e.Record.Key.Name] = text(&e.Record); e.Type == record.EventDelete {
					delete(seen, e.Record.Key.Name)
				}
				if e.Record.ModifyRevision != c.Position.Revision {
					f.t.Fatalf("commit %d has the event %+v", c.Position.Revision, e)
				}
			}
			if want := history[c.Position.Revision]; !maps.Equal(seen, want) {
				f.t.Fatalf("a watcher has %v at %d, want %v", seen, c.Position.Revision, want)
			}
		}
		if at.Data == f.Region.Freshness().Positions.Data {
			return done
		}
		return nil
	})
	if !errors.Is(err, done) {
		f.t.Fatal(err)
	}
}

func TestOverlay_OrdinaryWritesKeepTheFastPath(t *testing.T) {
	f := start(t)
	o := NewOverlay(f.Region, frozen{f.Views.View()})
	op, _, err := registry.PutResourceOp(f.Views.View(), entry("a", "1"), registry.Condition{}, registry.Write{})
	if f.propose(op, err); o.viewAt(f.Region.Freshness().Positions.Data) == nil {
		t.Error("a read has to look for overrides in the store")
	}
}

func TestExpirer_KeepsAnExtendedOverride(t *testing.T) {
	f, now := start(t), time.Now()
	f.override("expired", "1", now)
	f.override("extended", "1", now)
	f.override("later", "1", now.Add(time.Minute))
	before := f.Views.View()
	f.override("extended", "1", now.Add(time.Hour))
	f.must(Expirer{Region: f.Region, Log: slog.New(slog.DiscardHandler)}.expire(t.Context(), before, now))
	for name, want := range map[string]bool{"expired": false, "extended": true, "later": true} {
		if _, found, _, err := NewOverlay(f.Region, f.Views).Get(t.Context(), f.key(name), 0, record.LevelLocal); err != nil || found != want {
			t.Errorf("%s: found is %t, error %v", name, found, err)
		}
	}
}

func TestPutOverride_Limit(t *testing.T) {
	f := start(t)
	for i := range maxPerNamespace {
		f.override(fmt.Sprint(i), "1", time.Now())
	}
	f.override("0", "replaced", time.Now())
	if _, err := PutOp(f.Views.View(), entry("more", ""), time.Now(), registry.Write{}); err == nil {
		t.Error("an override above the limit was accepted")
	}
}
