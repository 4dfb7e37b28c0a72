package snapshotfile

import (
	"errors"
	"os"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

func TestFile_StopsAtItsLimitAndLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	f, err := Create(dir, 9, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; err == nil && i <= batchBytes>>20; i++ {
		err = f.AddKey(&mvccpb.KeyValue{Key: []byte{byte(i)}, Value: make([]byte, 1<<20), ModRevision: 2})
	}
	if !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
