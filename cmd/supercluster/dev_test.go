package main

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

// TestDev_LeavesNothingBehind runs dev in this process: after it ended no goroutine and no folder of it is left.
func TestDev_LeavesNothingBehind(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	t.Setenv("TMPDIR", t.TempDir())
	listeners, _, err := testcli.FreeListeners()
	if err != nil {
		t.Fatal(err)
	}
	args := append([]string{"dev"}, listeners...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out, logs testlog.Buffer
	code := make(chan int, 1)
	go func() { code <- run(ctx, args, strings.NewReader(""), &out, &logs) }()
	ready := func() bool { return strings.Contains(out.String(), "\nready in ") }
	wait.Until(time.Minute, 5*time.Millisecond, func() bool { return ready() || len(code) > 0 })
	if !ready() {
		t.Fatalf("dev is not ready: %s", logs.String())
	}
	cancel()
	if c := <-code; c != 0 {
		t.Errorf("exit code %d: %s", c, logs.String())
	}
	if left, err := os.ReadDir(os.Getenv("TMPDIR")); err != nil || len(left) > 0 {
		t.Errorf("the temporary folder holds %v (%v)", left, err)
	}
}
