package region

import (
	"context"
	"time"

	"supercluster/region/node"
	"supercluster/region/roster"
	"supercluster/region/wire"
)

// probe asks a member whether its region knows this node.
func (r *Region) probe(ctx context.Context, member string) (node.ProbeResult, error) {
	w, history, err := r.wire.ProbeHistory(ctx, member)
	if other := r.check.otherRegion(w, history); other != nil {
		return node.ProbeFailed, other
	}
	switch {
	case err != nil:
		return node.ProbeFailed, err
	case w.Known && w.Unsure:
		return node.ProbeStarting, nil
	case w.Known:
		return node.ProbeKnown, nil
	case w.Restored:
		return node.ProbeRestored, nil
	case w.Unsure:
		return node.ProbeUnsure, nil
	default:
		return node.ProbeNew, nil
	}
}

// otherRegion returns an error if a probe shows that the member and this node will never form one
// region, and the member's own answer does not say so.
func (c *historyCheck) otherRegion(w wire.ProbeAnswer, history []byte) error {
	own, theirs := c.describe(), roster.History{}
	restored := own.Origin > 1
	switch {
	case w.Known, w.Restored && !restored:
	case history == nil || decode(history, &theirs) != nil || theirs.Origin == 0:
	case own.OtherFounders(&theirs), restored && own.Origin != theirs.Origin && theirs.Origin > 1:
		return &node.OtherRegionError{Theirs: theirs}
	}
	return nil
}

// sureWithin bounds how long a probe may wait for the leader. The node that probes waits twice as long.
const sureWithin = 500 * time.Millisecond

// probeAnswer answers the probes of other nodes.
func (r *Region) probeAnswer(p *parts) func(ctx context.Context, name string) wire.ProbeAnswer {
	return func(ctx context.Context, name string) wire.ProbeAnswer {
		known, err := p.knows(name)
		switch {
		case err != nil:
			// The state can not be read yet: the region may know the node. A region that was just restored does not.
			return wire.ProbeAnswer{Known: !p.folder.JustRestored(), Unsure: true}
		case known:
			return wire.ProbeAnswer{Known: true}
		case p.folder.Restored() > 0:
			return wire.ProbeAnswer{Restored: true}
		}
		// This node may have been away when the other one came: the region may know it all the same.
		ctx, cancel := context.WithTimeout(ctx, r.timeout().Extend(sureWithin, 1))
		defer cancel()
		if p.node.Linearize(ctx) != nil {
			return wire.ProbeAnswer{Unsure: true}
		}
		known, err = p.knows(name)
		return wire.ProbeAnswer{Known: known, Unsure: err != nil}
	}
}

// knows reports whether this node's state has seen a node with its present replica id: a restored region has seen none of its members.
func (p *parts) knows(name string) (bool, error) {
	_, found, _, err := p.store.Get(NodeKey(name), 0)
	if err != nil {
		return false, err
	}
	n, ok := p.nodeRecord(name)
	return found && (!ok || n.GetReplica() == p.folder.Members()[name]), nil
}

// hasSeen is knows, and false while the state can not be read.
func (p *parts) hasSeen(name string) bool {
	seen, err := p.knows(name)
	return err == nil && seen
}
