package recovery

import (
	"context"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
)

// Only the leader has links, so the other nodes adopt its findings. A call of noderpc.Recovery and its response are one
// byte each.

// The events that a node reports.
const (
	nothing      byte = 0
	contradicted byte = 1 // a client has other data than the region
	written      byte = 2 // a client has changed the region's configuration
	accepted     byte = 3 // an operator has accepted the region's data
)

// The responses of the leader.
const (
	leaderPending     byte = 0
	leaderUnconfirmed byte = 1
	leaderConfirmed   byte = 2
	leaderWritten     byte = 3
)

// Handle serves noderpc.Recovery.
func (g *Gate) Handle(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	if len(payload) != 1 {
		return nil, fault.New(fault.Invalid, "the recovery event is malformed")
	}
	if !lifecycle.Await(ctx, g.loaded) {
		return nil, ctx.Err()
	}
	g.note(payload[0])
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.checked < g.doubts:
		return []byte{leaderPending}, nil
	case g.confirmed:
		return []byte{leaderConfirmed}, nil
	case g.written && !g.contradicted:
		return []byte{leaderWritten}, nil
	}
	return []byte{leaderUnconfirmed}, nil
}

// note handles an event. After a write, a client that differs from the region may simply be behind it, so the region
// compares only protection, unless it has already found one.
func (g *Gate) note(event byte) {
	g.update(func() {
		if event == contradicted && !g.contradicted && !g.confirmed {
			g.contradicted = true
			g.here.Log.Error(unconfirmedSummary, "command", linksCommand)
		}
		g.confirmed = g.confirmed || event == accepted
		g.written = g.written || event == written
	})
}

// announce passes an event to the leader.
func (g *Gate) announce(ctx context.Context, event byte) error {
	leads, _ := g.here.Store.Leads()
	if leads || event != written {
		g.note(event)
	}
	if leads {
		return nil
	}
	_, err := g.callLeader(ctx, event)
	return err
}

func (g *Gate) callLeader(ctx context.Context, event byte) (byte, error) {
	ctx, cancel := context.WithTimeout(ctx, otherPeersWithin)
	defer cancel()
	reply, err := g.here.Store.Call(ctx, g.here.Store.Leader(), noderpc.Recovery, []byte{event})
	if err != nil || len(reply) != 1 || reply[0] == leaderPending {
		return leaderPending, err
	}
	_, err = g.here.Store.Linearize(ctx) // this node needs what the leader has learned
	return reply[0], err
}

// askLeader returns the result of the leader's last consultation, if that has ended.
func (g *Gate) askLeader(ctx context.Context) (confirmed, done bool) {
	event := nothing
	g.mu.Lock()
	if g.contradicted { // the leader may have changed
		event = contradicted
	}
	g.mu.Unlock()
	reply, err := g.callLeader(ctx, event)
	if err == nil && reply == leaderWritten {
		g.note(written)
	}
	return reply == leaderConfirmed, err == nil && reply != leaderPending
}
