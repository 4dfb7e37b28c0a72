package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
)

// reversingKMS is a KMS whose ciphertext is the plaintext in reverse.
type reversingKMS struct{ down bool }

func (reversingKMS) Name() string                { return "transit:transit/main" }
func (reversingKMS) Renew(context.Context) error { return nil }

func (k reversingKMS) Encrypt(ctx context.Context, plain []byte) ([]byte, error) {
	return k.Decrypt(ctx, plain)
}

func (k reversingKMS) Decrypt(_ context.Context, in []byte) ([]byte, error) {
	if k.down {
		return nil, fault.New(fault.Sealed, "cannot reach the KMS")
	}
	out := slices.Clone(in)
	slices.Reverse(out)
	return out, nil
}

func keyFile(t *testing.T) keyring.Keys {
	key, err := envelope.Parse(envelope.NewKey(keyring.Random))
	if err != nil {
		t.Fatal(err)
	}
	return keyring.Keys{Key: key}
}

func TestProtection_RegionKeys(t *testing.T) {
	file, other, kms := keyFile(t), keyFile(t), keyring.Keys{KMS: reversingKMS{}}
	for name, c := range map[string]struct {
		writer  keyring.Keys
		readers []keyring.Keys
		want    string
	}{
		"file":         {file, []keyring.Keys{other, file}, "content"},
		"previous key": {file, []keyring.Keys{{Key: other.Key, Previous: file.Key}}, "content"},
		"KMS":          {kms, []keyring.Keys{file, kms}, "content"},
		"no key":       {file, nil, "encrypted for the key file:" + file.Key.ID()},
		"other key":    {file, []keyring.Keys{other, kms}, "a different key, file:" + file.Key.ID()},
		"KMS is down":  {kms, []keyring.Keys{{KMS: reversingKMS{down: true}}}, "cannot reach the KMS"},
	} {
		e, err := Protection{Keys: c.writer.BackupKeys}.For(t.Context(), record.LevelSafeDefaults)
		if err != nil {
			t.Fatal(err)
		}
		var stored bytes.Buffer
		err = Encrypt(&stored, e.Recipients, func(w io.Writer) error {
			_, err := io.WriteString(w, "content")
			return err
		})
		if err != nil || strings.Contains(stored.String(), "content") {
			t.Fatalf("%s: stored %q: %v", name, stored.String(), err)
		}
		var got []byte
		var sources []KeySource
		for i := range c.readers {
			sources = append(sources, &c.readers[i])
		}
		plain, err := Decrypt(io.NopCloser(&stored), []age.Identity{RegionIdentity(t.Context(), sources)})
		if err == nil {
			got, err = io.ReadAll(plain)
		}
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestProtection_Plaintext(t *testing.T) {
	file, none, down := keyFile(t), keyring.Keys{}, keyring.Keys{KMS: reversingKMS{down: true}}
	if e, err := (Protection{Keys: file.BackupKeys}).For(t.Context(), record.LevelSafeDefaults-1); err != nil || e.Recipients != nil {
		t.Errorf("release 0.5.0 cannot restore a backup of level 8: %v, %v", e.ID, err)
	}
	if _, err := (Protection{Keys: none.BackupKeys}).For(t.Context(), record.LevelSafeDefaults); !errors.Is(err, ErrNoKey) {
		t.Errorf("without a key: %v", err)
	}
	// A schedule writes plaintext after ErrNoKey, so a key that is only unavailable must not cause it.
	if _, err := (Protection{Keys: down.BackupKeys}).For(t.Context(), record.LevelSafeDefaults); err == nil || errors.Is(err, ErrNoKey) {
		t.Errorf("while the KMS is down: %v", err)
	}
}
