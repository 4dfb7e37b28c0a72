// Package keyfiles reads the keys that the settings under `secrets` name, for servers and for the commands that open backups.
// No error shows a key. All functions are safe for concurrent use.
package keyfiles

import (
	"cmp"
	"context"
	"os"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/node/config"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
	"supercluster/secrets/kms"
)

// Load reads the key file of a server's setting. It returns nil for an empty path.
func Load(setting, path string) (*envelope.Key, error) {
	return load(setting, path, "copy the file from another node or from your copy; "+
		"only for a new region, generate a key with `openssl rand -base64 32`")
}

// LoadForBackup is Load for a command that needs the existing key of a region.
func LoadForBackup(setting, path string) (*envelope.Key, error) {
	return load(setting, path, "specify a copy of the region's key file; a new key cannot open its backups")
}

func load(setting, path, missingHint string) (*envelope.Key, error) {
	if path == "" {
		return nil, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read %s %s", setting, path).WithHint("%s", missingHint)
	}
	if mode := info.Mode().Perm(); mode&0o007 != 0 {
		return nil, fault.New(fault.Invalid, "%s %s has mode %04o, so every user of this machine can access it", setting, path, mode).
			WithHint("chmod 600 %s", path)
	}
	text, err := inputfile.Read(path)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read %s %s", setting, path).
			WithHint("check that it is a file that this process can read")
	}
	key, err := envelope.Parse(text)
	if why, ok := fault.As(err); ok {
		return nil, fault.New(fault.Invalid, "%s %s is not a valid key: %s", setting, path, why.Message).WithHint("%s", why.Hint)
	}
	return key, err
}

// Files reads the key files, and leaves out the KMS. Keys.Problem says why one is missing.
func Files(c config.Secrets) keyring.Keys { return files(c, Load) }

func files(c config.Secrets, read func(setting, path string) (*envelope.Key, error)) keyring.Keys {
	key, err := read("secrets.key", c.Key)
	previous, previousErr := read("secrets.previous-key", c.PreviousKey)
	return keyring.Keys{Key: key, Previous: previous, DecryptOnly: c.KMS.DecryptOnly, Problem: cmp.Or(err, previousErr)}
}

// KMS returns the client of the configured KMS, which the caller closes.
func KMS(c config.Secrets) (*kms.Transit, error) {
	k := c.KMS
	return kms.New(kms.Config{Address: k.Address, Namespace: k.Namespace, Mount: k.Mount, Key: k.Key, TokenFile: k.TokenFile, CA: k.CA})
}

// All is Files with the KMS, for a command that runs no server. There is nothing to close.
func All(c config.Secrets) keyring.Keys {
	keys := files(c, LoadForBackup)
	if c.KMS.Empty() {
		return keys
	}
	transit, err := KMS(c)
	if err != nil {
		if keys.Problem != nil {
			err = fault.New(fault.Invalid, "%v; %v", keys.Problem, err)
		}
		keys.Problem = err
		return keys
	}
	keys.KMS = briefKMS{transit}
	return keys
}

// briefKMS keeps no connection open after a decryption, which also ends the encryption of a new key.
type briefKMS struct{ *kms.Transit }

// Decrypt implements keyring.Wrapper.
func (k briefKMS) Decrypt(ctx context.Context, encrypted []byte) ([]byte, error) {
	defer k.Close()
	return k.Transit.Decrypt(ctx, encrypted)
}
