package heal

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// lostPlacement is a placement record in a copy of this region's control channel.
type lostPlacement struct {
	tenant, prefix string
	home, from     [16]byte // from is zero unless the records were adopted
	adoption       *pb.StoredAdoption
	value          []byte
}

// moved reports whether the last change of the home was a planned move.
func (p *lostPlacement) moved() bool {
	steps := p.adoption.GetSteps()
	return len(steps) > 0 && steps[len(steps)-1].GetKind() == pb.AdoptionStep_KIND_MOVE
}

func placementKey(in space, prefix string) record.Key {
	return record.Key{
		Shard: record.ShardSystem, Kind: record.KindPlacement, Scope: record.ScopeRegion, Name: fmt.Sprintf("%x/%s/%s", in.tenant, in.name, prefix),
	}
}

func (s *lostSetup) addPlacement(name string, value []byte) error {
	m, adoption, parts := &pb.Placement{}, &pb.StoredAdoption{}, strings.SplitN(name, "/", 3)
	uid, ok := peering.ParseID(parts[0])
	if errors.Join(proto.Unmarshal(value, m), proto.Unmarshal(value, adoption)) != nil || !ok || len(parts) != 3 {
		return fault.New(fault.Invalid, "the placement %q is malformed", name)
	}
	p := lostPlacement{tenant: m.GetTenant(), prefix: parts[2], adoption: adoption, value: value}
	p.home, _ = peering.ParseID(m.GetHome())
	copy(p.from[:], adoption.GetFrom())
	in := space{uid, parts[1]}
	s.placements[in] = append(s.placements[in], p) // in key order, so sorted by prefix
	return nil
}

func (s *lostSetup) recoverPlacements(ctx context.Context) (err error) {
	var have map[space]*localSpace
	if err := s.f.here.Read(func(r state.Reader) (err error) {
		have, err = readSpaces(r)
		return err
	}); err != nil {
		return err
	}
	for _, in := range slices.SortedFunc(maps.Keys(s.placements), space.compare) {
		err = cmp.Or(err, s.recoverSpace(ctx, in, have[in], s.placements[in]))
	}
	return err
}

// recoverSpace gives a namespace the placements of the copy.
func (s *lostSetup) recoverSpace(ctx context.Context, in space, have *localSpace, want []lostPlacement) (err error) {
	created := have == nil
	if created {
		have, err = s.createSpace(ctx, in, want)
	}
	if err != nil || have == nil {
		return err
	}
	// Longer prefixes come first, so that a shorter one does not move their records in between.
	for _, p := range slices.Backward(want) {
		if err := s.recoverPlacement(ctx, have, &p, created); err != nil {
			return err
		}
	}
	for _, p := range have.Placements {
		carried := s.from.selector.Picks(&record.FeedKey{Kind: record.KindPlacement, Name: placementKey(in, p.Prefix).Name})
		if err == nil && carried && p.Prefix != "" && !slices.ContainsFunc(want, func(w lostPlacement) bool { return w.prefix == p.Prefix }) {
			err = s.place(ctx, have, record.Place{Prefix: p.Prefix, Removed: true})
		}
	}
	return err
}

// createSpace creates and federates a namespace. Adopted prefixes start with their former home, so
// that the adoption can be repeated. It returns nil if the tenant is blocked.
func (s *lostSetup) createSpace(ctx context.Context, in space, want []lostPlacement) (*localSpace, error) {
	t, err := s.tenant(ctx, hex.EncodeToString(in.tenant[:]), want[0].tenant)
	if t == nil {
		return nil, err
	}
	create := record.Op{Type: record.OpCreateNamespace, Tenancy: &record.Tenancy{Tenant: t.GetName(), Namespace: in.name, Writer: s.writer()}}
	if _, err := s.f.here.Propose(ctx, create); err != nil && !fault.Is(err, fault.Exists) {
		return nil, err
	}
	have := &localSpace{FederatedNamespace: &record.FederatedNamespace{Tenant: in.tenant, Namespace: in.name}, tenant: t.GetId()}
	err = s.f.here.Read(func(r state.Reader) error {
		rec, _, err := state.Get(r, record.Key{Shard: record.ShardSystem, Tenant: have.tenant, Kind: record.KindNamespace, Name: in.name}, 0)
		have.namespace = uint32(rec.Attributes.Flags)
		return err
	})
	for i := 0; err == nil && i < len(want); i++ {
		p := &want[i]
		if err = s.place(ctx, have, record.Place{Prefix: p.prefix, Home: cmp.Or(p.from, p.home), Value: p.value}); fault.Is(err, fault.NotFound) {
			err = s.place(ctx, have, record.Place{Prefix: p.prefix, Home: p.home, Value: p.value}) // the former home is unknown
		}
	}
	return have, err
}

// recoverPlacement writes one placement. An adoption takes the records from the home that the old
// data has, whichever regions were the home in between.
func (s *lostSetup) recoverPlacement(ctx context.Context, in *localSpace, p *lostPlacement, created bool) error {
	op, due := record.Place{Prefix: p.prefix, Home: p.home, Value: p.value}, true
	err := s.f.here.Read(func(r state.Reader) error {
		ns, found, nsErr := state.ReadFederated(r, in.tenant, in.namespace)
		stored, _, getErr := state.Get(r, placementKey(space{in.Tenant, in.Namespace}, p.prefix), 0)
		regions, err := state.Regions(r)
		if err := errors.Join(err, nsErr, getErr); err != nil || !found {
			return err
		}
		switch now := ns.Home(p.prefix); {
		case regions[now.Home-1].ID == p.home:
			if due = !bytes.Equal(stored.Value, p.value); now.From != 0 {
				op.From = regions[now.From-1].ID
			}
		case p.from != [16]byte{}:
			if op.From = regions[now.Home-1].ID; !created {
				due, err = s.successorsArrived(r, in, p)
				due = due && !s.waitsForSplit(ns, p.prefix)
				s.handingOver = s.handingOver || !due && now.Home == state.AliasSelf && p.moved()
			}
		}
		if now := ns.Home(p.prefix); err == nil && (now.State != 0 || p.adoption.GetMove() != nil) && (op.From != [16]byte{} || regions[now.Home-1].ID == p.home) {
			// A release must be in force again before the fence ends.
			stored, _, err = state.Get(r, placementKey(space{in.Tenant, in.Namespace}, now.Prefix), 0)
			op.State, op.Revision = local.PlacementState(p.adoption, p.home == s.f.here.Identity.RegionID), stored.ModifyRevision
			due = due || regions[now.Home-1].ID == p.home && op.State != now.State&^record.PlacementHandedOver
			if due && err == nil && op.From == s.f.here.Identity.RegionID && now.Home == state.AliasSelf && s.handedOver(r, in, ns, p, &stored, op.From) {
				op.State |= record.PlacementHandedOver
			}
		}
		return err
	})
	if err != nil || !due {
		return err
	}
	return s.place(ctx, in, op)
}

// waitsForSplit postpones a placement while it covers a longer prefix that is postponed. Otherwise this region
// would not be the former home of that prefix, and its old records would hide those of the new one.
func (s *lostSetup) waitsForSplit(ns *record.FederatedNamespace, prefix string) bool {
	front := placementKey(space{ns.Tenant, ns.Namespace}, "").Name
	waits := slices.ContainsFunc(s.postponed, func(name string) bool {
		longer, ok := strings.CutPrefix(name, front)
		return ok && longer != prefix && strings.HasPrefix(longer, prefix) && ns.Home(longer).Prefix == ns.Home(prefix).Prefix
	})
	if waits {
		s.postponed = append(s.postponed, front+prefix)
	}
	return waits
}

// handedOver reports whether the old data's tenure as the home ended with a planned move, and all of its
// records were written before that. They are then outdated rather than lost. It is false if a read fails.
func (s *lostSetup) handedOver(r state.Reader, in *localSpace, ns *record.FederatedNamespace, p *lostPlacement, old *record.Record, self [16]byte) bool {
	tenure, steps := &pb.StoredAdoption{}, p.adoption.GetSteps()
	handed := proto.Unmarshal(old.Value, tenure) == nil
	at := slices.IndexFunc(steps, func(step *pb.AdoptionStep) bool { return step.GetTime() == tenure.GetTime() }) + 1
	if at == len(steps) || at == 0 && tenure.GetTime() != 0 || steps[at].GetKind() != pb.AdoptionStep_KIND_MOVE || !bytes.Equal(steps[at].GetFrom(), self[:]) {
		return false
	}
	all := s.dataForks()
	for _, kind := range record.PlacedKinds() {
		names := record.Range{Shard: record.ShardData, Tenant: in.tenant, Namespace: in.namespace, Kind: kind, From: p.prefix, To: record.PrefixEnd(p.prefix)}
		err := state.EachRecord(r, names, 0, func(rec *record.Record) bool {
			// The timestamp only adds caution, for a backup of a history that never saw the move.
			before := s.inOldData(r, all, in, rec) && rec.Attributes.Writer.Time < steps[at].GetTime()
			handed = handed && (len(ns.Home(rec.Key.Name).Prefix) > len(p.prefix) || before)
			return handed
		})
		handed = handed && err == nil
	}
	return handed
}

// successorsArrived reports whether this region has imported the records that another region has
// adopted. Following the adoption earlier would remove routes and policies until they arrive.
func (s *lostSetup) successorsArrived(r state.Reader, in *localSpace, p *lostPlacement) (bool, error) {
	alias, home, _, err := state.FindRegion(r, p.home)
	if err != nil || alias == state.AliasSelf || home.Removed {
		return true, err
	}
	arrived, err := state.ImportedThrough(r, alias, p.adoption.GetIncarnation(), p.adoption.GetSequences())
	if name := s.f.peers.Name(p.home); !arrived {
		s.incomplete, s.postponed = true, append(s.postponed, placementKey(space{in.Tenant, in.Namespace}, p.prefix).Name)
		s.blocked(name, reviewLoss, "region %s has adopted prefix %q of namespace %s, and its records have not arrived here; see `supercluster federation lag`",
			name, p.prefix, in.Namespace)
	}
	return arrived, err
}

func (s *lostSetup) place(ctx context.Context, in *localSpace, op record.Place) error {
	op.Tenant, op.Namespace, op.UID, op.Name, op.Writer = in.tenant, in.namespace, in.Tenant, in.Namespace, s.writer()
	return s.propose(ctx, neutral, record.Op{Type: record.OpPlace, Place: &op}, placementKey(space{in.Tenant, in.Namespace}, op.Prefix))
}
