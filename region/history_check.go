package region

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/node"
	"supercluster/region/noderpc"
	"supercluster/region/roster"
	"supercluster/region/wire"
)

const (
	// stateWait is how long a new connection waits for this node's state to open.
	stateWait = time.Second
	statePoll = 5 * time.Millisecond
	// announceWait is how long a node that is about to be ready waits for the others to note that.
	announceWait = 500 * time.Millisecond

	historiesHint = "see docs/operations/runbook.md, \"Nodes have different histories\""
)

// historyCheck keeps nodes with different histories from connecting (ADR 0035).
type historyCheck struct {
	r *Region
	// beginning describes the node while it asks the others whether it may begin.
	beginning atomic.Pointer[roster.History]
}

func (c *historyCheck) describe() roster.History {
	p := c.r.parts.Load()
	if p == nil {
		if h := c.beginning.Load(); h != nil {
			return *h
		}
		return roster.History{Stage: roster.StageNew} // it is about to end
	}
	h := p.folder.History().Describe()
	h.Serving = c.wasReady() && p.node.Leaderless() == 0
	return h
}

func (c *historyCheck) wasReady() bool {
	select {
	case <-c.r.caughtUp:
		return true
	default:
		return false
	}
}

// Own implements wire.Histories.
func (c *historyCheck) Own() []byte { return encode(c.describe()) }

// Check implements wire.Histories.
func (c *historyCheck) Check(ctx context.Context, m wire.Meeting) error {
	p := c.r.parts.Load()
	if p == nil {
		return errStarting
	}
	own, theirs := c.describe(), roster.History{}
	if m.History == nil { // only the calls that precede a join or a start have none
		if m.Kind == wire.KindGuest || m.Kind == wire.KindNode {
			return nil
		}
		return fault.New(fault.Denied, "node %q did not tell its history", m.Node).WithHint("upgrade that node; see docs/operations/upgrade.md")
	}
	if err := decode(m.History, &theirs); err != nil {
		return err
	}
	if theirs.Replica == 0 {
		return fault.New(fault.Unavailable, "node %q is waiting for another member to confirm that it can start", m.Node)
	}
	if own.Differs(&theirs) {
		return c.otherHistory(ctx, p, m, &own, &theirs)
	}
	if m.Kind == wire.KindGuest {
		return nil
	}
	if err := c.checkMemory(ctx, p, m.Node, &own, &theirs); err != nil || m.Refused {
		return err
	}
	if own.Stage == roster.StageNew && m.Dialed {
		if err := p.folder.History().Bind(theirs.HistoryID); err != nil {
			return err
		}
	}
	// With a full disk the node loses only this means to recognize an old copy.
	_ = p.folder.History().Meet(&theirs, p.folder.Roster())
	return nil
}

// announce tells the members that this node has caught up. The others learn it when they connect.
func (c *historyCheck) announce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, c.r.timeout().Extend(announceWait, 0.5))
	defer cancel()
	var calls sync.WaitGroup
	for _, name := range c.r.wire.Alive() {
		if name != c.r.cfg.Node {
			calls.Go(func() { _, _ = c.r.wire.Call(ctx, name, noderpc.Started, c.Own()) })
		}
	}
	calls.Wait()
}

// serveStarted answers announce.
func (c *historyCheck) serveStarted(ctx context.Context, from string, history []byte) ([]byte, error) {
	return nil, c.Check(ctx, wire.Meeting{Node: from, Kind: wire.KindNode, History: history})
}

// askTerms implements node.Config.Terms.
func (c *historyCheck) askTerms(ctx context.Context, name string) ([]byte, error) {
	return c.r.wire.Call(ctx, name, noderpc.Terms, nil)
}

// tellTerms answers askTerms.
func (c *historyCheck) tellTerms(context.Context, string, []byte) ([]byte, error) {
	p := c.r.parts.Load()
	if p == nil {
		return nil, errStarting
	}
	return p.node.Terms()
}

// otherHistory rejects a node with another history. If both regions serve, and this one was founded
// later with the other node on its list of founders, this node ends: its first start would have
// been rejected had the other node answered then.
func (c *historyCheck) otherHistory(ctx context.Context, p *parts, m wire.Meeting, own, theirs *roster.History) error {
	region, self := c.r.cfg.Region, c.r.cfg.Node
	if m.Dialed && m.Kind != wire.KindGuest && theirs.Serving && theirs.Since < own.Since && slices.Contains(own.Founders, m.Node) {
		if seen, err := p.awaitKnows(ctx, m.Node); err == nil && !seen {
			c.r.members.end(fault.New(fault.Conflict, "region %q already existed when this node bootstrapped it again: node %q serves the original region", region, m.Node).
				WithHint("keep the nodes of the second region stopped; to add one to the original region, move its data directory away and run `supercluster join`"))
		}
	}
	why := "one of them was a member before and lost its state, because its disk was lost or restored"
	switch {
	case own.OtherFounders(theirs):
		why = "their founders are " + strings.Join(own.Founders, ", ") + " and " + strings.Join(theirs.Founders, ", ")
	case own.Origin != theirs.Origin:
		why = "they were not restored from the same backup with the same members"
	}
	return fault.New(fault.Denied, "nodes %q and %q have different histories of region %q: %s", self, m.Node, region, why).WithHint(historiesHint)
}

// checkMemory rejects a connection if one of the nodes has lost what it had acknowledged, or if the
// other one was in a region of this name before this history began.
func (c *historyCheck) checkMemory(ctx context.Context, p *parts, name string, own, theirs *roster.History) error {
	switch {
	case own.Stage == roster.StageNew:
		return nil // only the other node can tell
	case theirs.Stage == roster.StageNew:
		seen, err := p.awaitKnows(ctx, name)
		if _, met := own.LastMet(theirs.Replica); met || seen {
			return fault.New(fault.Denied, "node %q was a member of region %q before and lost its state: its disk was lost, or restored a second time", name, c.r.cfg.Region).
				WithHint("stop node %s and recover its data directory", name)
		}
		return err
	case own.Forgot(theirs):
		err := fault.New(fault.Corrupt, "data directory %s is older than the state that this node acknowledged: node %q has seen a later start of this node", c.r.cfg.DataDir, name).
			WithHint(node.OlderFolderHint)
		// If a majority of old copies already serves, it is the other node that stays out.
		if theirs.Serving || !c.wasReady() {
			c.r.members.end(err)
		}
		return err
	case theirs.Forgot(own):
		// Old copies have formed a majority without this replica. Its host keeps it, and joins them with a new one.
		if c.r.cfg.Group != nil && theirs.Serving && !own.Serving {
			c.r.members.end(fault.Wrap(fault.Corrupt, node.ErrOthersRolledBack, "node %q has forgotten one of its starts", name))
		}
		return fault.New(fault.Denied, "the data directory of node %q is older than the state that the node acknowledged", name).
			WithHint("recover its latest data directory, or run `supercluster members replace %s`", name)
	case theirs.Stage == roster.StageUpgraded && theirs.ID == "":
		return c.checkVeteran(ctx, p, name, own)
	}
	return nil
}

// checkVeteran checks a node that has been ready under an earlier version, and has no history id.
// A founder writes its record when it is first ready, so if this history lacks the record, that was
// in another history. An upgraded folder never rejects a node for this: it may just be behind.
func (c *historyCheck) checkVeteran(ctx context.Context, p *parts, name string, own *roster.History) error {
	member := p.folder.Roster().Named(name)
	if own.Stage != roster.StageUsed || member == nil || member.Joined() {
		return nil
	}
	if seen, err := p.awaitKnows(ctx, name); seen || err != nil {
		return err
	}
	return fault.New(fault.Denied, "nodes %q and %q have different histories of region %q: %s was a member before, but the region has no record of it",
		c.r.cfg.Node, name, c.r.cfg.Region, name).WithHint(historiesHint)
}

// awaitKnows is knows for a node that may still be opening its state.
func (p *parts) awaitKnows(ctx context.Context, name string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, stateWait)
	defer cancel()
	for {
		if seen, err := p.knows(name); err == nil {
			return seen, nil
		}
		if !lifecycle.Sleep(ctx, statePoll) {
			return false, errStarting
		}
	}
}
