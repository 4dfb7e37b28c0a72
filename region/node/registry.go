package node

import (
	"crypto/sha256"
	"uuid"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"

	"supercluster/internal/base/fault"
)

// hostID is a node's id in Dragonboat: a UUID derived from roster.Member.Host. So all nodes know all ids from the list of members, and an
// address can change without a change of membership.
func hostID(name string) string {
	h := sha256.Sum256([]byte("supercluster node\x00" + name))
	h[6] = h[6]&0x0f | 0x80 // version 8: custom
	h[8] = h[8]&0x3f | 0x80
	return uuid.UUID(h[:16]).String()
}

// members is Dragonboat's node registry. It resolves a replica to the name of its node by the roster, which has a replica before the
// Raft group does and until after it; region/wire knows the addresses.
type members struct{ folder *Folder }

// Create returns the registry itself.
func (m members) Create(string, uint64, config.TargetValidator) (raftio.INodeRegistry, error) {
	return m, nil
}

// Close has nothing to do.
func (members) Close() error { return nil }

// Add has nothing to do.
func (members) Add(uint64, uint64, string) {}

// Remove has nothing to do.
func (members) Remove(uint64, uint64) {}

// RemoveShard has nothing to do.
func (members) RemoveShard(uint64) {}

// Resolve gives the name of the node that a replica is on, as its address and as the key of its connection.
func (m members) Resolve(shard, replica uint64) (string, string, error) {
	list := m.folder.Roster()
	if !list.Has(replica) {
		return "", "", fault.New(fault.NotFound, "replica %d of shard %d is not on any known node", replica, shard)
	}
	name := list.Replica(replica).Name
	return name, name, nil
}
