package imports

import (
	"context"
	"slices"

	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/lifecycle"
)

// exchangeAddresses keeps the addresses of both regions current while a connection lasts. It also
// asks for those of unreachable regions: two that have moved at once cannot tell each other.
func (u *Uplink) exchangeAddresses(ctx context.Context, calls *rpc.Caller) error {
	l := u.all
	a := peering.Announcer{Peers: l.peers, Peer: u.Peer.ID, Call: func(ctx context.Context, payload []byte) ([]byte, error) {
		return calls.Call(ctx, rpc.Addresses, payload)
	}}
	for {
		var unreachable [][16]byte
		for _, other := range l.list() {
			if other.ended() {
				unreachable = append(unreachable, other.Peer.ID)
			}
		}
		hints, err := a.Exchange(ctx, unreachable)
		if err != nil {
			l.here.Log.Debug("cannot exchange addresses with a peer", "region", l.peers.Name(u.Peer.ID), "error", err)
		}
		u.mu.Lock()
		u.hints = hints
		u.mu.Unlock()
		if len(hints) > 0 {
			l.redialMoved()
		}
		if !lifecycle.Sleep(ctx, l.here.Tuning.OfferEvery) {
			return nil
		}
	}
}

// list returns the links in the order in which the peers joined.
func (l *Uplinks) list() (all []*Uplink) {
	peers, _ := l.peers.List()
	for _, p := range peers {
		if u := l.to(p.ID); u != nil {
			all = append(all, u)
		}
	}
	return all
}

// addresses returns where to dial a region: its known addresses, then those that other peers have.
func (l *Uplinks) addresses(region [16]byte) []string {
	p := l.peers.Find(region)
	if p == nil {
		return nil
	}
	all := p.DialAddresses()
	if own := l.hostedAt(p); own != "" {
		all = append([]string{own}, slices.DeleteFunc(slices.Clone(all), func(address string) bool { return address == own })...)
	}
	for _, u := range l.list() {
		u.mu.Lock()
		for _, address := range u.hints[region] {
			if !slices.Contains(all, address) {
				all = append(all, address)
			}
		}
		u.mu.Unlock()
	}
	return all
}

// redialMoved dials the regions that are not connected and have a new address. New hints only end
// a pause, so that a peer cannot keep interrupting the attempts to reach another one.
func (l *Uplinks) redialMoved() {
	for _, u := range l.list() {
		p, all := l.peers.Find(u.Peer.ID), l.addresses(u.Peer.ID)
		u.mu.Lock()
		before := u.dialed
		u.dialed = all
		u.mu.Unlock()
		fresh := slices.IndexFunc(all, func(address string) bool { return !slices.Contains(before, address) })
		switch {
		case p == nil || fresh < 0 || !u.ended():
		case slices.Contains(p.DialAddresses(), all[fresh]):
			u.link.Redial()
		default:
			u.link.Retry()
		}
	}
}

// hostedAt returns the address of this server's replica of a group, or "". The link prefers it, because that replica stays
// reachable whichever region is lost.
func (l *Uplinks) hostedAt(p *peering.Peer) string {
	if p == nil || l.cfg.HostedAt == nil {
		return ""
	}
	return l.cfg.HostedAt(p.Doc)
}
