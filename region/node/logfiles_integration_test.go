//go:build integration

package node

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testio"
)

// Tan itself would take many of these as the end of the log.
func TestCheckLog_RefusesAChangedByte(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, inOrder := range []bool{true, false} {
		dir := filepath.Join(t.TempDir(), "raft")
		writeLog(t, dir, inOrder)
		for _, path := range logFiles(t, dir) {
			data := testio.ReadFile(t, path)
			end := len(data)
			if strings.HasSuffix(path, ".log") {
				end = int(recordsOf(t, path)) // behind it nothing is read
			}
			step := 1 + end/400
			for i := 0; i < end; i += 1 + random.IntN(step) {
				broken := bytes.Clone(data)
				broken[i] ^= 1 << random.IntN(8)
				testio.WriteFile(t, path, broken)
				err := checkLog(dir)
				if !fault.Is(err, fault.Corrupt) || !strings.Contains(fmt.Sprint(err), "keep this node stopped") {
					t.Errorf("%s, byte %d of %d: %v", filepath.Base(path), i, len(data), err)
				}
			}
			testio.WriteFile(t, path, data)
		}
	}
}
