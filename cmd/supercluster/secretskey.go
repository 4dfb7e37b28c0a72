package main

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"supercluster/internal/config"
	"supercluster/internal/fault"
	"supercluster/registry"
	"supercluster/secrets/envelope"
)

// loadSecretsKey reads the file of secrets.key; nil when none is named.
func loadSecretsKey(path string) (*envelope.Key, error) {
	if path == "" {
		return nil, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read secrets.key").WithHint("generate a key for a new region with `openssl rand -base64 32`; copy the same key to every other server")
	}
	if mode := info.Mode().Perm(); mode&0o007 != 0 {
		return nil, fault.New(fault.Invalid, "secrets.key %s has mode %04o, so every user of this machine can access it", path, mode).WithHint("chmod 600 %s", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read secrets.key")
	}
	key, err := envelope.Parse(text)
	if why, ok := fault.As(err); ok {
		return nil, fault.New(fault.Invalid, "secrets.key %s is not a valid key: %s", path, why.Message).WithHint("%s", why.Hint)
	}
	return key, err
}

// checkSecrets logs, once at the start, the stored secrets that this node cannot decrypt.
func (p *process) checkSecrets(ctx context.Context) error {
	for _, problem := range registry.SecretProblems(p.live.View(), p.secrets) {
		p.telemetry.Log().Error("this node cannot decrypt stored secrets", "problem", problem)
	}
	<-ctx.Done()
	return nil
}

// devSecretsKey names the key beside dev's identity, and makes it at the first start.
func devSecretsKey(c *config.Server) error {
	c.Secrets.Key = filepath.Join(c.Identity.Dir, "secrets.key")
	if _, err := os.Stat(c.Secrets.Key); !errors.Is(err, fs.ErrNotExist) {
		return nil // what is wrong with it, loading says
	}
	if err := os.WriteFile(c.Secrets.Key, envelope.NewKey(func() (b [16]byte) {
		_, _ = rand.Read(b[:]) // it does not fail
		return b
	}), 0o600); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot write %s", c.Secrets.Key)
	}
	return nil
}
