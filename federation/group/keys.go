package group

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
)

// The group has a key ring, like a region. Its root key takes the place of the file secrets.key. Each member but the witness stores
// the root key in the group, encrypted with its own file or KMS. A member that lacks it gets it from a server of another.

const rootsName = "root-keys"

// roots is the group's record of its root keys. It changes only by compare-and-swap.
type roots struct {
	// IDs has the keys, oldest first. There are several during a rotation.
	IDs []string `json:"ids"`
	// Current encrypts the ring. A key becomes current once two members have stored it, so that it outlives either.
	Current string `json:"current,omitempty"`
	// Stored is indexed by the IDs of a member and of a key.
	Stored map[string]map[string]storedRoot `json:"stored"`
	// Known lists the regions that may know the newest key.
	Known []string `json:"known"`
	// Rotations has those that `secret rekey` has asked for, by region and tenant.
	Rotations map[string]rotation `json:"rotations,omitempty"`

	revision uint64
}

type storedRoot struct {
	Wrapper string `json:"wrapper"`
	Wrapped []byte `json:"wrapped"`
}

func (all *roots) newest() string { return all.IDs[len(all.IDs)-1] }

// rootKeys is what one replica knows of the root keys.
type rootKeys struct {
	mu      sync.Mutex
	known   map[string]*envelope.Key
	current keyring.Keys
}

func (k *rootKeys) load() keyring.Keys {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.current
}

func (k *rootKeys) get(id string) *envelope.Key {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.known[id]
}

func (k *rootKeys) add(raw []byte) (*envelope.Key, error) {
	key, err := envelope.FromBytes(raw)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.known[key.ID()] = key
	return key, nil
}

var (
	errWitness = fault.New(fault.Sealed, "the witness of a group gets no key for its secrets").WithHint("use one of the other regions")
	errNoRoot  = fault.New(fault.Sealed, "the group has no key for secrets until two of its regions have stored one").
			WithHint("set secrets.key or secrets.kms on the servers of all its regions except the witness")
	errLostRoot = fault.New(fault.Sealed, "this server cannot decrypt the key of the group, and no other server has sent it").
			WithHint("restore the secrets.key or the KMS key of this region or of another one of the group")
)

func (r *replica) readRoots() (*roots, error) {
	all := &roots{Stored: map[string]map[string]storedRoot{}}
	err := state.Read(r.store, func(rows state.Reader) error {
		rec, found, err := state.Get(rows, settingKey(rootsName), 0)
		all.revision = rec.ModifyRevision
		if found && json.Unmarshal(rec.Value, all) != nil {
			return fault.New(fault.Corrupt, "the group's record of its keys is damaged")
		}
		return err
	})
	return all, err
}

func (r *replica) writeRoots(ctx context.Context, all *roots) error {
	value, err := json.Marshal(all)
	if err != nil {
		return err
	}
	key := settingKey(rootsName)
	txn := &record.Txn{
		Shard: key.Shard, Writer: writer("federation"), Then: []record.TxnOp{{Type: record.TxnPut, Key: key, Value: value}},
		Compare: []record.Compare{{Key: key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: all.revision}},
	}
	result, err := r.store.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	if err == nil && !result.Txn.Succeeded {
		return errChanged
	}
	return err
}

// keepKeys gives the ring its root keys, and has the leader of this region store them, until ctx ends.
func (r *replica) keepKeys(ctx context.Context) {
	for {
		attempt, cancel := context.WithTimeout(ctx, stepWithin)
		if err := r.updateKeys(attempt); err != nil && ctx.Err() == nil {
			r.host.cfg.Log.Debug("cannot update the keys of the group; retrying", "error", err)
		}
		cancel()
		if !lifecycle.Sleep(ctx, reviewEvery) {
			return
		}
	}
}

func (r *replica) updateKeys(ctx context.Context) error {
	all, err := r.readRoots()
	if err != nil {
		return err
	}
	if !registry.HoldsKeys(r.members(), r.host.self) {
		r.useKeys(keyring.Keys{Problem: errWitness}, nil)
		return nil
	}
	for _, id := range all.IDs {
		if r.roots.get(id) == nil && r.recoverRoot(ctx, all, id) != nil {
			r.fetchRoots(ctx)
		}
	}
	keys := keyring.Keys{Key: r.roots.get(all.Current), Problem: errLostRoot}
	if all.Current == "" {
		keys.Problem = errNoRoot
	} else if all.IDs[0] != all.Current {
		keys.Previous = r.roots.get(all.IDs[0])
	}
	r.useKeys(keys, all.IDs)
	if leads, _ := r.host.cfg.Region.Leads(); !leads {
		return nil
	}
	return r.storeRoots(ctx, all)
}

// useKeys gives keys to the ring, and forgets those that are not listed.
func (r *replica) useKeys(keys keyring.Keys, ids []string) {
	keys.Managed = true
	k := &r.roots
	k.mu.Lock()
	changed := k.current.Key != keys.Key || k.current.Previous != keys.Previous || !errors.Is(k.current.Problem, keys.Problem)
	k.current = keys
	maps.DeleteFunc(k.known, func(id string, _ *envelope.Key) bool { return !slices.Contains(ids, id) })
	k.mu.Unlock()
	if changed {
		r.ring.Reload()
	}
}

// recoverRoot decrypts a key. It also tries what other members have stored, since an operator can bring their file here.
func (r *replica) recoverRoot(ctx context.Context, all *roots, id string) error {
	own := r.host.cfg.Ring
	for _, zone := range append([]string{r.host.self}, slices.Collect(maps.Keys(all.Stored))...) {
		stored, found := all.Stored[zone][id]
		if !found || zone != r.host.self && !keyring.IsFile(stored.Wrapper) {
			continue
		}
		if raw, err := own.Recover(ctx, &pb.StoredKey{Wrapper: stored.Wrapper, Wrapped: stored.Wrapped}); err == nil {
			_, err = r.roots.add(raw)
			return err
		}
	}
	return errLostRoot
}

// fetchRoots asks the other servers for their keys. A key has the ID that follows from it, so none can send a wrong one.
func (r *replica) fetchRoots(ctx context.Context) {
	up, _ := keyHolders{r}.Others()
	for _, node := range up {
		limited, cancel := context.WithTimeout(ctx, askWithin)
		answer, _ := r.store.Call(limited, node, noderpc.GroupKeys, nil) // the next round asks again
		cancel()
		var keys [][]byte
		if json.Unmarshal(answer, &keys) == nil {
			for _, raw := range keys {
				_, _ = r.roots.add(raw) // one of another size is ignored
			}
		}
	}
}

// handleKeys serves fetchRoots. The transport has authenticated the region in the caller's name.
func (r *replica) handleKeys(ctx context.Context, from string, _ []byte) ([]byte, error) {
	if _, err := r.store.Linearize(ctx); err != nil {
		return nil, err
	}
	all, err := r.readRoots()
	if _, zone := roster.SplitZone(from); err != nil || !registry.HoldsKeys(r.members(), zone) || !slices.Contains(all.Known, zone) {
		return nil, fault.New(fault.Denied, "the region of node %q gets no key of the group", from)
	}
	var keys [][]byte
	for _, id := range all.IDs {
		if key := r.roots.get(id); key != nil {
			keys = append(keys, key.Bytes())
		}
	}
	return json.Marshal(keys)
}

// storeRoots adds this region's copies of the keys to the record, and creates the first key.
func (r *replica) storeRoots(ctx context.Context, all *roots) error {
	self, protector := r.host.self, r.host.cfg.Ring.Protector(ctx)
	changed := !slices.Contains(all.Known, self)
	if changed {
		all.Known = append(all.Known, self)
	}
	if protector != "" && (len(all.IDs) == 0 || r.beginsRotation(all)) {
		if err := r.addRoot(all); err != nil {
			return err
		}
		changed = true
	}
	for _, id := range all.IDs {
		key := r.roots.get(id)
		if stored, found := all.Stored[self][id]; key == nil || protector == "" || found && stored.Wrapper == protector {
			continue
		}
		stored, err := r.host.cfg.Ring.Protect(ctx, key.Bytes())
		if err != nil {
			return err
		}
		if all.Stored[self] == nil {
			all.Stored[self] = map[string]storedRoot{}
		}
		all.Stored[self][id], changed = storedRoot{stored.GetWrapper(), stored.GetWrapped()}, true
	}
	if len(all.IDs) > 0 && all.Current != all.newest() && r.storedTwice(all) {
		all.Current, changed = all.newest(), true
	}
	if !changed {
		return nil
	}
	return r.writeRoots(ctx, all)
}

func (r *replica) storedTwice(all *roots) bool {
	count := 0
	for zone, keys := range all.Stored {
		if _, found := keys[all.newest()]; found && registry.HoldsKeys(r.members(), zone) {
			count++
		}
	}
	return count >= 2
}

func (r *replica) addRoot(all *roots) error {
	first, second := keyring.Random(), keyring.Random()
	key, err := r.roots.add(append(first[:], second[:]...))
	if err == nil {
		all.IDs = append(all.IDs, key.ID())
	}
	return err
}

// keyHolders implements keyring.Peers. It omits the servers of the witness, and those that are down.
type keyHolders struct{ *replica }

func (k keyHolders) Others() (up, down []string) {
	up, _ = k.store.Connected()
	return slices.DeleteFunc(up, func(node string) bool {
		_, zone := roster.SplitZone(node)
		return !registry.HoldsKeys(k.members(), zone)
	}), nil
}

func (k keyHolders) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	return k.store.Call(ctx, node, method, payload)
}
