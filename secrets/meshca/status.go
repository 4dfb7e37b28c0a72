package meshca

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// warnBefore is the time that remains to an intermediate when its status starts to warn.
const warnBefore = 30 * day

// Status describes the CA, its rotation and its peers. It works on a sealed node and without a quorum.
func (a *Authority) Status(ctx context.Context) (*pb.GetMeshCAResponse, error) {
	limited, cancel := context.WithTimeout(ctx, surveyWithin)
	_, _, _, behind := a.cfg.Region.Get(limited, recordKey, 0, record.LevelLinearizable)
	cancel()
	s, err := a.refresh()
	if err != nil {
		return nil, err
	}
	status := a.describe(ctx, s)
	if behind != nil {
		status.Warnings = append(status.Warnings, "this node cannot reach the leader, so this status may be outdated")
	}
	if e, ok := fault.As(a.Problem(ctx)); ok {
		status.Warnings = append(status.Warnings, e.Text())
	}
	return status, nil
}

func (a *Authority) describe(ctx context.Context, s *snapshot) *pb.GetMeshCAResponse {
	status := &pb.GetMeshCAResponse{LeafTtl: durationpb.New(a.cfg.LeafTTL)}
	for _, stored := range s.ca.GetAuthorities() {
		status.Authorities = append(status.Authorities, proto.CloneOf(stored.GetAuthority()))
	}
	current := inState(s.ca, active)
	if current == nil {
		return status
	}
	found := a.survey(ctx, s)
	status.TrustDomain, status.Proxies = current.GetAuthority().GetTrustDomain(), uint32(found.Proxies)
	if unsettled(s.ca) {
		status.WaitingFor = a.waitingFor(s, found)
	}
	if inState(s.ca, published) != nil {
		status.Deadline = timestamppb.New(deadline(s.ca))
	} else {
		status.NextRotation = timestamppb.New(nextRotation(current))
	}
	for _, p := range s.peers {
		status.Peers = append(status.Peers, a.describePeer(p, s))
	}
	status.Warnings = a.warnings(s.ca, len(status.GetWaitingFor()) > 0, time.Now())
	return status
}

func (a *Authority) describePeer(p *peer, s *snapshot) *pb.PeerTrust {
	d := &pb.PeerTrust{Region: p.region.Name, Acknowledged: a.acknowledges(p, s), Problem: p.problem}
	for _, domain := range p.domains {
		d.TrustDomains = append(d.TrustDomains, domain.Name)
	}
	for _, root := range p.roots {
		if d.GetNotAfter() == nil || root.NotAfter.After(d.GetNotAfter().AsTime()) {
			d.NotAfter = timestamppb.New(root.NotAfter)
		}
	}
	if d.GetProblem() == "" && d.GetNotAfter() != nil && time.Now().After(d.GetNotAfter().AsTime()) {
		d.Problem = "all of its roots have expired; check the federation link"
	}
	return d
}

func (a *Authority) warnings(ca *pb.StoredMeshCA, waiting bool, now time.Time) (all []string) {
	s, next := inState(ca, active), inState(ca, published)
	d := s.GetAuthority()
	if s.GetUnconfirmed() && waiting {
		all = append(all, "the active CA has not been acknowledged everywhere; calls fail where its root is missing")
	}
	if from := d.GetNotBefore().AsTime(); now.Add(leafBackdate).Before(from) || now.After(expiry(s)) {
		all = append(all, fmt.Sprintf("the active CA is valid from %s to %s, but the clock of this node shows %s", stamp(from), stamp(expiry(s)), stamp(now)))
	}
	switch {
	case !d.GetExternal():
	case next != nil && !next.GetAuthority().GetExternal():
		all = append(all, "a self-signed CA is replacing your intermediate; to stay below your root, install a new one with --csr and --cert")
	case next != nil:
	case expiry(s).Sub(now) < min(warnBefore, lifetime(s)/3):
		all = append(all, fmt.Sprintf("install a new intermediate before %s, or a self-signed CA replaces this one; see %s", stamp(nextRotation(s)), docs))
	case d.GetTrustDomain() != a.domain(ca):
		all = append(all, fmt.Sprintf("peers accept only the trust domain %s; install a new intermediate to change to it", a.domain(ca)))
	}
	return all
}
