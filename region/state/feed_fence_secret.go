package state

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/region/record"
)

// secretRegionsField is the number of the field Secret.regions in supercluster.v1.
const secretRegionsField = 9

// withdrawsSecret reports whether a change takes a secret away from another region. A healing region
// rejects that, because afterwards it could not be told from a loss in the restore.
func withdrawsSecret(r Reader, changes []change) (bool, error) {
	for i := range changes {
		next := &changes[i].record
		if next.Key.Kind != record.KindSecret {
			continue
		}
		old, _, err := Get(r, next.Key, 0)
		if err != nil {
			return false, err
		}
		kept := secretRegions(next.Value)
		if slices.ContainsFunc(secretRegions(old.Value), func(name string) bool { return next.Deleted || !slices.Contains(kept, name) }) {
			return true, nil
		}
		if next.Deleted { // it may have been sent only after the backup
			k := next.Key
			k.Kind = record.KindSecretReplica
			if _, sent, err := Get(r, k, 0); err != nil || sent {
				return sent, err
			}
		}
	}
	return false, nil
}

func secretRegions(secret []byte) (names []string) {
	for len(secret) > 0 {
		_, _, n := protowire.ConsumeField(secret)
		if n < 0 {
			break
		}
		if name := bytesField(secret[:n], secretRegionsField); name != nil {
			names = append(names, string(name))
		}
		secret = secret[n:]
	}
	return names
}
