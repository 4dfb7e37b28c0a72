//go:build integration

package archive

//lint:file-ignore SA1019 Users have X25519 keys.

import (
	"bytes"
	"crypto/rand"
	"testing"

	"filippo.io/age"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/tests3"
)

func TestArchive_RoundTrip(t *testing.T) {
	content := make([]byte, partSize+1000) // two parts
	rand.Read(content)
	key := must(age.GenerateX25519Identity())
	try := func(t *testing.T, a *Archive) {
		ctx := t.Context()
		f := must(a.Put(ctx, []age.Recipient{key.Recipient()}, writing(content)))
		if all := must(a.List(ctx)); len(all) != 1 || all[0] != f {
			t.Errorf("put %+v, listed %+v", f, all)
		}
		if !bytes.Equal(must(read(ctx, a, f, key)), content) {
			t.Error("other bytes came back")
		}
		_, err := read(ctx, a, f)
		wantFault(t, err, fault.Invalid, "--age-key")
		_, err = read(ctx, a, f, must(age.GenerateX25519Identity()))
		wantFault(t, err, fault.Denied, "a different key")
		must(0, a.Remove(ctx, f))
		_, err = read(ctx, a, f, key)
		wantFault(t, err, fault.NotFound, "")
	}
	t.Run("folder", func(t *testing.T) { try(t, open(t, t.TempDir(), Access{})) })
	t.Run("bucket", func(t *testing.T) { try(t, open(t, "s3://backups/a/b/", accessTo(tests3.Start(t), tests3.Secret))) })
}
