package envelope

import "supercluster/internal/base/fault"

// Resolver returns the key with an ID, or the key for new secrets if the ID is empty. If it does not
// have that key, it returns the node's key file, nil without one, or a fault.Error that explains why.
type Resolver func(id string) (*Key, error)

// Dynamic returns a Key that selects the actual key on every use. Replacing uses the second Resolver.
func Dynamic(resolve, replacing Resolver) *Key { return &Key{resolve: resolve, replacing: replacing} }

// Replacing returns the Key for a write that supplies the secret of an existing record again, which is
// a way to recover from a lost key. A key that is nil or not dynamic returns itself.
func (k *Key) Replacing() *Key {
	if k == nil || k.replacing == nil {
		return k
	}
	return &Key{resolve: k.replacing}
}

// Resolve returns the key that k uses for an ID; see Resolver. A key that is nil or not dynamic
// returns itself.
func (k *Key) Resolve(id string) (*Key, error) {
	if k == nil || k.resolve == nil {
		return k, nil
	}
	return k.resolve(id)
}

func (k *Key) require(id string) (*Key, error) {
	key, err := k.Resolve(id)
	if key == nil && err == nil {
		err = fault.New(fault.Unsupported, "secrets.key is not set").WithHint("use the same secrets.key file on every server of the region")
	}
	return key, err
}
