package node

import (
	"cmp"
	"os"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
)

// shard is the id of the region's only Raft group. Both revision shards of the store are in it.
const shard = 1

// The tick and the heartbeat interval do not depend on the election timeout. Otherwise, while the setting differs between
// nodes, a leader could send heartbeats too rarely for a follower with a shorter timeout.
const (
	serverTick     = 20 * time.Millisecond // a heartbeat every 40 ms
	devTick        = 5 * time.Millisecond  // the only node elects itself within 50 to 100 ms
	distantTick    = 50 * time.Millisecond
	heartbeatTicks = 2
)

// Sizes. The log keeps the last logTail entries before a snapshot, so that a node that was away for a moment catches up from them.
const (
	snapshotEvery = 50_000
	logTail       = 20_000
	maxLogMemory  = 128 << 20
	maxQueueBytes = 64 << 20
	tanBuffer     = 64 << 10 // of each of Tan's 16 write buffers; a larger update allocates its own
)

// foreignSettings are files in the working directory with which Dragonboat overrides its own internals.
var foreignSettings = []string{"dragonboat-soft-settings.json", "dragonboat-hard-settings.json"}

// refuseForeignSettings refuses to start with such a file: Dragonboat has read it before main.
func refuseForeignSettings() error {
	for _, name := range foreignSettings {
		if _, err := os.Stat(name); err == nil {
			return fault.New(fault.Conflict, "%s in the working directory overrides internal Raft log settings", name).
				WithHint("remove the file, or start the server in another directory")
		}
	}
	return nil
}

// Tuning changes what tests need changed; zero values keep the settings above.
type Tuning struct {
	SnapshotEvery uint64
	LogTail       uint64
	LogMemory     uint64
	MaxGroups     int // of writes in flight
	EraseDelay    time.Duration
	// FS is the file system of the log.
	FS config.IFS
	// Sent is shown the Raft messages that this node sends.
	Sent func([]pb.Message)
}

func (n *Node) timeout() election.Timeout { return election.Timeout(n.cfg.ElectionTimeout) }

func (n *Node) tick() time.Duration {
	if n.cfg.Dev {
		return devTick
	}
	return n.electionTick()
}

// electionTick is the tick in which the election timeout is counted.
func (n *Node) electionTick() time.Duration {
	if n.cfg.Distant {
		return distantTick
	}
	return serverTick
}

// hostConfig is the configuration of Dragonboat's host.
func (n *Node) hostConfig() config.NodeHostConfig {
	log := config.GetTinyMemLogDBConfig()
	log.KVWriteBufferSize = tanBuffer
	return config.NodeHostConfig{
		NodeHostID:          hostID(n.cfg.Folder.self().Host()),
		NodeHostDir:         n.cfg.Folder.RaftDir(),
		RTTMillisecond:      uint64(n.tick().Milliseconds()),
		RaftAddress:         n.cfg.Node,
		RaftEventListener:   n,
		EnableMetrics:       true, // counters of elections and dropped messages, none for each write
		MaxSendQueueSize:    maxQueueBytes,
		MaxReceiveQueueSize: maxQueueBytes,
		Expert: config.ExpertConfig{
			LogDBFactory:        tanFactory{n.tan},
			TransportFactory:    guardedFactory{n.cfg.Transport, n},
			NodeRegistryFactory: members{n.cfg.Folder},
			// ExecShards is stored with the log and can never change.
			Engine: config.EngineConfig{ExecShards: 4, CommitShards: 2, ApplyShards: 2, SnapshotShards: 2, CloseShards: 2},
			LogDB:  log,
			FS:     n.cfg.Tuning.FS,
		},
	}
}

// groupConfig is the configuration of the replica.
func (n *Node) groupConfig() config.Config {
	c := config.Config{
		ShardID:             shard,
		ReplicaID:           n.cfg.Folder.Replica(),
		CheckQuorum:         true,
		PreVote:             true,
		OrderedConfigChange: true,
		ElectionRTT:         uint64((n.timeout().Duration() + n.electionTick() - 1) / n.electionTick()),
		HeartbeatRTT:        heartbeatTicks,
		SnapshotEntries:     snapshotEvery,
		CompactionOverhead:  logTail,
		MaxInMemLogSize:     cmp.Or(n.cfg.Tuning.LogMemory, maxLogMemory),
		// Also after its promotion: Dragonboat panics when it replays the entry that added it otherwise.
		IsNonVoting: n.cfg.Folder.self().Joined(),
	}
	if n.cfg.Tuning.SnapshotEvery > 0 {
		c.SnapshotEntries, c.CompactionOverhead = n.cfg.Tuning.SnapshotEvery, n.cfg.Tuning.LogTail
	}
	return c
}

// LeaderUpdated is called by Dragonboat when the leader changes or is lost.
func (n *Node) LeaderUpdated(info raftio.LeaderInfo) {
	if info.ShardID != shard {
		return
	}
	leader := Leader{Replica: info.LeaderID, Term: info.Term}
	n.incoming.elections.note(leader, time.Now())
	n.leader.set(leader)
	n.grouper.leaderChanged()
	n.reads.wake()
}
