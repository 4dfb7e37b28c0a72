//go:build integration

package chunks

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// Every changed byte is seen as such, at the end of the file as in the middle.
func TestScan_EveryChangedByteIsDamage(t *testing.T) {
	file, begins := write(example(rand.New(rand.NewPCG(2, 1)))...)
	random := rand.New(rand.NewPCG(3, 1))
	last := begins[len(begins)-1]
	for i := range file {
		headers := i%BlockSize < header
		for _, b := range begins {
			headers = headers || i >= b && i < b+header
		}
		if !headers && i < last && random.IntN(50) > 0 {
			continue
		}
		for _, change := range []byte{1, 4, 0x80, byte(1 + random.IntN(255))} {
			broken := bytes.Clone(file)
			broken[i] ^= change
			if state, _ := scan(broken); state != Damaged {
				t.Fatalf("byte %d of %d changed by %#x: state %d", i, len(file), change, state)
			}
		}
	}
}
