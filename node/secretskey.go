package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyfiles"
	"supercluster/secrets/keyring"
	"supercluster/secrets/kms"
)

// loadSecretsKey reads the file of secrets.key; nil when none is named.
func loadSecretsKey(path string) (*envelope.Key, error) { return keyfiles.Load("secrets.key", path) }

// keySource reads the keys that the configuration names. It is safe for concurrent use.
type keySource struct {
	mu     sync.Mutex
	config config.Secrets
	kms    *kms.Transit // nil without secrets.kms
}

// configure switches to the keys of a configuration, unless they would prevent a start. It returns
// the missing files that do not: the key file of a node that has data, which starts sealed, and the
// files of the KMS, which an agent may write later.
func (s *keySource) configure(c config.Server) (missing []error, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, current := loadSecretsKey(c.Secrets.Key)
	_, previous := keyfiles.Load("secrets.previous-key", c.Secrets.PreviousKey)
	for _, err := range []error{current, previous} {
		if errors.Is(err, fs.ErrNotExist) && hasData(c) {
			missing = append(missing, err)
		} else if err != nil {
			return nil, err
		}
	}
	transit := s.kms
	if k := c.Secrets.KMS; k.Empty() {
		transit = nil
	} else if k != s.config.KMS {
		transit, err = keyfiles.KMS(c.Secrets)
		if err != nil {
			return nil, err
		}
		if err := transit.CheckFiles(); errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, err)
		} else if err != nil {
			return nil, err
		}
	}
	if s.kms != nil && s.kms != transit {
		s.kms.Close()
	}
	s.config, s.kms = c.Secrets, transit
	return missing, nil
}

func (s *keySource) load() keyring.Keys {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := keyfiles.Files(s.config)
	if s.kms != nil {
		keys.KMS = s.kms
	}
	return keys
}

func (s *keySource) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kms != nil {
		s.kms.Close()
	}
}

// hasData reports whether the node has started before, or was restored.
func hasData(c config.Server) bool {
	id, err := region.StoredID(c.DataDir)
	return err == nil && id != [16]byte{}
}

// reloadKeys applies the settings under secrets, and returns a remark if there is something to say.
func (p *process) reloadKeys(running *config.Server, next config.Server, ring *keyring.Ring) []string {
	if running.Secrets == (config.Secrets{}) && next.Secrets == running.Secrets {
		return nil
	}
	next.DataDir = "" // so that a missing key file is rejected
	if _, err := p.keys.configure(next); err != nil {
		p.telemetry.Log().Error("cannot load the keys for secrets; the previous settings remain in use", "error", err)
		return []string{"the keys for secrets are unchanged: see the log"}
	}
	changed := running.Secrets != next.Secrets
	running.Secrets = next.Secrets
	ring.Reload()
	if changed {
		return []string{"keys for secrets reloaded"}
	}
	return nil
}

// ensureDevKey replaces the missing key file of dev only if nothing is encrypted with it.
func (e env) ensureDevKey(ctx context.Context) error {
	if !e.dev || e.config.Secrets.Key == "" || e.keys.load().Key != nil {
		return nil
	}
	ring := record.Range{Shard: record.ShardSystem, Kind: record.KindAuthority, Scope: record.ScopeRegion, CountOnly: true}
	found, _, err := e.region.Range(ctx, ring, 0, record.LevelLocal)
	if err != nil || found.Count > 0 || len(registry.SealedRecords(e.live.View())) > 0 {
		return err
	}
	return createKeyFile(e.config.Secrets.Key)
}

// createKeyFile writes a new key, unless the file exists.
func createKeyFile(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil // loading reports what is wrong with it
	}
	if err := atomicfile.IgnoreDirSync(atomicfile.Write(path, envelope.NewKey(keyring.Random))); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot write %s", path)
	}
	return nil
}
