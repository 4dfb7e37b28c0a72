package keyring

import (
	"context"
	"slices"

	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// readKeys reads the configured keys. It keeps a key whose file is gone for as long as a certificate
// or webhook needs it, because this may be its last copy.
func (r *Ring) readKeys() *Keys {
	keys := r.cfg.Load()
	if before := r.keys.Load(); before != nil {
		for _, file := range before.files() {
			if keys.file(file.ID()) == nil && r.findSealed(func(id string) bool { return id == file.ID() }) != "" {
				keys.held = append(keys.held, file)
			}
		}
	}
	return &keys
}

// loadKeys reads the configured keys and starts to use them.
func (r *Ring) loadKeys() *Keys {
	keys := r.readKeys()
	r.keys.Store(keys)
	return keys
}

// afterRestart returns the keys that a restarted node would have.
func (k *Keys) afterRestart() *Keys {
	configured := *k
	configured.held = nil
	return &configured
}

// findSealed returns the first key ID of a certificate or webhook that matches, or "".
func (r *Ring) findSealed(matches func(id string) bool) string {
	if r.cfg.View != nil {
		for s := range registry.EachSealed(r.cfg.View()) {
			if matches(s.KeyID) {
				return s.KeyID
			}
		}
	}
	return ""
}

// foreignKey returns an error if the region has certificates or webhooks, and no key file decrypts
// any of them. It applies only while there is no ring.
func (r *Ring) foreignKey(keys *Keys) error {
	needed := r.findSealed(func(id string) bool { return id != "" })
	if needed == "" || r.findSealed(func(id string) bool { return keys.file(id) != nil }) != "" {
		return nil
	}
	return keys.lacks("the stored certificates and webhooks are", needed)
}

// allReplaced reports whether every other member is sealed and has the same key as this node, as they
// do after a lost file was replaced everywhere.
func (r *Ring) allReplaced(ctx context.Context, keys *Keys) bool {
	_, down := r.others()
	return len(down) == 0 && !slices.ContainsFunc(r.ask(ctx, nil), func(p reply) bool {
		return p.err != nil || !p.status.GetSealed() || p.status.GetWrapper() != keys.primaryName()
	})
}

// checkHeld returns the warning of a node that has a needed key only in memory, in a region without a ring.
func (r *Ring) checkHeld() string {
	held := r.readKeys().held
	if len(held) == 0 {
		return ""
	}
	return fault.New(fault.Sealed, "a restart would make certificates and webhooks unreadable on this node: no configured file contains key %s", held[0].ID()).
		WithHint("restore the file, or put a new one on every node and run `supercluster secret rekey --master`; see %s", keysDoc).Text()
}
