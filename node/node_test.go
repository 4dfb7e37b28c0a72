//go:build integration

package node

import (
	"context"
	"io"
	"strings"
	"testing"
)

// Without TLS, every caller is an operator, so a program that changes the configuration must not get around its checks.
func TestRun_RejectsAnExposedPlaintextListener(t *testing.T) {
	c, _, err := LoadConfig("", map[string][]string{"node": {"n1"}, "data-dir": {t.TempDir()}})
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
