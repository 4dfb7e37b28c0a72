package federation

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/local"
	"supercluster/federation/progress"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

// withMembers runs fn with three regions that trust each other's operators. The first is the home of "app".
func withMembers(t *testing.T, fn func(w *world, a, b, c *site)) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 80*time.Millisecond)
		defer w.close()
		w.operator = func(c *ForwardedCall) bool { return c.Principal == "ops" && c.Tenant == 1 }
		a, b, c := w.three()
		for _, s := range w.regions {
			s.do(record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}})
		}
		a.put(config("app"), "old")
		w.converge(time.Minute)
		fn(w, a, b, c)
	})
}

// untilDone repeats a call as the CLI does.
func untilDone(within time.Duration, call func(last *pb.MoveProgress) (*pb.MoveProgress, error)) (p *pb.MoveProgress, err error) {
	for began := time.Now(); err == nil && !p.GetDone(); p, err = call(p) {
		if time.Since(began) > within {
			return p, fault.New(fault.Deadline, "still waiting: %s", p.GetWaiting())
		}
	}
	return p, err
}

func (s *site) tryMove(o adoption.MoveOrder, within time.Duration) error {
	o.Space, o.Principal = defaultSpace, cmp.Or(o.Principal, "ops")
	_, err := untilDone(within, func(last *pb.MoveProgress) (*pb.MoveProgress, error) {
		o.ID = cmp.Or(last.GetPlacements()...).GetId()
		return s.fed().Adopter().Move(context.Background(), o)
	})
	return err
}

func (s *site) tryTakeOver(lost *site, force bool, within time.Duration) error {
	_, err := untilDone(within, func(*pb.MoveProgress) (*pb.MoveProgress, error) {
		return s.fed().Adopter().TakeOver(context.Background(), adoption.RegionOrder{Region: lost.id, Principal: "ops", Force: force})
	})
	return err
}

// ends checks that an error has a text, or is nil for "".
func (w *world) ends(err error, want string) {
	w.t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		w.t.Fatalf("got %v, want %q", err, want)
	}
}

func (s *site) moves(prefix string, to *site, want string) {
	s.w.t.Helper()
	s.w.ends(s.tryMove(adoption.MoveOrder{Prefix: prefix, To: to.id}, 20*time.Second), want)
}

func (s *site) takesOver(lost *site, force bool, want string) {
	s.w.t.Helper()
	s.w.ends(s.tryTakeOver(lost, force, 30*time.Second), want)
}

// writable lists the regions that accept a write of a name.
func (w *world) writable(name string) string {
	var names []string
	for _, s := range w.regions {
		if _, err := s.store.apply(writing(putOf(config(name+"-probe"), "x"))); err == nil {
			names = append(names, s.name)
		}
	}
	return strings.Join(names, " ")
}

func (w *world) wantWritable(name, want string) {
	w.t.Helper()
	if got := w.writable(name); got != want {
		w.t.Fatalf("%q is writable in %q, want %q", name, got, want)
	}
}

func (s *site) awaitHome(name string, home *site) {
	s.w.t.Helper()
	s.w.until(time.Minute, s.name+" has the home "+home.name, func() bool {
		h := s.fed().Homes().Home(1, 1, name)
		return h.Region == home.id && !h.State.Has(record.PlacementHeld)
	})
}

func (s *site) superseded() string {
	all, _, err := s.fed().Adopter().Superseded(defaultSpace, "", 0, true)
	s.w.ends(err, "")
	var out []string
	for _, one := range all {
		out = append(out, one.Kept.Key.Name+"="+cmp.Or(string(one.Kept.Value), "deleted"))
	}
	slices.Sort(out)
	return strings.Join(slices.Compact(out), " ")
}

func putIf(name, value string, revision uint64, id string) record.Op {
	op := writing(putOf(config(name), value))
	op.RequestID, op.Txn.Compare = id, []record.Compare{{Key: config(name), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}}
	return op
}

func TestMoveHome_KeepsConditionsRequestsAndSessions(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.do(record.Op{Type: record.OpAdvance, Advance: &record.Advance{Revision: 5000}})
		first := a.do(putIf("n", "1", 0, "first")).Revision
		second := a.do(putIf("n", "2", first, "second")).Revision
		before, _, _ := state.Get(c.store.pin(), config("app"), 0)
		c.moves("", b, "")
		a.moves("", c, "")
		a.moves("", c, "")
		w.wantWritable("n", "gamma")
		c.keptThroughout(&before)
		for _, s := range w.regions {
			subject := progress.Subject{Tenant: 1, Namespace: 1, Kind: record.KindConfig, Name: "n"}
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			w.ends(s.fed().progress.AwaitWrite(ctx, progress.Write{Region: a.id, Incarnation: 1, Revision: second}, subject, []record.Class{record.ClassConfig}), "")
			cancel()
		}
		if r := c.do(putIf("n", "2", first, "second")); !r.Duplicate || !r.Txn.Succeeded || r.Revision != second {
			t.Errorf("the retry got %+v", r)
		}
		for _, tt := range []struct {
			revision uint64
			holds    bool
		}{{first, false}, {second, true}, {second, false}} {
			if r := c.do(putIf("n", "2", tt.revision, "")); r.Txn.Succeeded != tt.holds || r.Revision <= second {
				t.Errorf("a write if at revision %d: %+v, %+v", tt.revision, r, r.Txn)
			}
		}
		_, err := a.store.apply(putIf("n", "3", first, "")) // a former home must not report a conflict
		w.ends(err, "has moved")
	})
}

// changesNoPlacement checks that no region writes a placement during a rejected command.
func (w *world) changesNoPlacement(command func()) {
	w.t.Helper()
	written := func() (all string) {
		for _, s := range w.regions {
			all += fmt.Sprint(s.store.counted(record.OpPlace), " ")
		}
		return all
	}
	before := written()
	if command(); written() != before {
		w.t.Errorf("the writes of placements went from %s to %s", before, written())
	}
}

// stallsMove begins a move that its target does not accept for some time.
func (s *site) stallsMove(to *site, d time.Duration) {
	to.delays(d, func(op *record.Op) bool { return op.Advance != nil })
	s.w.ends(s.tryMove(adoption.MoveOrder{To: to.id}, time.Second), "still waiting")
	s.w.wantWritable("app", "")
}

func TestTakeOver_CompetingForcedOnes(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		w.isolate(a, true)
		w.cut(b, c)
		for _, s := range []*site{b, c} {
			s.takesOver(a, true, "")
			s.put(config("app"), s.name)
		}
		w.heal(b, c)
		w.until(time.Minute, "both report it", func() bool {
			return b.hasProblem("home-disagreement", "gamma") && c.hasProblem("home-disagreement", "beta")
		})
		time.Sleep(10 * time.Second) // virtual
		if !b.has(b, config("app"), "beta") || !c.has(c, config("app"), "gamma") {
			t.Fatal("a side has lost its data")
		}
		c.adopts(b, time.Minute, "")
		w.until(time.Minute, "the other side's write is listed", func() bool { return b.superseded() == "app=gamma" })
	})
}

// The removal can end a call before the link counts as rejected.
func TestRetire_RemovalInterruptsACall(t *testing.T) {
	withMembers(t, func(w *world, a, b, _ *site) {
		order := adoption.RegionOrder{Region: b.id, Principal: "ops"}
		interrupted := func(kind fault.Kind) (*pb.MoveProgress, error) {
			return adoption.New(adoption.Config{
				Here: a.fed().here, Peers: a.fed().peers, Silence: neverSilent,
				Rejects: func([16]byte) bool { return false },
				Ask: func(context.Context, [16]byte, rpc.Method, []byte) ([]byte, error) {
					return nil, fault.New(kind, "no longer a peer")
				},
			}).Retire(context.Background(), a.id, order)
		}
		_, err := interrupted(fault.Denied)
		w.ends(err, "no longer a peer") // no peer has been asked to remove the region
		_, err = untilDone(time.Minute, func(*pb.MoveProgress) (*pb.MoveProgress, error) {
			return a.fed().Adopter().Retire(context.Background(), a.id, order)
		})
		w.ends(err, "")
		for _, kind := range []fault.Kind{fault.Denied, fault.Unauthenticated, fault.Unavailable} {
			if got, err := interrupted(kind); err != nil || !strings.Contains(got.GetWaiting(), "has not confirmed") {
				t.Errorf("after an error of the kind %v, got %v, %v; want the retirement to wait", kind, got, err)
			}
		}
	})
}

// A refused link proves that a released secret was adopted only if the peer was asked to remove the region.
func TestRetire_RefusedLinkIsNoHandover(t *testing.T) {
	withMembers(t, func(w *world, a, b, _ *site) {
		key, to := config("password"), hex.EncodeToString(b.id[:])
		key.Kind, key.Scope = record.KindSecret, record.ScopeRegion
		secret, err := local.Encode(&pb.Secret{Status: &pb.SecretStatus{Successor: to, HomeRegions: []string{to}}})
		w.ends(err, "")
		a.put(key, string(secret))
		_, err = adoption.New(adoption.Config{
			Here: a.fed().here, Peers: a.fed().peers, Silence: neverSilent,
			Secrets: func() adoption.Secrets { return struct{ adoption.Secrets }{} },
			Rejects: func([16]byte) bool { return true },
			Ask: func(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error) {
				if method == rpc.SecretHandover {
					return nil, fault.New(fault.Unavailable, "the link is refused")
				}
				return a.fed().uplinks.Ask(ctx, region, method, payload)
			},
		}).Retire(context.Background(), a.id, adoption.RegionOrder{Region: b.id, Principal: "ops", DryRun: true})
		w.ends(err, "the link is refused")
	})
}

func neverSilent([16]byte) (time.Duration, bool) { return 0, true }
