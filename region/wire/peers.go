package wire

import (
	"context"
	"maps"
	"slices"
)

// Peer is a member as this node connects to it.
type Peer struct {
	Address string
	// Replica tells a node that joined from the one that had its name before; 0 for a founder.
	Replica uint64
}

// peers are the members at one time. They are replaced, never changed.
type peers struct {
	links   map[string]*link // one for each other member
	names   []string         // of all members, sorted
	replica uint64           // of this node, as in Peer
	// changed: the members are not just the founders any more.
	changed bool
}

// SetMembers replaces the members, this node included. All connections of those that left or changed are closed.
func (w *Wire) SetMembers(members map[string]Peer, changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old := w.peers.Load()
	next := &peers{links: map[string]*link{}, names: slices.Sorted(maps.Keys(members)), replica: members[w.cfg.Node].Replica, changed: changed}
	var added []*link
	for name, peer := range members {
		if name == w.cfg.Node {
			continue
		}
		l := old.links[name]
		if l == nil || l.at != peer {
			l = newLink(w, name, peer)
			added = append(added, l)
		}
		next.links[name] = l
	}
	w.peers.Store(next)
	for name, l := range old.links {
		if next.links[name] != l {
			l.leave()
		}
	}
	for _, l := range added {
		w.startLink(l)
	}
}

// startLink runs a link while Run does and its peer is a member. The caller holds w.mu.
func (w *Wire) startLink(l *link) {
	if w.running == nil || w.ended {
		return
	}
	ctx, cancel := context.WithCancel(w.running)
	w.group.Go(func() {
		defer cancel()
		defer context.AfterFunc(l.member, cancel)()
		l.run(ctx)
	})
}

// link gives the link to another member; nil for any other name.
func (w *Wire) link(node string) *link { return w.peers.Load().links[node] }

// names lists the members by name.
func (w *Wire) names() []string { return slices.Clone(w.peers.Load().names) }
