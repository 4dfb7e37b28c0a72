package adoption

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/internal/move"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/placement"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// silence is how old the copy of a home must be before it counts as lost. A living one is heard every second.
	silence = 3 * time.Second
	// patience is how long Adopt waits for that, or for the announcement of the new home.
	patience = silence + 500*time.Millisecond
	poll     = 50 * time.Millisecond
)

// Config is what an Adopter needs.
type Config struct {
	Here  *local.Region
	Peers *peering.Registry
	// Age returns how old this region's copy of another one is.
	Age func(region [16]byte) (time.Duration, bool)
	// ChannelAge is Age for one channel.
	ChannelAge func(feed.ChannelID) time.Duration
	// TenantOperator reports whether an operator of another region is one of a tenant of this region, too.
	TenantOperator func(region [16]byte, principal string, tenant uint32) bool

	// Moves, takeovers and retirements also need the time since any channel of a region was confirmed, calls
	// to peers, and whether a peer rejects the connections of this region.
	Silence func(region [16]byte) (time.Duration, bool)
	Ask     func(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error)
	Rejects func(region [16]byte) bool
	// Secrets may be nil, or return nil.
	Secrets func() Secrets
	// Access may be nil.
	Access func() Access
	// Data may be nil.
	Data func() Data
	// Proxies visits the proxies that are connected to this region, and returns the servers that did not list theirs. It may be nil.
	Proxies func(ctx context.Context, visit func(*pb.Proxy)) (silent []string)
	// TookOver, which may be nil, is called when a takeover has finished.
	TookOver func()
}

// Adopter carries out adoptions.
type Adopter struct {
	cfg Config
	// idle is the system revision at which Duty last found nothing to do or to wait for.
	idle uint64
	// swept has the time of the adoption under which Duty has found no own records left in a placement.
	swept map[placementID]int64
	// since has the times at which Duty began to wait for moves and takeovers.
	since map[move.Attempt]time.Time
	// hurry is set if the last call of Duty left work for which writers may be waiting.
	hurry   bool
	started time.Time
	// nextPrune is the earliest time at which Duty looks at the dropped copies again.
	nextPrune time.Time
	handovers handovers
	// deferred has the times since which Duty has seen deferred copies of a channel, and deferredSeen
	// the time at which it last looked.
	deferred     map[feed.ChannelID]time.Time
	deferredSeen time.Time
	// following is the alias of the peer that Duty is about to make a home, or 0.
	following atomic.Uint32
	// retiring is the last move that a retirement has begun.
	retiring atomic.Pointer[MoveOrder]
	// retirement is held during a call of Retire, unless it is a dry run.
	retirement sync.Mutex
}

type placementID struct {
	Space
	prefix string
}

// New returns the Adopter of this region.
func New(cfg Config) *Adopter {
	return &Adopter{
		cfg: cfg, swept: map[placementID]int64{}, since: map[move.Attempt]time.Time{}, started: time.Now(), handovers: handovers{last: map[[16]byte]handover{}},
	}
}

// Order asks for the names with a prefix to get a new home.
type Order struct {
	Space
	Prefix string
	Home   [16]byte
	// Force adopts from a home that is still heard.
	Force  bool
	Writer record.Writer
}

func (a *Adopter) read(in Space, fn func(state.Reader, *space) error) error {
	return a.cfg.Here.Read(func(r state.Reader) error {
		s, err := readSpace(r, in)
		if err == nil && s == nil {
			return fault.New(fault.NotFound, "the namespace is not federated, so it has no records from another region").WithHint("run `supercluster placement ls` to list the federated namespaces")
		} else if err != nil {
			return err
		}
		return fn(r, s)
	})
}

func (a *Adopter) name(s *space, alias uint32) string { return a.cfg.Peers.Name(s.id(alias)) }

// Placements returns the placements and retained records of the region.
func (a *Adopter) Placements() *placement.Table { return placement.New(a.cfg.Here, a.cfg.Peers) }

// Adopt carries out an order and waits until all records have passed. It may be repeated. In a
// region that already is the home, it adopts the retained records.
func (a *Adopter) Adopt(ctx context.Context, o Order) (*pb.AdoptResponse, error) {
	done, refusal := a.move(ctx, o)
	if o.Home != a.cfg.Here.Identity.RegionID || refusal != nil && !fault.Is(refusal, fault.Invalid) {
		return done, refusal
	}
	n, from, err := a.Placements().AdoptRetained(ctx, placement.Selection{Tenant: o.Tenant, Namespace: o.Namespace, Prefix: o.Prefix}, o.Writer)
	if err != nil || n == 0 || done != nil {
		return done, cmp.Or(err, refusal)
	}
	err = a.read(o.Space, func(_ state.Reader, s *space) error {
		done = &pb.AdoptResponse{From: from, Records: n, Placement: &pb.Placement{
			Namespace: s.FederatedNamespace.Namespace, Prefix: o.Prefix, Home: a.name(s, state.AliasSelf), Epoch: s.Home(o.Prefix).Epoch,
		}}
		return nil
	})
	return done, err
}

// move changes the home, and waits until the state machine has handed over the records.
func (a *Adopter) move(ctx context.Context, o Order) (done *pb.AdoptResponse, err error) {
	if _, err := a.cfg.Here.Store.Linearize(ctx); err != nil {
		return nil, err
	}
	for began := time.Now(); ; {
		var op record.Op
		err = a.read(o.Space, func(r state.Reader, s *space) (err error) {
			home := s.alias(hex.EncodeToString(o.Home[:]))
			if c := s.find(state.AliasSelf, home, o.Prefix); c != nil {
				done, err = a.outcome(r, s, c)
			} else if settled, failed := s.settled(r); !settled || failed != nil {
				return failed // records that a join or a link has yet to show would be left out
			} else if stale, failed := s.defers(s.Home(o.Prefix).Home); stale && home == state.AliasSelf || failed != nil {
				return failed
			} else {
				op, err = a.begin(r, s, home, &o, time.Since(began))
			}
			return err
		})
		if err == nil && op.Place != nil {
			err = a.propose(ctx, op)
		}
		if done != nil || err != nil && (!fault.Is(err, fault.Conflict) || time.Since(began) > patience) {
			return done, err
		}
		if !lifecycle.Sleep(ctx, poll) {
			return nil, fault.New(fault.Deadline, "the adoption has not finished yet").WithHint("repeat the command to keep waiting")
		}
	}
}

// begin returns the operation that starts an adoption. An error of kind Conflict may pass soon.
func (a *Adopter) begin(r state.Reader, s *space, home uint32, o *Order, waited time.Duration) (record.Op, error) {
	from := s.Home(o.Prefix).Home
	c := claim{home: home, from: from, prefix: o.Prefix, stored: &pb.StoredAdoption{Time: o.Writer.Time, Principal: o.Writer.Actor}}
	age, heard := a.cfg.Age(s.id(from))
	if !heard { // after a start: a living home gets the time to show itself
		age = waited
	}
	switch announced := s.find(home, home, o.Prefix); {
	case home == 0:
		return record.Op{}, fault.New(fault.NotFound, "there is no region %x", o.Home)
	case home == from:
		return record.Op{}, fault.New(fault.Invalid, "region %s is already the home, so there is nothing to adopt", a.name(s, home))
	case a.cfg.Peers.IsGroup(s.id(from)): // it has become the home since the API checked
		return record.Op{}, fault.New(fault.Invalid, "the home is the group %s, which cannot be taken over", a.name(s, from))
	case home != state.AliasSelf && (announced == nil || !announced.arrived):
		return record.Op{}, fault.New(fault.Conflict, "region %s has not adopted these names, or its records have not arrived here", a.name(s, home)).
			WithHint("run the same command in that region first; its tenant must be linked here, and `supercluster federation lag` must show its config and services")
	case home != state.AliasSelf:
		c.stored = announced.stored
	case s.regions[from-1].Removed: // it cannot be alive as a peer
	case age < silence && !o.Force:
		return record.Op{}, fault.New(fault.Conflict, "region %s is not lost: the last contact was %s ago", a.name(s, from), age.Round(time.Millisecond)).
			WithHint("use --force to adopt anyway; writes that the region accepts before it learns of the adoption are set aside")
	}
	return s.place(&c, o.Writer)
}

// outcome returns nil until an adoption has ended.
func (a *Adopter) outcome(r state.Reader, s *space, c *claim) (*pb.AdoptResponse, error) {
	if settled, err := s.settled(r); err != nil || !settled || !c.arrived {
		return nil, err
	}
	out := &pb.AdoptResponse{From: a.name(s, c.from), Placement: &pb.Placement{
		Namespace: s.FederatedNamespace.Namespace, Prefix: c.prefix, Home: a.name(s, c.home), Epoch: s.Home(c.prefix).Epoch,
	}}
	for _, p := range s.Placements {
		if p.Home == c.from {
			out.Warnings = append(out.Warnings, fmt.Sprintf("region %s is still the home of prefix %q", out.GetFrom(), p.Prefix))
		}
	}
	return out, s.each(r, c.prefix, func(rec *record.Record) {
		if c.home == state.AliasSelf || rec.Origin.Home == s.id(c.home) {
			out.Records++
		}
	})
}
