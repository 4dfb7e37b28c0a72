package region

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
)

// smallBackup is a backup of a store that some entries were applied to.
func smallBackup(t *testing.T) []byte {
	t.Helper()
	mem := state.NewMemory()
	for i := range 40 {
		op := record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: [16]byte{1}, Name: "dc1"}}
		if i > 0 {
			key := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindConfig, Name: fmt.Sprint("k", i%7)}
			op = record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{
				{Type: record.TxnPut, Key: key, Value: bytes.Repeat([]byte{byte(i)}, 20)},
			}}}
		}
		applyTo(t, mem, uint64(i+1), op)
	}
	return backupOf(t, mem)
}

// TestContent: the content hash changes by what a client writes, and not by where the machinery stands.
func TestContent(t *testing.T) {
	mem, index := state.NewMemory(), uint64(0)
	hashAfter := func(op record.Op) [32]byte {
		index++
		applyTo(t, mem, index, op)
		sum, err := state.Content(mem)
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}
	put := func(k record.Key, value string) record.Op {
		return record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: k.Shard, Then: []record.TxnOp{{Type: record.TxnPut, Key: k, Value: []byte(value)}}}}
	}
	last := hashAfter(record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: [16]byte{1}, Name: "dc1"}})
	for _, c := range []struct {
		what    string
		op      record.Op
		changes bool
	}{
		{"a put", put(key("a"), "1"), true},
		{"an alarm", record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{Kind: record.AlarmNoSpace, Replica: 1, Raised: true}}, false},
		{"no alarm", record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{Kind: record.AlarmNoSpace, Replica: 1}}, false},
		{"a node's record", put(NodeKey("n1"), "n1"), false},
		{"another value", put(key("a"), "2"), true},
		{"the same value once more", put(key("a"), "2"), true},
		{"a record of the system shard", record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem, Then: []record.TxnOp{
			{Type: record.TxnPut, Key: record.Key{Shard: record.ShardSystem, Kind: record.KindRegion, Scope: record.ScopeRegion, Name: "x"}, Value: []byte("1")},
		}}}, true},
	} {
		next := hashAfter(c.op)
		if (next != last) != c.changes {
			t.Errorf("%s: the content changed: %v, want %v", c.what, next != last, c.changes)
		}
		last = next
	}
}

func verifyBytes(t *testing.T, file []byte) (BackupContent, error) {
	t.Helper()
	dir, err := os.MkdirTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	return VerifyBackup(t.Context(), bytes.NewReader(file), dir)
}

func restoreInto(t *testing.T, file []byte, name string, members []string) RestoreConfig {
	return RestoreConfig{
		Open:    opening(file),
		DataDir: filepath.Join(t.TempDir(), "data"), Region: "dc1", Node: name, Members: members, ID: [16]byte{1},
	}
}

func opening(file []byte) func() (io.ReadCloser, error) {
	return func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(file)), nil }
}

// laterFormat is a backup as a version to come would write it.
func laterFormat(file []byte) []byte {
	later := bytes.Clone(file)
	later[len("SCBACKUP")]++
	return later
}

// federatedBackup is a backup of a region that exchanges with others.
func federatedBackup(t *testing.T) []byte {
	t.Helper()
	mem := state.NewMemory()
	applyTo(t, mem, 1, record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: [16]byte{1}, Name: "dc1"}})
	head, err := (&Region{cfg: Config{Node: "n1"}}).backupHeader(mem)
	if err != nil {
		t.Fatal(err)
	}
	head.Federated = true
	var out bytes.Buffer
	if _, err := writeBackup(&out, &head, mem); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// applyTo applies one operation to the store's twin in memory.
func applyTo(t *testing.T, mem *state.Memory, index uint64, op record.Op) {
	t.Helper()
	_, err := state.Apply(mem, index, &record.Entry{Level: 1, Replica: 1, Boot: 1, Sequence: index, Time: 1, Ops: []record.Op{op}})
	if err != nil {
		t.Fatal(err)
	}
}

// backupOf makes a backup of a store's twin in memory.
func backupOf(t *testing.T, rows state.Reader) []byte {
	t.Helper()
	head, err := (&Region{cfg: Config{Node: "n1"}}).backupHeader(rows)
	if err != nil {
		t.Fatal(err)
	}
	head.Time, head.Version = time.Unix(1_700_000_000, 0).UTC(), "test"
	var file bytes.Buffer
	if _, err := writeBackup(&file, &head, rows); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}
