//go:build full

package region

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestBackup_EveryFlippedByteFailsVerify(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	file := smallBackup(t)
	content, err := verifyBytes(t, file)
	if err != nil || content.Header.Region != "dc1" || content.Trailer.Rows == 0 {
		t.Fatalf("the backup is %+v (%v)", content, err)
	}
	// All that is structure, and a sample of the rest: package backup flips every bit.
	random := rand.New(rand.NewPCG(1, 1))
	for at := range file {
		if at > 16 && at < len(file)-100 && random.IntN(100) > 0 {
			continue
		}
		wrong := bytes.Clone(file)
		wrong[at] ^= 1 << random.IntN(8)
		if _, err := verifyBytes(t, wrong); err == nil {
			t.Fatalf("a bit of byte %d of %d was flipped, and verify did not see it", at, len(file))
		}
	}
}
