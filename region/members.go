package region

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/wire"
)

const (
	// rosterEvery is how often a node looks for a new roster in its state, and the leader for a step to take.
	rosterEvery = 100 * time.Millisecond
	// askEvery is how often a node that is not up to date asks others for the roster, and how long it waits for them.
	askEvery = time.Second
)

// Members changes the members of a region. Any node takes a request and hands it to the leader, which records it in the roster and then
// brings the Raft group there step by step (ADR 0032).
type Members struct {
	r *Region
	// turn is held by the leader from reading the roster to writing it.
	turn chan struct{}
	// adopting orders the rosters that this node takes.
	adopting sync.Mutex
	// ended has the error with which the node must stop.
	ended chan error
	// stepped is called after each step of the leader; of tests.
	stepped func(context.Context, roster.Step)
	// admittedAt has the time at which this node last admitted each name to its group.
	admittedAt sync.Map
}

func newMembers(r *Region) *Members {
	m := &Members{r: r, turn: make(chan struct{}, 1), ended: make(chan error, 1)}
	r.wire.Handle(noderpc.Report, m.tellReport)
	r.wire.Handle(noderpc.Change, m.serveChange)
	r.wire.HandleGuests(m.serveGuest)
	return m
}

// Members gives what changes the members of the region.
func (r *Region) Members() *Members { return r.members }

func rosterKey() record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindMember, Scope: record.ScopeRegion, Name: "roster"}
}

// readJSON decodes a record into v and gives the revision of its last change; 0 when there is none.
func (p *parts) readJSON(k record.Key, v any) (uint64, error) {
	rec, found, _, err := p.store.Get(k, 0)
	if err != nil || !found {
		return 0, err
	}
	return rec.ModifyRevision, decode(rec.Value, v)
}

func decode(data []byte, v any) error {
	if err := json.Unmarshal(data, v); err != nil {
		return fault.Wrap(fault.Invalid, err, "malformed membership message")
	}
	return nil
}

func encode(v any) []byte {
	data, _ := json.Marshal(v) // only structs of strings and numbers
	return data
}

// address is where this node reaches a member. The configuration counts for founders only: for a node that joined it may still have the
// address of the one that had the name before.
func (m *Members) address(member roster.Member) string {
	if configured := m.r.cfg.Members[member.Name]; configured != "" && !member.Joined() {
		return configured
	}
	return member.Address
}

// connect has the Raft port talk to the members of a roster.
func (m *Members) connect(list *roster.Roster) { m.r.wire.SetMembers(m.peers(list), list.Version > 0) }

func (m *Members) peers(list *roster.Roster) map[string]wire.Peer {
	peers := map[string]wire.Peer{}
	for _, member := range list.Current() {
		peer := wire.Peer{Address: m.address(member)}
		if member.Joined() {
			peer.Replica = member.Replica
		}
		peers[member.Name] = peer
	}
	return peers
}

// adopt takes a committed roster, if it is newer than that of the data folder.
func (m *Members) adopt(p *parts, list *roster.Roster) {
	m.adopting.Lock()
	defer m.adopting.Unlock()
	if have := p.folder.Roster(); list.Origin != have.Origin || list.Version <= have.Version {
		return
	}
	if !list.Has(p.folder.Replica()) {
		m.end(p.folder.Retire())
	} else if err := p.folder.SetRoster(list); err != nil {
		m.end(err)
	} else {
		m.connect(list)
	}
}

func (m *Members) end(err error) {
	select {
	case m.ended <- err:
	default:
	}
}

// adoptStored takes the roster of this node's state, and reports whether that could be read.
func (m *Members) adoptStored(p *parts) bool {
	var list roster.Roster
	_, err := p.readJSON(rosterKey(), &list)
	if err == nil {
		m.adopt(p, &list)
	}
	return err == nil
}

// follow keeps the roster of this node current until ctx ends or the node is removed. The log alone is not enough: a removed node gets
// no more entries, and one that was away may not know the leader that sends them.
func (m *Members) follow(ctx context.Context, p *parts) error {
	tick := time.NewTicker(rosterEvery)
	defer tick.Stop()
	var seen uint64 // revision of the system shard
	for asked := time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case err := <-m.ended:
			return err
		case <-tick.C:
		}
		if at, ok := p.store.Published(); ok && at.Positions.System != seen && m.adoptStored(p) {
			seen = at.Positions.System
		}
		if p.self().Leaving || p.age() > m.r.timeout().Extend(2*refreshEvery, 1) && time.Since(asked) > askEvery {
			m.askAround(ctx, p)
			asked = time.Now()
		}
	}
}

// self is this node in the roster, which always has it.
func (p *parts) self() roster.Member { return *p.folder.Roster().Replica(p.folder.Replica()) }

// Role is that of this node; empty before it runs.
func (m *Members) Role() roster.Role {
	if p := m.r.parts.Load(); p != nil {
		return p.self().Shown()
	}
	return ""
}

// rosterRequest names who asks for the roster.
type rosterRequest struct {
	Origin  uint64 `json:"origin"`
	Replica uint64 `json:"replica"`
}

// askAround asks the members, and the addresses of the configuration, for their rosters.
func (m *Members) askAround(ctx context.Context, p *parts) {
	ctx, cancel := context.WithTimeout(ctx, m.r.timeout().Extend(askEvery, 1))
	defer cancel()
	have := p.folder.Roster()
	names := map[string]string{} // by address
	for name, address := range m.r.cfg.Members {
		if !slices.Contains(have.Vacated, address) {
			names[address] = name
		}
	}
	for _, member := range have.Current() {
		names[m.address(member)] = member.Name
	}
	maps.DeleteFunc(names, func(_, name string) bool { return name == m.r.cfg.Node })
	var asked sync.WaitGroup
	for address, name := range names {
		asked.Go(func() {
			var list roster.Roster
			answer, err := m.r.wire.CallAsGuest(ctx, name, address, noderpc.Roster, encode(rosterRequest{have.Origin, p.folder.Replica()}))
			if err == nil && decode(answer, &list) == nil && list.Version > have.Version {
				m.adopt(p, &list)
				cancel()
			}
		})
	}
	asked.Wait()
}

// serveGuest answers a node that joins, or asks for the roster. Who is no member gets a roster without members.
func (m *Members) serveGuest(ctx context.Context, g wire.Guest) ([]byte, error) {
	p := m.r.parts.Load()
	switch {
	case p == nil:
		return nil, errStarting
	case m.r.cfg.Group != nil && g.Method == noderpc.GroupIdentity:
		return m.r.cfg.Group.Identity, nil
	case m.r.cfg.Group != nil && g.Method == noderpc.Join:
		return m.serveGroupJoin(ctx, g)
	case g.Method == noderpc.Join:
		return m.serveJoin(ctx, p, g)
	case g.Method != noderpc.Roster:
		return nil, fault.New(fault.Unsupported, "non-members cannot call method %d", g.Method)
	}
	var req rosterRequest
	if err := decode(g.Payload, &req); err != nil {
		return nil, err
	}
	list := p.folder.Roster()
	if req.Origin != list.Origin || req.Replica >= list.Next {
		return nil, fault.New(fault.NotFound, "replica %d is unknown to this node", req.Replica)
	}
	if !list.Has(req.Replica) {
		return encode(roster.Roster{Origin: list.Origin, Version: list.Version}), nil
	}
	if err := g.Proves(m.address(*list.Replica(req.Replica))); err != nil {
		return nil, err
	}
	return encode(list), nil
}
