package adoption

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// The payloads of rpc.Leave begin with one of these, and the principal follows.
const (
	leaveProbe  = iota // succeed if the region supports the call
	leaveCheck         // succeed if the caller can be removed
	leaveRemove        // remove the caller
	leaveGuests        // list the caller's mesh clients that are connected there; no principal follows
)

// Retire works for a short time on moving all homes of this region to another and leaving the federation,
// and returns its progress. Only the leader can call it. This region keeps its copies, so that its proxies
// keep serving until it is shut down. retiring must be this region.
func (a *Adopter) Retire(ctx context.Context, retiring [16]byte, o RegionOrder) (*pb.MoveProgress, error) {
	if name := a.cfg.Peers.Name(retiring); retiring != a.cfg.Here.Identity.RegionID {
		return nil, fault.Field("region", "this is region %s, not %s", a.self(), name).
			WithHint("run the command in region %s; if it is lost, use `supercluster region adopt`", name)
	}
	if a.cfg.Peers.Find(o.Region) == nil {
		return nil, fault.Field("to", "region %q is not a peer of this region", a.cfg.Peers.Name(o.Region))
	}
	if err := cmp.Or(a.CheckLeaving(retiring, 0), a.checkNoGroup(o.Region)); err != nil {
		return nil, err
	}
	return a.withData(ctx, o, func() (*pb.MoveProgress, error) { return a.retire(ctx, o) })
}

func (a *Adopter) retire(ctx context.Context, o RegionOrder) (*pb.MoveProgress, error) {
	var remaining []*pb.RecordCount
	counted := -1
	return a.repeat(ctx, func(progress *pb.MoveProgress) error {
		if err := a.askToLeave(ctx, leaveProbe, o.Principal); err != nil {
			return err
		}
		secrets, err := a.planSecrets(ctx, o, progress)
		if err == nil && counted != len(secrets.all) { // it reads all records, so it is not repeated in each step
			remaining, err = a.countRecords(record.Kinds(), secrets.leavesBehind)
			if err == nil {
				var proxies []*pb.RecordCount
				proxies, err = a.ownMeshClients(ctx)
				remaining = append(remaining, proxies...)
			}
			if err == nil {
				remaining, err = withDependents(ctx, o, remaining)
			}
			if err == nil {
				counted = len(secrets.all)
			}
		}
		progress.Remaining = remaining
		if err := cmp.Or(err, a.checkRemaining(o, progress)); err != nil {
			return err
		}
		if err := a.moveData(o, false, progress); err != nil {
			return err
		}
		if err := a.handOverAccess(ctx, o, true, progress); err != nil {
			return err
		}
		if err := a.moveAll(ctx, o, progress); err != nil || o.DryRun {
			return err
		}
		if err := secrets.handOver(ctx); err != nil {
			return err
		}
		if err := a.handOverAccess(ctx, o, false, progress); err != nil {
			return err
		}
		if err := a.askToLeave(ctx, leaveCheck, o.Principal); err != nil {
			return err
		}
		if err := a.moveData(o, true, progress); err != nil {
			return err
		}
		return a.askToLeave(ctx, leaveRemove, o.Principal)
	})
}

// moveAll checks the moves of all homes in a dry run. Otherwise it begins the next one.
func (a *Adopter) moveAll(ctx context.Context, o RegionOrder, progress *pb.MoveProgress) error {
	var orders []MoveOrder
	err := a.eachSpace(func(s *space) error {
		for _, p := range s.Placements {
			order := MoveOrder{Space: s.Space, Prefix: p.Prefix, To: o.Region, Principal: o.Principal, DryRun: o.DryRun}
			// The ID of the move that has begun reveals a refusal, which would otherwise start the next attempt.
			if last := a.retiring.Load(); last != nil && !o.DryRun && last.Space == s.Space && last.Prefix == p.Prefix && last.To == o.Region && !hasStep(s.current(p.Prefix), last.ID) {
				order.ID = last.ID
			}
			if p.State.Has(record.PlacementHeld) {
				orders = slices.Insert(orders, 0, order)
			} else if p.Home == state.AliasSelf {
				orders = append(orders, order)
			}
		}
		return nil
	})
	if err != nil || len(orders) == 0 {
		return err
	}
	if !o.DryRun {
		if err := a.stepMove(ctx, &orders[0], &pb.MoveProgress{}); err != nil && !fault.Is(err, fault.Busy) {
			a.retiring.Store(nil)
			return err
		} else if e, ok := fault.As(err); ok {
			a.retiring.Store(&orders[0])
			return busy("placements left: %d; %s", len(orders), e.Message)
		}
		return busy("placements left: %d", len(orders)-1)
	}
	results := make([]pb.MoveProgress, len(orders))
	err = inParallel(len(orders), func(i int) error { return a.stepMove(ctx, &orders[i], &results[i]) })
	for i := range results {
		progress.Placements = append(progress.Placements, results[i].GetPlacements()...)
	}
	return err
}

// askToLeave sends one step of the departure to each peer that has not removed this region. A removal closes
// the connection, so its proof is that the peer rejects the next one. A wrong certificate looks the same, and
// so that counts only for a peer that was asked to remove this region.
func (a *Adopter) askToLeave(ctx context.Context, step byte, principal string) error {
	peers, _ := a.cfg.Peers.List()
	return inParallel(len(peers), func(i int) error {
		id := peers[i].ID
		asked, err := a.askedToRemove(id)
		if err == nil && step == leaveRemove && !asked {
			mark := peering.RetirementKey(id)
			_, err = a.cfg.Here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: record.Writer{Actor: principal}, Then: []record.TxnOp{{Type: record.TxnPut, Key: mark}}}})
			asked = true
		}
		if err != nil || asked && a.cfg.Rejects(id) {
			return err
		}
		_, err = a.askWhileRetiring(ctx, id, rpc.Leave, append([]byte{step}, principal...))
		if step == leaveRemove && err == nil {
			return busy("region %s has not confirmed the retirement", a.cfg.Peers.Name(id))
		}
		return err
	})
}

// askWhileRetiring calls a peer that may be removing this region. The removal can end a call before the link
// counts as rejected, so such a call fails as Busy and is repeated.
func (a *Adopter) askWhileRetiring(ctx context.Context, peer [16]byte, method rpc.Method, payload []byte) ([]byte, error) {
	body, err := a.askPeer(ctx, peer, method, payload)
	if e, ok := fault.As(err); ok && (e.Kind == fault.Unavailable || e.Kind == fault.Denied || e.Kind == fault.Unauthenticated) {
		if asked, readErr := a.askedToRemove(peer); asked || readErr != nil {
			return nil, cmp.Or(readErr, busy("region %s has not confirmed the retirement: %s", a.cfg.Peers.Name(peer), e.Message))
		}
	}
	return body, err
}

// askedToRemove reports whether this region has asked a peer to remove it.
func (a *Adopter) askedToRemove(peer [16]byte) (asked bool, err error) {
	err = a.cfg.Here.Read(func(r state.Reader) (err error) {
		_, asked, err = state.Get(r, peering.RetirementKey(peer), 0)
		return err
	})
	return asked, err
}

// AnswerLeave takes a step of a retirement. A peer needs no right to end its own membership, but it must not
// take records with it.
func (a *Adopter) AnswerLeave(ctx context.Context, peer [16]byte, payload []byte) error {
	if len(payload) == 0 || payload[0] > leaveRemove || len(payload) > 2*maxPrefix {
		return fault.New(fault.Invalid, "a call about a retirement is malformed")
	}
	if _, err := a.cfg.Here.Store.Linearize(ctx); err != nil {
		return err
	}
	if err := a.CheckLeaving(peer, 0); err != nil || payload[0] == leaveProbe && a.cfg.Data == nil {
		return err
	}
	if payload[0] == leaveProbe { // the caller could pass those copies on, or take them for its own
		return a.cfg.Data().CheckWithdrawn()
	}
	name := a.cfg.Peers.Name(peer)
	err := a.eachSpace(func(s *space) error {
		for _, p := range s.Placements {
			if s.id(p.Home) != peer && s.id(p.From) != peer && regionID(s.own(p.Prefix).release().GetHome()) != peer {
				continue
			}
			if quiet, err := s.quiet(p); err != nil || !quiet || s.id(p.Home) == peer {
				return cmp.Or(err, busy("region %s still depends on region %s as a home; see `supercluster placement ls` there", a.self(), name))
			}
		}
		return nil
	})
	if err == nil && payload[0] == leaveRemove {
		w := record.Writer{Time: a.cfg.Here.Now().UnixNano(), Actor: strings.ToValidUTF8(string(payload[1:]), "") + "@" + name, Message: "the region has retired"}
		a.cfg.Here.Log.Warn("removing a peer that retires", "region", name, "principal", w.Actor)
		_, err = a.cfg.Here.Propose(ctx, record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: peer, Removed: true, Writer: w}})
	}
	return err
}

func secretStatus(rec *record.Record) *pb.SecretStatus {
	m := &pb.Secret{}
	_ = proto.Unmarshal(rec.Value, m) // an unreadable secret is no copy, and has none
	return m.GetStatus()
}

// derived are the kinds whose records are a part of others, or follow from them.
var derived = []record.Kind{
	record.KindCheck, record.KindCheckStatus, record.KindSummary, record.KindSecretValue, record.KindSecretReplica, record.KindApplySet,
	record.KindAccessReplica, record.KindReplicaDigest, record.KindCertificateReplica, record.KindACMEChallenge,
}

// existsOnlyHere reports whether the other regions lack a record, or stop showing it when this region leaves.
func existsOnlyHere(rec *record.Record, federated bool) bool {
	if c := (&pb.TLSCertificate{}); rec.Key.Kind == record.KindCertificate && proto.Unmarshal(rec.Value, c) == nil {
		return c.GetOrigin() == "" && len(c.GetRegions()) == 0
	}
	return !slices.Contains(derived, rec.Key.Kind) && (rec.Key.Scope != record.ScopePlaced || !federated)
}

// countRecords counts the selected records of this region in each namespace, federated or not.
func (a *Adopter) countRecords(kinds []record.Kind, selected func(rec *record.Record, federated bool) bool) (all []*pb.RecordCount, err error) {
	err = a.cfg.Here.Read(func(r state.Reader) error {
		return state.EachHead(r, record.Range{Kind: record.KindTenant}, func(tenant *record.Record) error {
			return state.EachHead(r, record.Range{Tenant: uint32(tenant.Attributes.Flags), Kind: record.KindNamespace}, func(ns *record.Record) error {
				in := Space{ns.Key.Tenant, uint32(ns.Attributes.Flags)}
				_, federated, err := state.ReadFederated(r, in.Tenant, in.Namespace)
				survives, failed := a.inGroup(r, in)
				err = cmp.Or(err, failed)
				for i := 0; err == nil && i < len(kinds); i++ {
					if survives && kinds[i].Row().Holding == record.Routed {
						continue
					}
					n := &pb.RecordCount{Tenant: tenant.Key.Name, Namespace: ns.Key.Name, Kind: kinds[i].Name()}
					err = state.EachRecord(r, in.records(kinds[i], kinds[i].Row().Scope, ""), 0, func(rec *record.Record) bool {
						if selected(rec, federated) {
							n.Count++
							if n.GetCount() <= maxNames {
								n.Names = append(n.Names, rec.Key.Name)
							}
						}
						return true
					})
					if n.GetCount() > 0 {
						all = append(all, n)
					}
				}
				return err
			})
		})
	})
	return all, err
}
