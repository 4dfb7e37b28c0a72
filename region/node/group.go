package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/roster"
)

// changeTime bounds one read or change of the membership. Dragonboat takes no other change until one that was lost has timed out.
const changeTime = 2 * time.Second

// useHost calls fn while Dragonboat's host is open.
func (n *Node) useHost(ctx context.Context, what string, fn func(context.Context) error) error {
	n.hostMu.RLock()
	defer n.hostMu.RUnlock()
	if !n.hostOpen {
		return fault.New(fault.Unavailable, "this node is starting or stopping").WithHint("retry on another node")
	}
	ctx, cancel := context.WithTimeout(ctx, n.timeout().Extend(changeTime, 1))
	defer cancel()
	if err := fn(ctx); err != nil {
		return fault.Wrap(fault.Unavailable, err, "the members of the Raft group could not be %s", what).WithHint(quorumHint)
	}
	return nil
}

func (n *Node) setHostOpen(open bool) {
	n.hostMu.Lock()
	defer n.hostMu.Unlock()
	n.hostOpen = open
}

// Group reads the membership of the Raft group. It is a linearizable read, so the state is up to date afterwards.
func (n *Node) Group(ctx context.Context) (g roster.Group, err error) {
	err = n.useHost(ctx, "read", func(ctx context.Context) error {
		m, err := n.host.SyncGetShardMembership(ctx, shard)
		if err == nil {
			g = roster.Group{
				Change: m.ConfigChangeID, Voters: slices.Sorted(maps.Keys(m.Nodes)),
				NonVoters: slices.Sorted(maps.Keys(m.NonVotings)), Removed: slices.Sorted(maps.Keys(m.Removed)),
			}
		}
		return err
	})
	return g, err
}

// Change changes the Raft group, if this node leads and the group still is g. After an error the change may yet happen. A leader that is
// to be removed hands leadership over instead.
func (n *Node) Change(ctx context.Context, g roster.Group, s roster.Step) error {
	return n.useHost(ctx, "changed", func(ctx context.Context) error {
		switch id, host := s.Member.Replica, hostID(s.Member.Host()); {
		case s.Action == roster.Add:
			return n.host.SyncRequestAddNonVoting(ctx, shard, id, host, g.Change)
		case s.Action == roster.Promote:
			return n.host.SyncRequestAddReplica(ctx, shard, id, host, g.Change)
		case s.Action != roster.Remove:
			return fault.New(fault.Internal, "%q is not a valid Raft membership change", s.Action)
		case id == n.cfg.Folder.Replica():
			n.Hold(ctx)
			n.handOver()
			return nil
		default:
			return n.host.SyncRequestDeleteReplica(ctx, shard, id, g.Change)
		}
	})
}

// Received is how many bytes of its last snapshot this node has got from the leader.
func (n *Node) Received() uint64 { return n.received.Load() }

// successors lists the voters to which leadership can be handed over; those that are leaving only if there is no other.
func (n *Node) successors() []roster.Member {
	var staying, leaving []roster.Member
	members := n.cfg.Folder.Roster()
	for _, name := range n.cfg.Reachable() {
		switch m := members.Named(name); {
		case m == nil || m.Role != roster.Voter:
		case m.Leaving:
			leaving = append(leaving, *m)
		default:
			staying = append(staying, *m)
		}
	}
	if len(staying) == 0 {
		return leaving
	}
	return staying
}
