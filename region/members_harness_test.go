package region

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"supercluster/chaos/crashfs"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/region/roster"
	"supercluster/region/wire"
	"supercluster/test/testutil/wait"
)

// patience bounds every wait for a change of members on a crowded machine.
const patience = 60 * time.Second

// site is a region in one process whose members change. Its disks lose what was not synced, and all votes and leaders are checked.
type site struct {
	t       *testing.T
	random  *rand.Rand
	tune    func(*Region)
	tuning  Tuning
	configs map[string]Config // of the newest machine of each name

	mu      sync.Mutex
	running map[string]*machine
	votes   map[[2]uint64]uint64 // by term and voter
	leaders map[uint64]uint64    // by term
	acked   []string
}

// machine is one run of a node.
type machine struct {
	*member
	disk *crashfs.Disk
	dark atomic.Bool // nobody hears it any more
	cut  atomic.Bool // its disk keeps nothing more
}

func (m *machine) Frame(string, string, wire.Kind) wire.Fault { return wire.Fault{Drop: m.dark.Load()} }

func (m *machine) Dial(string, string, wire.Kind) error {
	if m.dark.Load() {
		return errors.New("no power")
	}
	return nil
}

func newSite(t *testing.T, seed uint64) *site {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	s := &site{
		t: t, random: rand.New(rand.NewPCG(seed, 29)), tuning: Tuning{SnapshotEvery: 20, LogTail: 5}, configs: map[string]Config{},
		running: map[string]*machine{}, votes: map[[2]uint64]uint64{}, leaders: map[uint64]uint64{},
	}
	t.TempDir() // removed after the nodes have stopped
	t.Cleanup(func() {
		for _, m := range s.machines() {
			m.cancel()
		}
		for _, m := range s.machines() {
			s.ended(m)
		}
	})
	return s
}

// found starts the founders, and waits until all have their records.
func (s *site) found(names ...string) *site {
	addresses := map[string]string{}
	for _, name := range names {
		addresses[name] = freeAddress(s.t)
	}
	for _, name := range names {
		cfg := s.newConfig(name)
		cfg.Members, cfg.Bootstrap = addresses, true
		s.configs[name] = cfg
		s.start(name)
	}
	s.await("the founders", func() bool {
		return !slices.ContainsFunc(s.machines(), func(m *machine) bool {
			return slices.ContainsFunc(m.Nodes(), func(n regioninfo.NodeStatus) bool { return n.FeatureLevel == 0 })
		})
	})
	return s
}

func (s *site) newConfig(name string) Config {
	return Config{
		Region: "dc1", Node: name, Members: map[string]string{name: freeAddress(s.t)}, DataDir: filepath.Join(s.t.TempDir(), name), Log: testLog(name),
	}
}

func (s *site) start(name string) *machine {
	cfg := s.configs[name]
	m := &machine{disk: crashfs.New(cfg.DataDir, "raft", "state")}
	cfg.Faults, cfg.Tuning, cfg.State = m, s.tuning, StateTuning{FS: m.disk.State(), DiskEvery: 100 * time.Millisecond}
	cfg.Tuning.FS = m.disk.Log()
	cfg.Tuning.Sent = func(messages []raftpb.Message) {
		if !m.dark.Load() {
			s.witness(messages)
		}
	}
	r, err := New(cfg)
	s.must(err)
	r.wire.HandleGuests(func(ctx context.Context, g wire.Guest) ([]byte, error) {
		answer, err := r.members.serveGuest(ctx, g)
		if m.dark.Load() {
			return nil, errStarting
		}
		return answer, err
	})
	if s.tune != nil {
		s.tune(r)
	}
	m.member = runRegion(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running[name] = m
	return m
}

// witness fails the test at a second leader of a term, or a second vote of a replica in one.
func (s *site) witness(messages []raftpb.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range messages {
		vote := m.To
		switch {
		case m.Type == raftpb.Replicate, m.Type == raftpb.Heartbeat:
			if other := s.leaders[m.Term]; other != 0 && other != m.From {
				s.t.Errorf("replicas %d and %d lead in term %d", other, m.From, m.Term)
			}
			s.leaders[m.Term] = m.From
		case m.Type == raftpb.RequestVote:
			vote = m.From
			fallthrough
		case m.Type == raftpb.RequestVoteResp && !m.Reject:
			if other := s.votes[[2]uint64{m.Term, m.From}]; other != 0 && other != vote {
				s.t.Errorf("replica %d votes for %d and %d in term %d", m.From, other, vote, m.Term)
			}
			s.votes[[2]uint64{m.Term, m.From}] = vote
		}
	}
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) machines() (all []*machine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.running)) {
		all = append(all, s.running[name])
	}
	return all
}

func (s *site) names() (all []string) {
	for _, m := range s.machines() {
		all = append(all, m.cfg.Node)
	}
	return all
}

func (s *site) node(name string) *machine {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running[name]
}

// ended waits for the end of a node, and reports whether that was its removal.
func (s *site) ended(m *machine) (removed bool) {
	s.t.Helper()
	err := m.wait(s.t, patience)
	removed = err != nil && strings.Contains(err.Error(), "was removed from region")
	if err != nil && !removed {
		s.t.Errorf("node %s: %v\n%s", m.cfg.Node, err, s.describe())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, m.cfg.Node)
	return removed
}

// cutPower ends nodes at one instant, and leaves in their folders what a disk may have kept.
func (s *site) cutPower(names ...string) {
	s.t.Helper()
	var disks []*crashfs.Disk
	identities := map[string][]byte{} // crashfs does not see this file, which is synced at each change
	for _, name := range names {
		m := s.node(name)
		s.await("the state of "+name, func() bool {
			p := m.parts.Load()
			if p == nil {
				return len(m.done) > 0
			}
			_, open := p.store.Published()
			return open || len(m.done) > 0
		})
	}
	for _, name := range names {
		m := s.node(name)
		m.dark.Store(true)
		data, err := os.ReadFile(filepath.Join(m.cfg.DataDir, "identity.json"))
		s.must(err)
		disks, identities[name] = append(disks, m.disk), data
	}
	crashfs.Cut(disks...)
	for _, name := range names {
		s.node(name).cut.Store(true)
		s.node(name).cancel()
	}
	for i, name := range names {
		dir := s.node(name).cfg.DataDir
		s.ended(s.node(name))
		_, err := disks[i].Left(dir+".left", crashfs.Keep(s.random.IntN(3)), s.random)
		s.must(errors.Join(err, os.RemoveAll(dir), os.Rename(dir+".left", dir), os.WriteFile(filepath.Join(dir, "identity.json"), identities[name], 0o600)))
	}
}

func (s *site) reboot(names ...string) {
	s.t.Helper()
	s.cutPower(names...)
	for _, name := range names {
		s.start(name)
	}
}

func (s *site) describe() string {
	var b strings.Builder
	for _, m := range s.machines() {
		st := m.Status()
		fmt.Fprintf(&b, "%s: replica %d, leader %q, term %d, applied %d, members %s", st.Node, st.Replica, st.Leader, st.Term, st.Applied, m.shown())
		if len(m.done) > 0 {
			fmt.Fprintf(&b, ", ended: %v", m.wait(s.t, time.Second))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func (s *site) await(what string, ok func() bool) {
	s.t.Helper()
	if !wait.Until(patience, 20*time.Millisecond, ok) {
		s.t.Fatalf("not in time: %s\n%s", what, s.describe())
	}
}

// ask makes a request of any node until the answer is final. Nodes that have just started count as away for a moment.
func (s *site) ask(do func(context.Context, *Members) error) (err error) {
	s.t.Helper()
	s.await("an answer", func() bool {
		all := s.machines()
		err = do(s.t.Context(), all[rand.IntN(len(all))].Members())
		return err == nil || !fault.KindOf(err).Retryable() && !strings.Contains(err.Error(), "must recover first")
	})
	return err
}

// invite gives a token; nil when the node needs none.
func (s *site) invite(name, replaces string) *roster.Token {
	s.t.Helper()
	var made Invitation
	s.must(s.ask(func(ctx context.Context, m *Members) (err error) {
		made, err = m.Invite(ctx, "test", name, replaces, false)
		return err
	}))
	if made.Token == "" {
		return nil
	}
	token, err := roster.ParseToken(made.Token)
	s.must(err)
	return token
}

func (s *site) useToken(cfg Config, token *roster.Token) error {
	s.t.Helper()
	return s.ask(func(context.Context, *Members) error {
		_, err := Join(within(s.t, 5*time.Second), cfg, token)
		if err == nil {
			s.configs[cfg.Node] = cfg
		}
		return err
	})
}

func (s *site) join(name, replaces string) {
	s.t.Helper()
	s.must(s.useToken(s.newConfig(name), s.invite(name, replaces)))
	s.start(name)
}

func (s *site) remove(name string) error {
	s.t.Helper()
	return s.ask(func(ctx context.Context, m *Members) error { return m.Remove(ctx, "test", name) })
}

// shown lists the members that a node knows: voters by name, others as name:role.
func (m *machine) shown() string {
	p := m.parts.Load()
	if p == nil {
		return ""
	}
	var all []string
	for _, n := range p.folder.Roster().Members {
		all = append(all, strings.TrimSuffix(n.Name+":"+string(n.Shown()), ":voter"))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// settle waits until all running nodes show some members, as the Raft group has them.
func (s *site) settle(want ...string) {
	s.t.Helper()
	text := strings.Join(slices.Sorted(slices.Values(want)), " ")
	s.await("members "+text, func() bool {
		return !slices.ContainsFunc(s.machines(), func(m *machine) bool {
			if m.shown() != text {
				return true
			}
			g, err := m.parts.Load().node.Group(within(s.t, 500*time.Millisecond))
			return err != nil || len(g.NonVoters) != strings.Count(text, ":") || len(g.Voters)+len(g.NonVoters) != len(want)
		})
	})
}

func (s *site) leader() (name string) {
	s.t.Helper()
	s.await("a leader", func() bool {
		return slices.ContainsFunc(s.machines(), func(m *machine) bool { name = m.cfg.Node; return m.Status().Leader == name })
	})
	return name
}

// write writes through all nodes until verify, which then finds each acknowledged write on every node, and their states equal.
func (s *site) write() (verify func()) {
	ctx, stop := context.WithCancel(s.t.Context())
	var writing sync.WaitGroup
	s.t.Cleanup(writing.Wait)
	for writer := range 2 { // each waits for its answer, so a slow machine gets fewer writes
		writing.Go(func() {
			for i := writer; ctx.Err() == nil; i++ {
				time.Sleep(20 * time.Millisecond)
				if all := s.machines(); len(all) > 0 {
					s.writeOne(ctx, all[i%len(all)], fmt.Sprint("k", writer, "-", i))
				}
			}
		})
	}
	return func() {
		s.t.Helper()
		s.await("a write", func() bool { return s.writeOne(ctx, s.machines()[0], "last") })
		stop()
		writing.Wait()
		s.await("equal states", func() bool {
			hashes := map[[32]byte]bool{}
			for _, m := range s.machines() {
				h, err := m.StateHash(s.t.Context())
				if hashes[h.State] = true; err != nil {
					return false
				}
			}
			return len(hashes) == 1
		})
		for _, name := range s.acked {
			if got := s.machines()[0].get(s.t, name, record.LevelLocal); got != name {
				s.t.Fatalf("the acknowledged write %s is lost: %s", name, got)
			}
		}
	}
}

func (s *site) writeOne(ctx context.Context, m *machine, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := m.Propose(ctx, putOp(name, name)); err != nil || m.dark.Load() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.acked = append(s.acked, name)
	return true
}

func (s *site) refused(err error, want string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		s.t.Fatalf("got %v, want %q", err, want)
	}
}
