//go:build integration

package node

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Without TLS, every caller is an operator, so a program that changes the configuration must not get around its checks.
func TestRun_RejectsAnExposedPlaintextListener(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.yaml")
	if err := os.WriteFile(file, []byte("node: n1\nmembers: {n1: '127.0.0.1:8300'}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, _, err := LoadConfig(file, map[string][]string{"data-dir": {t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	c.Listen.HTTP = "192.0.2.1:8500"
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Run(ctx, c, Options{Logs: io.Discard}); err == nil || !strings.Contains(err.Error(), "loopback") {
		t.Errorf("error = %v, want one that requires loopback", err)
	}
}
