package node

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
)

// What is in a data folder.
const (
	identityName = "identity.json"
	lockName     = "LOCK"
	raftName     = "raft"
	// keysName is a folder in which `supercluster dev` keeps the keys of its region; this package leaves it alone.
	keysName  = "identity"
	stateName = "state"
	// auditName is the default directory of the audit log, which may be a mount point.
	auditName = "audit"
	// GroupName is the directory with the server's replicas of a group, which outlive a restore of its region.
	GroupName = "group"
	// KeptName is the file that marks a replica of a group as having writes which the group may have lost.
	KeptName = "kept.json"
	// socketName is the admin socket, which a server that crashed leaves behind.
	socketName = "admin.sock"

	// folderFormat is the layout of the folder; another one is refused.
	folderFormat = 1
	// rosterFormat is that of a folder whose region has changed its members.
	rosterFormat = 2
)

// FolderConfig names a data folder and the node that it is for.
type FolderConfig struct {
	Dir     string
	Region  string
	Node    string
	Members []string
	// RegionID is the id that the region must have; 0 when the configuration has none.
	RegionID [16]byte
	// Bootstrap allows the first start, on an empty folder; so does Dev. Neither changes anything for a used folder.
	Bootstrap bool
	Dev       bool
	// Refound, if set, allows the first start without Bootstrap once it returns nil, and all members are empty. It requires Probe.
	Refound func() error
	// Standby: the node is not to vote, and so founds no region.
	Standby bool
	// Probe asks a member whether its region knows this node. AnswerProbes is called before the first probe: from then on this node answers
	// the others, with ProbeNew or ProbeRestored, or all would wait for each other.
	Probe        func(ctx context.Context, member string) (ProbeResult, error)
	AnswerProbes func(ProbeResult)
	// Announce, if set, is called before AnswerProbes with what this node tells the others meanwhile.
	Announce func(*roster.History)
	// BeforeFloor, if set, is called before a used folder is changed, unless HistoryFile.ReachedFloor has marked it. An error
	// ends the start.
	BeforeFloor func(context.Context, *Folder) error
	Log         *slog.Logger
	// ElectionTimeout is the setting raft.election-timeout, which extends the other timeouts. Zero means the default.
	ElectionTimeout time.Duration
}

// identity is what identity.json holds.
type identity struct {
	Format  int    `json:"format"`
	Region  string `json:"region"`
	Node    string `json:"node"`
	Replica uint64 `json:"replica"`
	// Boot counts the starts.
	Boot uint64 `json:"boot"`
	// Members are the founders, with their replica ids; none on a node that joined.
	Members map[string]uint64 `json:"members"`
	// RegionID is empty until the region has one.
	RegionID string `json:"region_id,omitempty"`
	// Started: the Raft log exists. If it is missing later, votes that this node gave are lost.
	Started bool `json:"started,omitempty"`
	// Restored is the index at which the log of a restored region begins; 0: the region was not restored.
	Restored uint64 `json:"restored,omitempty"`
	// Claim is that of this node in the roster; empty for a founder. It and the next two are only in rosterFormat.
	Claim string `json:"claim,omitempty"`
	// Roster is the newest one that this node knows.
	Roster *roster.Roster `json:"roster,omitempty"`
	// Removed: this node is no member any more.
	Removed bool `json:"removed,omitempty"`
	// Checksum is over all of the above; folders of the oldest versions have none.
	Checksum string `json:"crc32c,omitempty"`
}

// sum is the checksum of an identity. A boot or replica number that changed on disk would make this node another proposer or voter.
func (id identity) sum() (string, error) {
	id.Checksum = ""
	data, err := json.Marshal(id)
	return fmt.Sprintf("%08x", crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))), err
}

// Folder is a data folder that this process has locked.
type Folder struct {
	dir     string
	lock    *os.File
	history *HistoryFile

	mu sync.Mutex
	id identity
	// roster is read for each Raft message, and so without mu, which is held during a sync.
	roster atomic.Pointer[roster.Roster]
}

// OpenFolder locks a data folder, checks that it belongs to this node and counts the start. An empty folder needs Bootstrap or Dev
// and another member that does not know this node. It waits for that until ctx ends.
func OpenFolder(ctx context.Context, cfg FolderConfig) (*Folder, error) {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, folderFault(cfg.Dir, err)
	}
	lock, err := lockFolder(cfg.Dir)
	if err != nil {
		return nil, err
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	f := &Folder{dir: cfg.Dir, lock: lock}
	if err := f.open(ctx, cfg); err != nil {
		lock.Close()
		return nil, err
	}
	return f, nil
}

func (f *Folder) open(ctx context.Context, cfg FolderConfig) error {
	data, err := os.ReadFile(filepath.Join(f.dir, identityName))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := f.mayBegin(ctx, cfg); err != nil {
			return err
		}
		f.id = identity{Format: folderFormat, Region: cfg.Region, Node: cfg.Node, Members: replicaIDs(cfg.Members)}
		f.id.Replica = f.id.Members[cfg.Node]
	case err != nil:
		return folderFault(f.dir, err)
	default:
		if f.id, err = parseIdentity(f.dir, data); err != nil {
			return err
		}
		if err := f.belongs(cfg); err != nil {
			return err
		}
		if err := f.checkFloor(ctx, cfg); err != nil {
			return err
		}
		if cfg.Bootstrap {
			cfg.Log.Info("the data directory is already initialized: --bootstrap has no effect", "data_dir", f.dir)
		}
		if err := errors.Join(f.dropRestore(), f.dropClaim()); err != nil {
			return err
		}
		if f.id.Restored > 0 && f.id.Boot == restoreBoot {
			if err := mayGoOn(ctx, cfg, f.newHistoryFile().Describe()); err != nil {
				return err
			}
		}
	}
	return f.countStart()
}

func parseIdentity(dir string, data []byte) (identity, error) {
	var id identity
	d := json.NewDecoder(bytes.NewReader(data))
	if err := d.Decode(&id); err != nil {
		return id, fault.Wrap(fault.Corrupt, err, "%s in data directory %s is malformed", identityName, dir).
			WithHint("restore the file; without it, the node must not vote again")
	}
	if id.Format != folderFormat && id.Format != rosterFormat {
		return id, fault.New(fault.Unsupported, "data directory %s has format %d; this version supports %d", dir, id.Format, rosterFormat).
			WithHint("run the version that wrote the data directory")
	}
	sum, err := id.sum()
	if err != nil || id.Checksum != "" && id.Checksum != sum {
		return id, fault.New(fault.Corrupt, "%s in data directory %s is corrupt", identityName, dir).WithHint(replaceHint)
	}
	raw, err := hex.DecodeString(id.RegionID)
	if err != nil || len(raw) != 0 && len(raw) != 16 || id.Replica == 0 || id.Boot == 0 {
		return id, fault.New(fault.Corrupt, "%s in data directory %s is corrupt", identityName, dir).WithHint(replaceHint)
	}
	return id, nil
}

// belongs refuses the folder of another node or region, and one whose contents were lost.
func (f *Folder) belongs(cfg FolderConfig) error {
	id := f.id
	founders := slices.Sorted(maps.Keys(id.Members))
	switch {
	case id.Region != cfg.Region:
		return fault.New(fault.Conflict, "data directory %s belongs to region %q, not %q", f.dir, id.Region, cfg.Region).
			WithHint("set region: %s, or use a different data-dir", id.Region)
	case id.Node != cfg.Node:
		return fault.New(fault.Conflict, "data directory %s belongs to node %q, not %q", f.dir, id.Node, cfg.Node).
			WithHint("set node: %s, or use a different data-dir", id.Node)
	case id.Removed:
		return f.removedFault()
	case id.Roster == nil && slices.ContainsFunc(founders, func(name string) bool { return !slices.Contains(cfg.Members, name) }):
		return fault.New(fault.Conflict, "the region was bootstrapped with different members: %v", founders).
			WithHint("keep them in the members setting, which provides their addresses; use `supercluster members remove` to remove a node")
	case id.RegionID != "" && cfg.RegionID != [16]byte{} && id.RegionID != hex.EncodeToString(cfg.RegionID[:]):
		return fault.New(fault.Conflict, "data directory %s belongs to region id %s, but the identity files belong to region %x", f.dir, id.RegionID, cfg.RegionID).
			WithHint("use the identity files of region %s, or a different data-dir; if the region has none yet, create them with `supercluster region init --region-id %[1]s`", id.RegionID)
	}
	if !id.Started {
		return nil
	}
	for _, name := range []string{raftName, stateName} {
		if _, err := os.Stat(filepath.Join(f.dir, name)); err != nil {
			return fault.Wrap(fault.Corrupt, err, "data directory %s is missing its %s subdirectory", f.dir, name).
				WithHint("restore the subdirectory; a node that has lost its Raft state must not vote")
		}
	}
	return nil
}

// unused refuses a folder with foreign files in it, and one with an unfinished restore.
func unused(dir string) error {
	if restoreUnfinished(dir) {
		return unfinishedFault(dir)
	}
	return holdsOnly(dir)
}

// holdsOnly refuses a folder that holds anything but names, and what any data folder may have.
func holdsOnly(dir string, names ...string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return folderFault(dir, err)
	}
	names = append(names, lockName, keysName, auditName, GroupName, socketName, "lost+found")
	if i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return e.Name() == historyName }); i >= 0 {
		entries = slices.Concat(entries[:i], entries[i+1:], entries[i:i+1]) // name the log or the state first
	}
	for _, e := range entries {
		if !slices.Contains(names, e.Name()) {
			return fault.New(fault.Conflict, "data directory %s contains %q but no %s: it does not belong to a node", dir, e.Name(), identityName).
				WithHint("set data-dir to an empty directory, or restore %s", identityName)
		}
	}
	return nil
}

// StoredRegionID gives the id of the region whose data a folder holds; 0 when there is no folder, it is empty, or its node never
// learned the id. A folder with foreign files is refused. It takes no lock and changes nothing.
func StoredRegionID(dir string) (id [16]byte, err error) {
	data, err := os.ReadFile(filepath.Join(dir, identityName))
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			return id, nil
		}
		return id, unused(dir)
	}
	if err != nil {
		return id, folderFault(dir, err)
	}
	stored, err := parseIdentity(dir, data)
	if err != nil {
		return id, err
	}
	_, _ = hex.Decode(id[:], []byte(stored.RegionID)) // parseIdentity checked it
	return id, nil
}

// replicaIDs numbers the members from 1, in the order of their names.
func replicaIDs(members []string) map[string]uint64 {
	ids := make(map[string]uint64, len(members))
	for i, name := range slices.Sorted(slices.Values(members)) {
		ids[name] = uint64(i + 1)
	}
	return ids
}

// save replaces identity.json and makes that durable.
func (f *Folder) save() error {
	sum, err := f.id.sum()
	f.id.Checksum = sum
	data, marshal := json.MarshalIndent(f.id, "", "  ")
	if err = errors.Join(err, marshal); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode the node identity")
	}
	if err := atomicfile.Write(filepath.Join(f.dir, identityName), append(data, '\n')); err != nil {
		return folderFault(f.dir, err)
	}
	return nil
}

// Replica is the id of this node in the Raft group.
func (f *Folder) Replica() uint64 { return f.id.Replica }

// Boot is the number of this start of the node; no other start ever had it.
func (f *Folder) Boot() uint64 { return f.id.Boot }

// JustRestored: this is the first start since the region was restored.
func (f *Folder) JustRestored() bool { return f.id.Restored > 0 && f.id.Boot == restoreBoot+1 }

// Restored is the index at which the log of a restored region begins; 0: the region was not restored.
func (f *Folder) Restored() uint64 { return f.id.Restored }

// RaftDir is where the Raft log is.
func (f *Folder) RaftDir() string { return filepath.Join(f.dir, raftName) }

// StateDir is where the state is.
func (f *Folder) StateDir() string { return filepath.Join(f.dir, stateName) }

// RegionID is the id of the region; false while this node has not learned it.
func (f *Folder) RegionID() (id [16]byte, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, _ := hex.Decode(id[:], []byte(f.id.RegionID))
	return id, n == len(id)
}

// SetRegionID stores the id of the region. An error means that the folder has the identity of one region and the log of another.
func (f *Folder) SetRegionID(id [16]byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := hex.EncodeToString(id[:])
	switch f.id.RegionID {
	case text:
		return nil
	case "":
		f.id.RegionID = text
		return f.save()
	default:
		return fault.New(fault.Corrupt, "data directory %s belongs to region id %s, but its log belongs to %s", f.dir, f.id.RegionID, text)
	}
}

// begun stores that the Raft log exists.
func (f *Folder) begun() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.id.Started {
		return nil
	}
	f.id.Started = true
	return f.save()
}

// Close unlocks the folder.
func (f *Folder) Close() error { return f.lock.Close() }
