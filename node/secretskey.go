package node

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/config"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
	"supercluster/secrets/kms"
)

// loadSecretsKey reads the file of secrets.key; nil when none is named.
func loadSecretsKey(path string) (*envelope.Key, error) { return loadKeyFile("secrets.key", path) }

func loadKeyFile(setting, path string) (*envelope.Key, error) {
	if path == "" {
		return nil, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read %s %s", setting, path).
			WithHint("copy the file from another node or from your copy; only for a new region, generate a key with `openssl rand -base64 32`")
	}
	if mode := info.Mode().Perm(); mode&0o007 != 0 {
		return nil, fault.New(fault.Invalid, "%s %s has mode %04o, so every user of this machine can access it", setting, path, mode).WithHint("chmod 600 %s", path)
	}
	text, err := inputfile.Read(path)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read %s %s", setting, path).WithHint("check that it is a file that the server's user can read")
	}
	key, err := envelope.Parse(text)
	if why, ok := fault.As(err); ok {
		return nil, fault.New(fault.Invalid, "%s %s is not a valid key: %s", setting, path, why.Message).WithHint("%s", why.Hint)
	}
	return key, err
}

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
	_, previous := loadKeyFile("secrets.previous-key", c.Secrets.PreviousKey)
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
		transit, err = kms.New(kms.Config{Address: k.Address, Namespace: k.Namespace, Mount: k.Mount, Key: k.Key, TokenFile: k.TokenFile, CA: k.CA})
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
	key, err := loadSecretsKey(s.config.Key)
	previous, previousErr := loadKeyFile("secrets.previous-key", s.config.PreviousKey)
	keys := keyring.Keys{Key: key, Previous: previous, DecryptOnly: s.config.KMS.DecryptOnly, Problem: cmp.Or(err, previousErr)}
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
