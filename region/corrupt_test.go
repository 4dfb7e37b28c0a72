package region

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/testio"
)

// A replica that stops for a reason like these leaves goroutines that wait for the end of the process, so the test
// runs one in a process of its own.
const childEntry = "TEST_REGION_CHILD_ENTRY"

// lineWith gives the first line that begins with a text; "" when there is none.
func lineWith(out, begin string) string {
	for line := range strings.Lines(out) {
		if strings.HasPrefix(line, begin) {
			return strings.TrimSuffix(line, "\n")
		}
	}
	return ""
}

func stopByEntry(t *testing.T, kind string) {
	dir, err := os.MkdirTemp("", "region")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	m := devRegion(t, dir)
	m.put(t, "k", "before")
	command := []byte("this is no entry")
	if kind == "newer" {
		command, err = record.AppendEntry(nil, &record.Entry{
			Level: record.FeatureLevel + 1, Replica: 1, Boot: 1, Sequence: 1000, Ops: []record.Op{putOp("k", "new")},
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := m.parts.Load().node.ProposeRaw(command); err != nil {
		t.Fatal(err)
	}
	err = m.wait(t, 10*time.Second)
	fmt.Printf("ended: %v: %v\n", fault.KindOf(err), err)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	_, errAfter := m.Propose(ctx, putOp("k", "after"))
	cancel()
	if errAfter == nil {
		fmt.Println("a put after it: done")
	} else {
		fmt.Printf("a put after it: %v\n", fault.KindOf(errAfter))
	}
	os.RemoveAll(dir)
	os.Exit(0)
}

// Dragonboat's own settings files in the working directory would change its internals behind our back.
func TestForeignSettingsAreRefused(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	testio.WriteFile(t, filepath.Join(dir, "dragonboat-soft-settings.json"), `{"StreamConnections":1}`)
	m := run(t, Config{
		Region: "dev", Node: "dev", Members: map[string]string{"dev": freeAddress(t)}, DataDir: filepath.Join(dir, "data"), Dev: true,
	})
	if err := m.wait(t, 5*time.Second); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "dragonboat-soft-settings.json") {
		t.Errorf("%v", err)
	}
}
