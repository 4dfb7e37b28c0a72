package federation

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/internal/outage"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/removal"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/state"
)

// maxRemovalWarnings bounds the warnings that are accepted from one peer.
const maxRemovalWarnings = 64

func idText(id [16]byte) string { return hex.EncodeToString(id[:]) }

// keeps reports whether a peer may have a region as its own peer, according to its last document.
func (f *Federation) keeps(p *peering.Peer, region [16]byte) bool {
	for _, theirs := range p.Doc.GetSetup().GetPeers() {
		if theirs.GetId() == idText(region) {
			return !theirs.GetRemoved()
		}
	}
	// A document without a setup lists no peers, and two members may have been introduced since the document.
	return p.ID != region && (p.Doc.GetSetup() == nil || slices.ContainsFunc(f.peers.SharedTenants(), func(t *pb.SharedTenant) bool {
		return t.GetMembers()[idText(p.ID)] != "" && t.GetMembers()[idText(region)] != "" && !listsMember(p.Doc, region)
	}))
}

func listsMember(doc *pb.Region, region [16]byte) bool {
	return slices.ContainsFunc(doc.GetSharedTenants(), func(t *pb.SharedTenant) bool {
		_, listed := t.GetMembers()[idText(region)]
		return listed
	})
}

// PeersOf names the peers of this region that also have another region as their peer.
func (a Admin) PeersOf(region [16]byte) (names []string) {
	peers, _ := a.f.peers.List()
	for _, p := range peers {
		if a.f.keeps(p, region) && p.Doc.GetGroup() == nil { // a group follows its members
			names = append(names, a.f.peers.Name(p.ID))
		}
	}
	slices.Sort(names)
	return names
}

// RemovalTarget resolves the name of a current or removed peer. It rejects a name that a replacement has
// reused, unless that is lost too, so that repeating a removal cannot evict the replacement.
func (a Admin) RemovalTarget(name string) ([16]byte, error) {
	region, err := a.f.peers.CurrentOrFormer(name)
	if err == nil && region == a.f.here.Identity.RegionID {
		return region, fault.Field("region", "%q is the local region", name).WithHint("to leave the federation, use `supercluster region retire`")
	}
	former := a.f.peers.FormerNamed(name)
	if len(former) == 0 {
		return region, err
	}
	unfinished := slices.IndexFunc(former, func(id [16]byte) bool { return len(a.PeersOf(id)) > 0 })
	switch removed := former[max(unfinished, 0)]; {
	case fault.Is(err, fault.NotFound):
		return removed, nil
	case err == nil && removed != region && (unfinished >= 0 || a.f.silentFor(region) < outage.LostAfter):
		return region, fault.New(fault.Conflict, "%q is the name of both a peer and a removed region; nothing was changed", name).
			WithHint("specify the ID: %x for the removed region, or %x for the peer", removed, region)
	}
	return region, err
}

// CheckRemovable fails if a peer is still a home here, so that its removal would hide records.
func (a Admin) CheckRemovable(p *peering.Peer) error {
	return a.f.here.Read(func(r state.Reader) error {
		home, _, err := a.f.adopter.Standing(r, p)
		if err != nil || !home {
			return err
		}
		name, self := a.f.peers.Name(p.ID), a.f.peers.Name(a.f.here.Identity.RegionID)
		return fault.New(fault.Conflict, "region %s is still the home of records in region %s, and removing it would hide them", name, self).
			WithHint("take it over first with `supercluster region adopt %s`, or remove it in %s without --everywhere", name, self)
	})
}

// RemoveInPeers asks all other peers to remove a region for a caller, and returns their outcomes sorted by
// name. Only the leader can call it.
func (a Admin) RemoveInPeers(ctx context.Context, region [16]byte, dryRun bool, caller *pb.ForwardedCall) ([]*pb.PeerRemoval, error) {
	request, err := local.Encode(&pb.RemovePeerEverywhereRequest{Region: idText(region), DryRun: dryRun})
	if err != nil {
		return nil, err
	}
	call := proto.CloneOf(caller)
	call.Request = request
	payload, err := local.Encode(call)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, hopTime(ctx)*3/4) // a peer that hangs must not cost the outcomes of the others
	defer cancel()
	peers, _ := a.f.peers.List()
	peers = slices.DeleteFunc(slices.Clone(peers), func(p *peering.Peer) bool { return p.ID == region })
	all := make([]*pb.PeerRemoval, len(peers))
	var calls sync.WaitGroup
	for i, p := range peers {
		calls.Go(func() { all[i] = a.f.askToRemove(ctx, p, region, payload) })
	}
	calls.Wait()
	slices.SortFunc(all, func(x, y *pb.PeerRemoval) int { return strings.Compare(x.GetRegion(), y.GetRegion()) })
	return all, nil
}

func (f *Federation) askToRemove(ctx context.Context, p *peering.Peer, region [16]byte, payload []byte) *pb.PeerRemoval {
	out, resp := &pb.PeerRemoval{Region: f.peers.Name(p.ID)}, &pb.RemovePeerEverywhereResponse{}
	body, err := f.relays.remove(ctx, p.ID, payload)
	if err == nil && (proto.Unmarshal(body, resp) != nil || len(resp.GetMembers()) != 1 ||
		!removal.Succeeded(resp.GetMembers()[0].GetState())) {
		err = fault.New(fault.Invalid, "its response is malformed")
	}
	if err == nil {
		theirs := resp.GetMembers()[0]
		out.State, out.Warnings = theirs.GetState(), theirs.GetWarnings()[:min(len(theirs.GetWarnings()), maxRemovalWarnings)]
		return out
	}
	out.State, out.Reason = removal.Unreachable, "it did not respond"
	if e, ok := fault.As(err); ok {
		out.Reason = strings.TrimSuffix(e.Message+"; "+e.Hint, "; ")
	}
	switch kind := fault.KindOf(err); {
	case kind == fault.Denied || kind == fault.Conflict || kind == fault.Invalid || kind == fault.Exhausted:
		out.State = removal.Refused
	case !f.keeps(p, region):
		out.State, out.Reason = removal.Absent, ""
	case kind == fault.Unsupported:
		out.State = removal.Unsupported
	}
	return out
}

// answerRemove serves rpc.Remove. The API authorizes, audits and performs the removal.
func (f *Federation) answerRemove(ctx context.Context, from [16]byte, payload []byte) ([]byte, error) {
	m, req := &pb.ForwardedCall{}, &pb.RemovePeerEverywhereRequest{}
	valid := proto.Unmarshal(payload, m) == nil && proto.Unmarshal(m.GetRequest(), req) == nil
	region, isID := peering.ParseID(req.GetRegion())
	switch {
	case f.cfg.Forward == nil:
		return nil, fault.New(fault.Unsupported, "this region does not accept calls from other regions")
	case !valid || !isID || req.GetRegion() != idText(region) || region == from || region == f.here.Identity.RegionID:
		return nil, fault.New(fault.Invalid, "the request to remove a peer is malformed")
	}
	if _, err := f.here.Store.Linearize(ctx); err != nil {
		return nil, err
	}
	if err := f.rejectWhileHealing(); err != nil {
		return nil, err
	}
	if f.peers.Find(region) == nil {
		return local.Encode(&pb.RemovePeerEverywhereResponse{Members: []*pb.PeerRemoval{{State: removal.Absent}}})
	}
	grant, err := f.removalGrant(ctx, from, region)
	if err != nil {
		return nil, err
	}
	return f.cfg.Forward(ctx, &ForwardedCall{
		Origin: from, OriginName: f.peers.Name(from), RuleName: f.peers.RuleName(from), Removal: &grant,
		Principal: m.GetPrincipal(), Role: m.GetRole(), Groups: m.GetGroups(), RequestID: m.GetRequestId(),
		Method: pb.FederationService_RemovePeerEverywhere_FullMethodName, Request: m.GetRequest(),
	})
}

// removalGrant decides whether membership alone lets one peer remove another. It never lets a member cut
// this region off from a working peer, or affect a tenant that is not shared with it.
func (f *Federation) removalGrant(ctx context.Context, from, region [16]byte) (removal.Grant, error) {
	tenants, err := f.Admin().TenantsLinkedWith(region)
	unshared := func(tenant uint32) bool { return !f.SharedWith(from, tenant) || !f.SharedWith(region, tenant) }
	name, why := f.peers.Name(region), ""
	hosts := f.peers.OwnGroup().GetMembers()
	switch {
	case err != nil:
		return removal.Grant{}, err
	case slices.Contains(hosts, idText(from)): // a group has no administrators but those of its members
		return removal.Grant{Applies: true}, nil
	case len(tenants) == 0 || slices.ContainsFunc(tenants, unshared):
		why = fmt.Sprintf("%s and %s are not both members of every tenant that is linked with %[2]s there", f.peers.Name(from), name)
	case !f.awaitLoss(ctx, region):
		why = name + " is still running"
	default:
		return removal.Grant{Applies: true}, nil
	}
	return removal.Grant{Hint: fmt.Sprintf("the permission is required because %s; "+
		"grant it, or run `supercluster region peer remove %s` in %s",
		why, name, f.peers.Name(f.here.Identity.RegionID))}, nil
}

// awaitLoss waits until a region has been silent long enough to count as lost, or is heard again.
func (f *Federation) awaitLoss(ctx context.Context, region [16]byte) bool {
	for began := time.Now(); ; {
		silence := f.silentFor(region)
		if silence >= outage.LostAfter {
			return true
		}
		if silence < time.Since(began) || !lifecycle.Sleep(ctx, 100*time.Millisecond) {
			return false
		}
	}
}
