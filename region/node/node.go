package node

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	sm "github.com/lni/dragonboat/v4/statemachine"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// Config is the configuration of a replica.
type Config struct {
	Node   string
	Dev    bool
	Folder *Folder
	// Transport carries Raft messages to members by name. Reachable lists the other members that answer.
	Transport config.TransportFactory
	Reachable func() []string
	// Quiet calls Hold on the other members.
	Quiet func(ctx context.Context)
	// Terms returns the result of Node.Terms on another member.
	Terms func(ctx context.Context, node string) ([]byte, error)
	// Machine is the state of this replica.
	Machine sm.IOnDiskStateMachine
	Tuning  Tuning
	// ElectionTimeout is the setting raft.election-timeout, which extends the other timeouts. Zero means the default.
	ElectionTimeout time.Duration
	// Distant is set if the members are in different regions. Writes then do not wait for earlier ones, and heartbeats are rarer.
	Distant bool

	Log   *slog.Logger
	Meter metric.Meter
}

// Node is one replica of the Raft group. It starts nothing before Run.
type Node struct {
	cfg      Config
	leader   *leaderCell
	grouper  *grouper
	reads    *reads
	host     *dragonboat.NodeHost
	tan      *tanLog
	incoming incoming
	backlog  backlog
	bursts   bursts
	erasure  erasure
	running  chan struct{} // closed when the replica was started

	hostMu   sync.RWMutex // held for reading by useHost
	hostOpen bool
	received atomic.Uint64

	failing sync.Once
	failed  chan struct{}
	failure error
}

// New prepares a replica.
func New(cfg Config) (*Node, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	m, err := newMetrics(cfg.Meter)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, leader: newLeaderCell(cfg.silent),
		running: make(chan struct{}), failed: make(chan struct{}), erasure: erasure{wake: make(chan struct{}, 1)},
	}
	n.leader.timeout = n.timeout()
	n.backlog.timeout = n.timeout()
	n.grouper = newGrouper(cfg.Folder.Replica(), cfg.Folder.Boot(), cfg.Tuning.MaxGroups, cfg.Log, m, n.leader)
	n.reads = newReads(n.leader, m)
	if cfg.Distant {
		n.grouper.pipeline()
		n.reads.addLanes(distantLanes)
	}
	n.tan = newTanLog(n.Fail)
	n.tan.parting = cfg.Folder.Roster().LeavesAlone(cfg.Folder.Replica())
	n.incoming = incoming{dir: cfg.Folder.dir, replica: cfg.Folder.Replica(), durable: &n.tan.durable, fail: n.Fail}
	n.incoming.terms.load(cfg.Folder.dir)
	return n, nil
}

// silent lists the other members that do not answer, in order.
func (c *Config) silent() []string {
	reachable := c.Reachable()
	var names []string
	for name := range c.Folder.Members() {
		if name != c.Node && !slices.Contains(reachable, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Fail stops this replica for an error with which it can not go on. Run returns it. The process must end then: the replica's
// goroutines do not.
func (n *Node) Fail(err error) {
	n.failing.Do(func() {
		n.failure = err
		close(n.failed)
	})
}

// Propose puts one operation into the log and gives its result, also that of an operation that the state refused.
func (n *Node) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	return n.grouper.propose(ctx, op)
}

// Submit is Propose without the wait. Unless it returns an error, it calls done once, from any goroutine. done must neither
// block nor call the node. The operation may stay queued until Flush, so that several share a log entry.
func (n *Node) Submit(ctx context.Context, op record.Op, done func(record.Result, error)) error {
	return n.grouper.submit(&pending{op: op, ctx: ctx, notify: done})
}

// Flush has the submitted operations proposed.
func (n *Node) Flush() { n.grouper.flush() }

// ProposeRaw puts bytes into the log as they are and does not wait. It is for tests of entries that no version writes.
func (n *Node) ProposeRaw(command []byte) error {
	<-n.running
	_, err := n.grouper.log.propose(command, defaultTimeout)
	return err
}

// Linearize waits until the state of this node has every write that was acknowledged before the call.
func (n *Node) Linearize(ctx context.Context) error { return n.reads.linearize(ctx) }

// Age is the time since this node was last known to have every acknowledged write; false when it never was.
func (n *Node) Age() (time.Duration, bool) { return n.reads.age() }

// Run runs the replica until ctx ends or it fails. When ctx ends, a leader hands leadership over first.
func (n *Node) Run(ctx context.Context) error {
	if err := refuseForeignSettings(); err != nil {
		return err
	}
	routeRaftLog(n.cfg.Log)
	defer runningNodes.remove(n)
	if err := n.begin(); err != nil {
		return err
	}
	n.leader.begin()
	log := newHostLog(n.host)
	inner, cancel := context.WithCancel(context.Background())
	defer cancel()
	var parts sync.WaitGroup
	parts.Go(func() { n.grouper.run(inner, log) })
	parts.Go(func() { n.reads.run(inner, log) })
	parts.Go(func() { n.snapshotAfterBursts(inner) })
	parts.Go(func() { n.eraseOnRequest(inner) })
	if n.cfg.Folder.self().Joined() {
		parts.Go(func() { n.watchLeader(inner) })
	}
	n.setHostOpen(true)
	close(n.running)
	if !lifecycle.Await(ctx, n.failed) {
		n.leave()
	}
	cancel()
	parts.Wait()
	n.setHostOpen(false)
	return n.close()
}

// begin starts the replica. An error of the log is in n.failure: start does not return then, see tanLog.stopOn.
func (n *Node) begin() error {
	started := make(chan error, 1)
	go func() { started <- n.start() }()
	select {
	case err := <-started:
		return err
	case <-n.failed:
	}
	select {
	case <-started:
	case <-time.After(stuckTime):
	}
	return n.failure
}

// drainTime is how long writes in flight may take while this node stops.
const drainTime = 500 * time.Millisecond

// leave finishes this node's writes and hands leadership over.
func (n *Node) leave() {
	draining, cancel := context.WithTimeout(context.Background(), n.timeout().Extend(drainTime, 0.5))
	defer cancel()
	n.grouper.drain(draining)
	n.handOver()
}

// stuckTime is how long a failed replica may take to close. Its worker may wait for the end of the process.
const stuckTime = time.Second

// close stops Dragonboat. After a failure that may hang, and the failure is returned.
func (n *Node) close() (err error) {
	closed := make(chan error, 1)
	go func() {
		defer func() {
			if cause := recover(); cause != nil {
				closed <- panicFault(n.cfg.Folder.RaftDir(), cause)
			}
		}()
		n.host.Close()
		closed <- syncLog(n.cfg.Folder.RaftDir())
	}()
	select {
	case err = <-closed:
	case <-n.failed:
		select {
		case <-closed:
		case <-time.After(stuckTime):
		}
	}
	select {
	case <-n.failed:
		return n.failure
	default:
		return err
	}
}

// start opens the log and starts the replica.
func (n *Node) start() (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = panicFault(n.cfg.Folder.RaftDir(), cause)
		}
	}()
	name, err := os.Hostname()
	if err == nil {
		err = adoptHost(n.cfg.Folder.RaftDir(), name)
	}
	if err == nil {
		err = checkLog(n.cfg.Folder.RaftDir())
	}
	if err != nil {
		return folderFault(n.cfg.Folder.RaftDir(), err)
	}
	host, err := dragonboat.NewNodeHost(n.hostConfig())
	if err != nil {
		return startFault(n.cfg.Folder.RaftDir(), err)
	}
	if host == nil { // Dragonboat swallows some panics
		return panicFault(n.cfg.Folder.RaftDir(), "the Raft library reported no cause")
	}
	n.host = host
	replicas := map[uint64]string{}
	for name, id := range n.cfg.Folder.id.Members { // the founders; none for a node that joined
		replicas[id] = hostID(name)
	}
	if n.cfg.Folder.Restored() > 0 {
		replicas = nil // they are in the snapshot that the log begins with
	}
	machine := func(uint64, uint64) sm.IOnDiskStateMachine {
		return &guard{
			IOnDiskStateMachine: n.cfg.Machine, tan: n.tan, replica: n.cfg.Folder.Replica(), fail: n.Fail, applied: &n.bursts.recent,
			synced: n.saveTerms,
		}
	}
	runningNodes.add(n)
	var log dragonboat.ReadonlyLogReader
	if err = host.StartOnDiskReplica(replicas, n.cfg.Folder.self().Joined(), machine, n.groupConfig()); err == nil {
		log, err = host.GetLogReader(shard)
	}
	if err != nil {
		host.Close()
		return startFault(n.cfg.Folder.RaftDir(), err)
	}
	n.incoming.watch(log)
	return n.cfg.Folder.begun()
}
