package federation

import (
	"context"
	"slices"
	"time"

	"supercluster/federation/adoption"
	"supercluster/federation/link"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
)

// Adopter returns the part that changes homes; nil for a nil Federation.
func (f *Federation) Adopter() *adoption.Adopter {
	if f == nil {
		return nil
	}
	return f.adopter
}

func (f *Federation) newAdopter() *adoption.Adopter {
	return adoption.New(adoption.Config{
		Here: f.here, Peers: f.peers, Silence: f.Silence, Secrets: f.cfg.Secrets, Access: f.cfg.Access, Proxies: f.cfg.Proxies,
		Age:        func(region [16]byte) (time.Duration, bool) { return f.Ages()(region) },
		ChannelAge: f.progress.Ages.Of,
		Ask: func(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error) {
			return f.uplinks.Ask(ctx, region, method, payload)
		},
		Data: f.cfg.Data, Rejects: f.rejects, TenantOperator: f.TenantOperator, TookOver: func() { f.gate.TookOver() },
	})
}

// TenantOperator reports whether a principal of a peer may change the homes of a tenant.
func (f *Federation) TenantOperator(region [16]byte, principal string, tenant uint32) bool {
	return f.cfg.Operator != nil && f.cfg.Operator(&ForwardedCall{Origin: region, RuleName: f.peers.RuleName(region), Principal: principal, Tenant: tenant})
}

// rejects reports whether a peer refuses the link, as it does after it has removed this region. A group follows its members by
// itself, so the refusal of a region counts for it too. Its link may lead to this region's own replica, which the others have cut off.
func (f *Federation) rejects(region [16]byte) bool {
	refuses := func(id [16]byte) bool {
		s, _ := f.uplinks.Status(id)
		return s.State == link.Refused && link.DeniedByPeer(s.Err)
	}
	peers, _ := f.peers.List()
	return refuses(region) || f.peers.IsGroup(region) && slices.ContainsFunc(peers, func(p *peering.Peer) bool { return refuses(p.ID) })
}

// Route returns where the writes of a name go while its home moves, and a channel that is closed when
// that may have changed.
func (h Homes) Route(tenant, namespace uint32, name string) (Home, <-chan struct{}, error) {
	_, changed := h.List()
	home, err := h.f.adopter.Route(tenant, namespace, name)
	return home, changed, err
}

// A move that waits for records is continued every hurryEvery, until the placements have not changed for hurryFor.
const (
	hurryEvery = 10 * time.Millisecond
	hurryFor   = 2 * time.Second
)

// movePace continues moves between two rounds of the leader's duties, because writers wait for each step.
type movePace struct {
	f       *Federation
	changed <-chan struct{}
	last    time.Time // when changed was closed
}

// pause waits for the next round. It returns false if ctx has ended.
func (p *movePace) pause(ctx context.Context) bool {
	round := time.NewTimer(p.f.here.Tuning.DutyEvery)
	defer round.Stop()
	for failed := false; ; {
		var soon <-chan time.Time
		if p.changed == nil {
			_, p.changed = p.f.peers.List()
		}
		if !failed && p.f.adopter.Hurries() && time.Since(p.last) < hurryFor {
			soon = time.After(hurryEvery)
		}
		select {
		case <-ctx.Done():
			return false
		case <-round.C:
			return true
		case <-soon:
		case <-p.changed:
			_, p.changed = p.f.peers.List()
			p.last = time.Now()
		}
		if p.f.adopter.Expects() {
			failed = p.f.adopt(ctx) != nil // the next round tries again, and logs the error
		}
	}
}
